import { isFault } from '../../core/index.ts';
import type { FileSystem } from '../../hydfs/index.ts';

/** Appends `values` as JSON Lines to a file that several tasks share. The first of them creates it. */
export async function appendLines(
  fs: FileSystem,
  name: string,
  values: readonly unknown[],
): Promise<void> {
  await fs.create(name).catch((error: unknown) => {
    if (!isFault(error, 'FILE_EXISTS')) throw error;
  });
  await fs.append(name, Buffer.from(values.map((value) => `${JSON.stringify(value)}\n`).join('')));
}
