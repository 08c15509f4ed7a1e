import { closeSync, openSync } from 'node:fs';
import type { ExecutionContext } from 'ava';

/** Keeps a file open as a logger does. A job then never takes it for finished, however slowly the test runs. */
export function keepOpen(t: ExecutionContext, path: string): () => void {
  let descriptor: number | null = openSync(path, 'a');
  const close = (): void => {
    if (descriptor !== null) closeSync(descriptor);
    descriptor = null;
  };
  t.teardown(close);
  return close;
}
