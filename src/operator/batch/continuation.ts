/**
 * The code after `run()` in a Python file. It runs once, when the outputs of the job are complete.
 *
 *   C1  One process of the file is kept when its input has ended, with its variables and open files. It waits for
 *       a `continue` frame. All others exit when their socket closes.
 *   C2  The task commits a count that says so. If the kept process is lost, a new one loads the file and continues,
 *       unless steps kept state in their own variables, which the code would then find empty.
 */
import type { Clock } from '../../core/index.ts';
import { OperatorProcess, type ProcessOptions } from '../operator-process.ts';
import { GroupsFile } from '../process-groups.ts';
import { quoteTrace } from '../stderr-tail.ts';
import type { Continuation, ContinuationEnd, OperatorCommand } from '../types.ts';
import { frameHead } from './frames.ts';

/** The counts of C2. */
export const AFTER_RUN = 'afterRun';
export const AFTER_RUN_WITH_STATE = 'afterRunWithState';
/** How long a process that is not needed may take to exit. */
const EXIT_MS = 5000;

export class WaitingProcess implements Continuation {
  readonly #process: OperatorProcess;
  readonly #exited = Promise.withResolvers<ContinuationEnd>();
  #print: ((chunk: Buffer) => void) | null = null;
  #end: ContinuationEnd | null = null;

  /** Takes over a process that has ended its input (C1), or starts a new one (C2). */
  constructor(
    from: OperatorProcess | { readonly command: OperatorCommand; readonly clock: Clock },
    groupsFile?: string,
  ) {
    const ignore = (): void => undefined;
    const options: Pick<ProcessOptions, 'owner' | 'groups' | 'log'> = {
      groups: new GroupsFile(groupsFile),
      log: { write: (chunk) => this.#print?.(Buffer.from(chunk)) },
      owner: {
        output: ignore,
        began: ignore,
        drained: ignore,
        closedStdout: ignore,
        exited: ({ code, how }) => {
          const trace = quoteTrace(this.#process.stderr.all());
          this.#end = { how: code === 0 ? null : how, trace };
          this.#exited.resolve(this.#end);
        },
      },
    };
    const isKept = from instanceof OperatorProcess;
    this.#process = isKept ? from : new OperatorProcess({ ...from, ...options });
    if (isKept) from.adopt(options);
  }

  get isLost(): boolean {
    return this.#print === null && !this.#process.isAlive;
  }

  get end(): ContinuationEnd | null {
    return this.#end;
  }

  run(print: (chunk: Buffer) => void): Promise<ContinuationEnd> {
    if (this.#print === null) {
      this.#print = print;
      this.#process.write(frameHead({ kind: 'continue' }));
      this.#process.endInput();
    }
    return this.#exited.promise;
  }

  async close(clock: Clock): Promise<void> {
    this.#process.endInput();
    const patience = clock.timer(this.#print === null ? EXIT_MS : 0, () => this.#process.stop());
    await this.#exited.promise;
    patience.cancel();
  }
}
