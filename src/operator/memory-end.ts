/** Tells whether memory was what a process lacked, by what its language says at the end. */

const REMEDY = 'run fewer tasks or processes, or keep less data in memory';

/** Python, also NumPy: the last line names the exception that ended it, earlier ones what it went on after. */
const RAISED = /^[\w.]*MemoryError\b.*$/;
/** Node, Java, C++, Go, Rust. */
const SAID =
  /JavaScript heap out of memory|java\.lang\.OutOfMemoryError|std::bad_alloc|runtime: out of memory|memory allocation of \d+ bytes failed/;

export interface ProcessEnd {
  readonly code: number | null;
  readonly signal: NodeJS.Signals | null;
  /** The end of its stderr. */
  readonly said: string;
  /** The kernel has killed a process for its memory while this one ran. */
  readonly killed: boolean;
}

/** How a process has ended, as sentences say it: 'exited with 1', 'was killed by SIGSEGV'. */
export function endOf({ code, signal, said, killed }: ProcessEnd): string {
  if (signal === 'SIGKILL' && killed) {
    return `was killed because the machine ran out of memory (${REMEDY})`;
  }
  const how = signal === null ? `exited with ${code}` : `was killed by ${signal}`;
  const last = said.trimEnd().split('\n').at(-1) ?? '';
  const lacked = code !== 0 && (RAISED.test(last) || SAID.test(said));
  return lacked ? `${how} because it ran out of memory (${REMEDY})` : how;
}
