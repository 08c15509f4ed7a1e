/**
 * Spawns one operator process, connects its pipes, keeps the end of its stderr and reports its
 * exit. A Python script may run under the "shim", a wrapper that buffers its output and reports its
 * status on a pipe of its own.
 *
 * 1. It leads its own process group. When it exits, whatever is left of the group is killed, so its
 *    pipes close and `exited` is called once, after the last byte of stdout, stderr and status.
 * 2. A grandchild that left the group may hold a pipe open: `exited` waits `PIPES_MS`, and longer
 *    only while output arrives. So output that waited in the pipes is read, however slow this
 *    program is.
 * 3. Errors on stdin come from a process that is about to exit; its exit says why. Its last answers
 *    are still read.
 * 4. Texts given to `write` must not change until they are answered.
 * 5. The batch protocol uses a socket for inputs and answers, so stdout is logged like stderr.
 * 6. If memory runs out, the kernel kills it before the engine, which must report that and run its
 *    other tasks. That holds from the start, since many small processes can fill a node too.
 */
import type { ChildProcess } from 'node:child_process';
import { existsSync, mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import type { Duplex, Readable, Writable } from 'node:stream';
import { type Clock, fault, machineMemory, reasonOf, system, type Timer } from '../core/index.ts';
import { operatorName, STATUS_FD } from './command/resolve-operator.ts';
import { SOCKET_FD } from './command/streams.ts';
import { spawnOperator } from './group-keeper.ts';
import { endOf } from './memory-end.ts';
import { type GroupsFile, PRIVATE_PREFIX, signalGroup, signalProcess } from './process-groups.ts';
import { StderrTail } from './stderr-tail.ts';
import type { OperatorCommand, TaskLogSink } from './types.ts';

/** More than the engine takes on a small node (6). */
const KILL_WEIGHT_BYTES = 384 * 2 ** 20;
/** How long pipes may stay open after the exit of the process. */
const PIPES_MS = 1000;
/** After that, the pipes are closed once they have been silent for this long. */
const SILENCE_MS = 20;
/** The most such intervals to wait, because a grandchild may never fall silent. */
const SILENCE_CHECKS_MAX = 500;
/** From SIGTERM, at which the shim hands over its answers, to SIGKILL. */
const STOP_MS = 2000;

// The bytes that the shim writes to its status pipe.
/** The script has begun to read. */
const BEGAN = 'r'.charCodeAt(0);
/** All answers were flushed before an uncaught exception. */
const EXCEPTION = 'x'.charCodeAt(0);
/** All answers were flushed after SIGTERM. */
const STOPPED = 't'.charCodeAt(0);
/** The script was started again within the process, and has lost its state. */
const FORGOT = 'f'.charCodeAt(0);
/** The script keeps reading without having answered anything. */
const QUIET = 'q'.charCodeAt(0);

/** How a process ended. */
export interface Exit {
  readonly pid: number;
  readonly code: number | null;
  readonly signal: NodeJS.Signals | null;
  /** 'exited with 1', 'was killed by SIGSEGV'. */
  readonly how: string;
  /** Whether it began to read; null for a process that does not say so. */
  readonly began: boolean | null;
  /** True when it handed over every answer it had before it ended. */
  readonly exact: boolean;
  /** True when we ended it. */
  readonly stopped: boolean;
  /** True when the kernel killed it for lack of memory. */
  readonly isOutOfMemory: boolean;
}

/** Callbacks of a process. */
export interface ProcessOwner {
  output(chunk: Buffer): void;
  /** The script has begun to read; only with the shim. */
  began(): void;
  /** The script reads on although it has answered nothing at all; only with the shim. */
  readsOn?(): void;
  /** More can be written. */
  drained(): void;
  closedStdout(): void;
  exited(exit: Exit): void;
}

export interface ProcessOptions {
  readonly command: OperatorCommand;
  readonly owner: ProcessOwner;
  readonly clock: Clock;
  readonly groups: GroupsFile;
  readonly log: TaskLogSink | null;
}

export class OperatorProcess {
  readonly stderr = new StderrTail();
  /** Wall time, for comparison with the modification times of files. */
  readonly startedAt: number;
  #options: ProcessOptions;
  readonly #child: ChildProcess;
  readonly #directory: string | null;
  readonly #status: number[] = [];
  readonly #killsBefore = system().memoryKills();
  #chunks = 0;
  #full = false;
  #stopped = false;
  #ended = false;
  #spawnError: Error | null = null;
  #timer: Timer | null = null;

  constructor(options: ProcessOptions) {
    const { command } = options;
    this.#options = options;
    this.startedAt = options.clock.wall();
    this.#directory = command.cwd === '' ? mkdtempSync(join(tmpdir(), PRIVATE_PREFIX)) : null;
    this.#child = startChild(command, this.#directory);
    if (this.pid !== 0) {
      options.groups.started(this.pid, this.#directory ?? '');
      system().raiseKillScore(this.pid, KILL_WEIGHT_BYTES / machineMemory()); // (6)
    }
    this.#listen();
  }

  /** Hands the process to a new owner, whose log first gets the stderr so far. */
  adopt(options: Pick<ProcessOptions, 'owner' | 'groups' | 'log'>): void {
    this.#options = { ...this.#options, ...options };
    options.groups.started(this.pid, this.#directory ?? '');
    const said = this.stderr.all();
    if (said !== '') options.log?.write(Buffer.from(said));
  }

  /** 0 when it could not be started. */
  get pid(): number {
    return this.#child.pid ?? 0;
  }

  get isAlive(): boolean {
    return this.pid !== 0 && this.#child.exitCode === null && this.#child.signalCode === null;
  }

  /** A time in the future comes from another machine's clock, and does not count. */
  wasRunningAt(wallMs: number): boolean {
    return this.startedAt < wallMs && wallMs <= this.#options.clock.wall();
  }

  /** True after `exited` was called. */
  get hasEnded(): boolean {
    return this.#ended;
  }

  /** False while what was written has not reached the process. */
  get canWrite(): boolean {
    return !this.#full;
  }

  /** True when the process said that it began to read. */
  get hasBegun(): boolean {
    return this.#status.includes(BEGAN);
  }

  /** True when the script began anew in this process, after it had answered inputs. */
  get hasForgotten(): boolean {
    return this.#status.includes(FORGOT);
  }

  write(...bytes: readonly Buffer[]): void {
    const input = this.#input;
    // an error would close the socket, with answers that were not read yet
    if (input === null || input.writableEnded) return;
    if (bytes.length > 1) input.cork();
    for (const each of bytes) this.#full = !input.write(each);
    if (bytes.length > 1) input.uncork();
  }

  /** No more input. */
  endInput(): void {
    this.#input?.end();
  }

  /** Asks the shim to hand over what it has collected. */
  requestFlush(): void {
    if (!this.#ended) signalProcess(this.pid, 'SIGURG');
  }

  /** Ends it: answers that are ready are handed over first, if it can. */
  stop(): void {
    if (this.#stopped || this.#ended) return;
    this.#stopped = true;
    signalProcess(this.pid, 'SIGTERM');
    this.#timer = this.#options.clock.timer(STOP_MS, () => signalGroup(this.pid, 'SIGKILL'));
  }

  /** Ends it and its children at once. */
  kill(): void {
    this.#stopped = true;
    if (!this.#ended) signalGroup(this.pid, 'SIGKILL');
  }

  /**
   * Where inputs go; a process of the batch protocol has a socket for them and for its answers (5).
   * Null when no pipes could be made: then the process was not started, as its `error` event says.
   */
  get #input(): Writable | null {
    const { stdio, stdin } = this.#child;
    if (!this.#hasSocket) return stdin ?? null;
    return (stdio?.[SOCKET_FD] as Duplex | null) ?? null;
  }

  get #hasSocket(): boolean {
    return this.#options.command.protocol === 'batch';
  }

  #listen(): void {
    this.#child.on('error', (error) => {
      this.#spawnError = error;
      if (this.pid === 0) this.#finish(null, null);
    });
    const input = this.#input;
    if (input === null) return;
    input.on('error', () => {}); // the process is about to exit, and its exit says why (3)
    if (this.#hasSocket) keepReadingAfterFailedWrites(input);
    input.on('drain', () => {
      this.#full = false;
      this.#options.owner.drained();
    });
    const output = this.#hasSocket ? (input as Duplex) : this.#child.stdout;
    output?.on('data', (chunk: Buffer) => {
      this.#chunks += 1;
      this.#options.owner.output(chunk);
    });
    output?.on('end', () => this.#options.owner.closedStdout());
    const { stdout, stderr } = this.#child;
    const loggedPipes = this.#hasSocket ? [stdout, stderr] : [stderr];
    for (const pipe of loggedPipes) {
      pipe?.on('data', (chunk: Buffer) => {
        this.stderr.push(chunk);
        this.#options.log?.write(chunk);
      });
    }
    const status = this.#options.command.shim ? (this.#child.stdio[STATUS_FD] as Readable) : null;
    status?.on('data', (chunk: Buffer) => {
      this.#status.push(...chunk);
      if (chunk.includes(BEGAN)) this.#options.owner.began();
      if (chunk.includes(QUIET)) this.#options.owner.readsOn?.();
    });
    for (const pipe of [output, stdout, stderr, status]) pipe?.on('error', () => {}); // as for stdin, the exit reports the cause (3)
    this.#child.on('exit', () => this.#reap());
    this.#child.on('close', (code, signal) => this.#finish(code, signal));
  }

  #reap(): void {
    signalGroup(this.pid, 'SIGKILL'); // kill the rest of the group, so that the pipes close (1)
    this.#timer?.cancel();
    this.#timer = this.#options.clock.timer(PIPES_MS, () => this.#closeWhenSilent(1));
  }

  /** Closes pipes that a grandchild holds open, as soon as no more output arrives (2). */
  #closeWhenSilent(times: number): void {
    const before = this.#chunks;
    this.#timer = this.#options.clock.timer(SILENCE_MS, () => {
      if (this.#chunks > before && times < SILENCE_CHECKS_MAX)
        return this.#closeWhenSilent(times + 1);
      for (const pipe of this.#child.stdio) pipe?.destroy();
      this.#finish(this.#child.exitCode, this.#child.signalCode);
    });
  }

  #finish(code: number | null, signal: NodeJS.Signals | null): void {
    if (this.#ended) return;
    this.#ended = true;
    this.#timer?.cancel();
    if (this.#removeDirectory() && this.pid !== 0) this.#options.groups.ended(this.pid);
    const killed = !this.#stopped && system().memoryKills() > this.#killsBefore;
    this.#options.owner.exited({
      pid: this.pid,
      code,
      signal,
      how: this.#describeExit(code, signal, killed),
      began: this.#options.command.shim ? this.hasBegun : null,
      exact: this.#status.includes(EXCEPTION) || this.#status.includes(STOPPED),
      stopped: this.#stopped,
      isOutOfMemory: killed && signal === 'SIGKILL',
    });
  }

  /** False if it fails, as when no more files can be opened. `reapOrphans` then removes it later. */
  #removeDirectory(): boolean {
    try {
      if (this.#directory !== null) rmSync(this.#directory, { recursive: true, force: true });
      return true;
    } catch {
      return false;
    }
  }

  #describeExit(code: number | null, signal: NodeJS.Signals | null, killed: boolean): string {
    if (this.#spawnError !== null) {
      const { cwd } = this.#options.command;
      const noFolder = cwd !== '' && !existsSync(cwd);
      const why = noFolder
        ? `its working directory ${cwd} does not exist`
        : reasonOf(this.#spawnError);
      return `could not be started (${why})`;
    }
    return endOf({ code, signal, said: this.stderr.all(), killed });
  }
}

/** Node destroys a socket whose write fails, and with it what the peer wrote before it exited (3). */
function keepReadingAfterFailedWrites(socket: Writable): void {
  const { _write: write, _writev: writeMany } = socket;
  socket._write = (chunk, encoding, done) => write.call(socket, chunk, encoding, () => done());
  socket._writev = (chunks, done) => writeMany?.call(socket, chunks, () => done());
}

function stdioOf({ protocol, shim }: OperatorCommand): ('pipe' | 'ignore')[] {
  if (protocol === 'batch') return ['ignore', 'pipe', 'pipe', 'pipe'];
  return ['pipe', 'pipe', 'pipe', shim ? 'pipe' : 'ignore'];
}

/** @throws OPERATOR_ARGS_TOO_LONG; other reasons why it cannot start come as its `error` event */
function startChild(command: OperatorCommand, directory: string | null): ChildProcess {
  try {
    return spawnOperator(command.argv, {
      cwd: directory ?? command.cwd,
      env: command.env,
      stdio: stdioOf(command),
    });
  } catch (error) {
    if (directory !== null) rmSync(directory, { recursive: true, force: true });
    if ((error as NodeJS.ErrnoException).code !== 'E2BIG') throw error;
    const bytes = command.argv.reduce((sum, word) => sum + Buffer.byteLength(word) + 1, 0);
    throw fault('OPERATOR_ARGS_TOO_LONG', { operator: operatorName(command), bytes }, error);
  }
}
