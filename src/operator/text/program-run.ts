/**
 * One run of a program: it reads all of its input, and all of its output is collected.
 *
 *   R1  A program may stop reading before its input ends (`head`); what counts is how it ends.
 *   R2  Silence is measured from the last byte that it took or gave.
 *   R3  One that writes without end is stopped; so is one that hangs.
 *   R4  Output counts only when its end was seen: half of it would be a wrong answer.
 */
import type { Clock } from '../../core/index.ts';
import { type Exit, OperatorProcess } from '../operator-process.ts';
import type { GroupsFile } from '../process-groups.ts';
import { SilenceTimer } from '../silence-timer.ts';
import type { OperatorCommand, TaskLogSink } from '../types.ts';
import { bufferOf, wholeLines } from './lines.ts';

/** Why a run fails whose output has no end (R4). */
const OPEN = 'left a child process running that keeps its stdout open';
/** Output of one run: it becomes one entry of a log. */
const OUTPUT_BYTES_MAX = 64 * 1024 * 1024;

export interface RunOptions {
  readonly command: OperatorCommand;
  readonly clock: Clock;
  readonly groups: GroupsFile;
  readonly log: TaskLogSink | null;
  readonly deadlineMs: number;
}

/** How a run ended. */
export interface Ended {
  readonly exit: Exit;
  /** 'exited with 2', 'did not respond within 30 s' */
  readonly how: string;
  /** Its last line ends with a newline too. */
  readonly output: Buffer;
  /** The end of its stderr. */
  readonly trace: string;
}

export class ProgramRun {
  readonly ended: Promise<Ended>;
  readonly #process: OperatorProcess;
  readonly #watch: SilenceTimer;
  readonly #output: Buffer[] = [];
  #bytes = 0;
  #isWhole = false;
  #stopped: string | null = null;
  #changed = Promise.withResolvers<void>();

  constructor({ deadlineMs, ...options }: RunOptions) {
    const { promise, resolve } = Promise.withResolvers<Ended>();
    this.ended = promise;
    this.#process = new OperatorProcess({
      ...options,
      owner: {
        output: (chunk) => this.#onOutput(chunk),
        began: () => {},
        drained: () => this.#progress(),
        closedStdout: () => {
          this.#isWhole = true;
        },
        exited: (exit) => {
          this.#watch.cancel();
          this.#progress();
          const how = this.#stopped ?? (this.#isWhole ? exit.how : OPEN);
          const trace = this.#process.stderr.all();
          resolve({ exit, how, output: wholeLines(Buffer.concat(this.#output)), trace });
        },
      },
    });
    this.#watch = new SilenceTimer({
      clock: options.clock,
      isWaiting: () => !this.#process.hasEnded,
      limitMs: () => deadlineMs,
      requestFlush: () => {},
      overdue: () => this.#stop(`did not respond within ${deadlineMs / 1000} s`),
    });
    this.#watch.progress();
  }

  get pid(): number {
    return this.#process.pid;
  }

  /** Gives it more input; resolves when it can take more, or has ended. */
  async write(lines: Uint8Array): Promise<void> {
    if (this.#process.hasEnded || lines.length === 0) return;
    this.#process.write(bufferOf(lines));
    while (!this.#process.canWrite && !this.#process.hasEnded) await this.#changed.promise;
  }

  endInput(): void {
    this.#process.endInput();
  }

  kill(): void {
    this.#process.kill();
  }

  #onOutput(chunk: Buffer): void {
    this.#progress();
    this.#bytes += chunk.length;
    if (this.#bytes <= OUTPUT_BYTES_MAX) this.#output.push(chunk);
    else this.#stop(`wrote more than ${OUTPUT_BYTES_MAX / 1024 / 1024} MB`);
  }

  #progress(): void {
    if (!this.#process.hasEnded) this.#watch.progress();
    this.#changed.resolve();
    this.#changed = Promise.withResolvers<void>();
  }

  #stop(why: string): void {
    this.#stopped ??= why;
    this.#process.stop();
  }
}
