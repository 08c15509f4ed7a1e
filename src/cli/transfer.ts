import { type Passed, TransferView } from './format/index.ts';
import type { Io } from './io.ts';

export interface Transfer {
  readonly io: Io;
  /** Shows nothing. */
  readonly quiet: boolean;
  /** Such as `fetching a.txt`. */
  readonly title: string;
}

/** The transfer that each command is showing. */
const views = new WeakMap<Io, TransferView>();

/** Call this before writing to stderr during a transfer, whose next frame would erase the text. */
export function clearTransfer(io: Io): void {
  views.get(io)?.clear();
}

/** Runs `body` and shows its progress on stderr. */
export async function showTransfer<T>(
  { io, quiet, title }: Transfer,
  body: (onProgress: (passed: Passed) => void) => Promise<T>,
): Promise<T> {
  if (quiet) return body(() => undefined);
  const view = new TransferView({
    title,
    output: io.stderr,
    terminal: () => io.terminal('stderr'),
    clock: io.clock,
  });
  views.set(io, view);
  try {
    return await body((passed) => view.update(passed));
  } finally {
    views.delete(io);
    view.finish();
  }
}
