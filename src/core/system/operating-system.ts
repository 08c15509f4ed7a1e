/**
 * The questions that POSIX and Node.js do not answer.
 *
 * O1  An answer is either certain or null. A caller that gets null waits or refuses; it never takes null for "no".
 */

export interface ProcessFacts {
  readonly pid: number;
  readonly group: number;
  /** Null if the system does not show sessions. */
  readonly session: number | null;
  /** In a unit of the system. It can be compared only with start times of the same boot. */
  readonly started: number;
}

/** The files that were open at one moment, in the processes that this one may inspect. */
export interface OpenFiles {
  /** @param file a path, or a descriptor of this process */
  hasWriter(file: string | number): Promise<boolean>;
}

export interface OperatingSystem {
  /** Changes with each start of the machine. */
  bootId(): string | null;
  /** Processes with the same boot id and the same PID namespace mean the same process by a PID. */
  pidNamespace(): string | null;
  /** Null also if there is no such process. A zombie still has its start time. */
  startTime(pid: number): number | null;
  /** Whether `pid` is still the process that began at `started`. A zombie is not running. */
  isRunning(pid: number, started: number): boolean | null;
  /** All running processes. */
  processes(): ProcessFacts[] | null;
  /** Listing them is slow, so one list may serve many questions. */
  openFiles(): Promise<OpenFiles | null>;
  /** A path that opens the file of `descriptor` again, even after it has been renamed. */
  descriptorPath(descriptor: number): string | null;
  /** Whether `descriptor` was opened to append, as by `>>`. */
  isAppending(descriptor: number): boolean | null;
  /** True only if no other kernel can change the file system of `path`. */
  isLocalDisk(path: string): boolean;
  /** Whether file names that differ only in case, or in the composition of accents, may mean one file. */
  readonly mayFoldNames: boolean;
  /** The longest path of a Unix socket, in bytes. */
  readonly socketPathBytesMax: number;
  /** Calls `use` with a path to the socket `name` in `dir` that is short enough, however long `dir` is. */
  withSocketPath<T>(dir: string, name: string, use: (path: string) => Promise<T>): Promise<T>;
  /**
   * How many processes the kernel has killed for lack of memory, or 0 if it does not count them. A process that
   * SIGKILL ends while this grows was one of them.
   */
  memoryKills(): number;
  /** The bytes that this process may use, as in a container. Infinite if no limit is known. */
  memoryLimit(): number;
  /** Has the kernel count a child as larger, by that share of the memory, when it chooses a process to kill. */
  raiseKillScore(pid: number, share: number): void;
  /** The resident memory of this process. */
  residentBytes(): number;
}

export function hasCode(error: unknown, ...codes: readonly string[]): boolean {
  return error instanceof Error && 'code' in error && codes.includes(String(error.code));
}

/** Whether any process has this PID, including a zombie or a process of another user. */
export function isPidInUse(pid: number): boolean {
  try {
    return process.kill(pid, 0);
  } catch (error) {
    return !hasCode(error, 'ESRCH');
  }
}
