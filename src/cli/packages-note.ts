import type { JobSpec } from '../job/index.ts';
import { type Io, write } from './io.ts';

/** Explains the wait for Python packages, since pip is silent and may take minutes. */
export async function reportPackages({ requirements }: JobSpec, io: Io): Promise<void> {
  if (requirements === '') return;
  const text = `Installing missing packages from ${requirements}; the first run may take a few minutes`;
  await write(io.stderr, `${text}\n`);
}
