import { readdirSync, readFileSync } from 'node:fs';
import { join } from 'node:path';
import type { ExecutionContext } from 'ava';
import { Receiver } from './receiver.ts';

export const COPY = `import rainstorm
records = rainstorm.jsonl()

@records.filter
def keep(record):
    return True

records.run()
`;

export async function startReceiver(t: ExecutionContext): Promise<Receiver> {
  const receiver = await new Receiver().start();
  t.teardown(() => receiver.stop());
  return receiver;
}

/** A port of loopback that was free a moment ago. */
export async function freePort(): Promise<number> {
  const receiver = await new Receiver().start();
  await receiver.stop();
  return receiver.port;
}

/** The files below `dir` that contain `text`. */
export function filesWith(dir: string, text: string): string[] {
  const files = readdirSync(dir, { recursive: true, withFileTypes: true }).filter((e) =>
    e.isFile(),
  );
  const paths = files.map(({ parentPath, name }) => join(parentPath, name));
  return paths.filter((path) => readFileSync(path).includes(text));
}
