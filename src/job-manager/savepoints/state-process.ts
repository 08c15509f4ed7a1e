/** A process of a Python file that loads stored state, one task at a time, to convert or show it (`native-proto/batch.md`). */
import type { Clock } from '../../core/index.ts';
import { type JobPlan, stageSpecOf } from '../../job/index.ts';
import { FunctionProcess, type OpenedInput, ProcessEnded } from '../../operator/index.ts';
import { partOpening } from '../../worker/index.ts';
import type { JobOperators } from '../package/operators.ts';

export interface StateProcessOptions {
  readonly operators: JobOperators;
  readonly clock: Clock;
}

export interface StateChunk {
  readonly head: Readonly<Record<string, unknown>>;
  readonly data: Buffer;
}

export class StateProcess {
  readonly #process: FunctionProcess;
  readonly #refused: (problem: string) => Error;
  readonly #remedy: string;

  private constructor(
    process: FunctionProcess,
    refused: (problem: string) => Error,
    remedy: string,
  ) {
    this.#remedy = remedy;
    this.#process = process;
    this.#refused = refused;
  }

  /**
   * @param refused makes the error for a problem that the process reports
   * @param remedy what else than undoing the edit helps if the state does not fit the code
   */
  static async start(
    { operators, clock }: StateProcessOptions,
    { plan, stage }: { readonly plan: JobPlan; readonly stage: number },
    refused: (problem: string) => Error,
    remedy = 'run the job without --from',
  ): Promise<StateProcess> {
    const command = await operators.of(plan, stage);
    return new StateProcess(new FunctionProcess({ command, clock, log: null }), refused, remedy);
  }

  async request(head: object, data: Uint8Array = new Uint8Array(0)): Promise<StateChunk> {
    const bytes = Buffer.from(data.buffer, data.byteOffset, data.length);
    const answer = await this.#process
      .request({ kind: 'stored', ...head }, bytes)
      .catch((error: unknown) => {
        throw error instanceof ProcessEnded
          ? this.#refused(`the Python file failed: ${error.message}`)
          : error;
      });
    const { kind, step, reason } = answer.head;
    if (kind !== 'stored')
      throw this.#refused(
        typeof step === 'string'
          ? `the state of ${step} does not fit the code: ${reason}; undo the change, or ${this.#remedy}`
          : String(reason),
      );
    return answer;
  }

  /** Forgets the previous task, and prepares for one of `stage` in `stored`. */
  async beginTask(stored: JobPlan, stage: number): Promise<void> {
    const { part } = stageSpecOf(stored, stage);
    const sides = Math.max(1, ...(part?.details ?? []).map(({ inputs }) => inputs.length));
    await this.request({ action: 'task', part: part?.name, step: part?.steps.at(0), sides });
  }

  /** The answers to `head`, up to the first one without data. */
  async *chunks(head: object): AsyncGenerator<StateChunk> {
    for (let chunk = await this.request(head); chunk.data.length > 0; ) {
      yield chunk;
      chunk = await this.request({ action: 'next' });
    }
  }

  close(): Promise<void> {
    return this.#process.kill();
  }
}

/** The members of `begin` for the Python file that `stage` runs. */
export function beginningOf(plan: JobPlan, stage: number): object {
  const inputs: OpenedInput[] = [];
  for (const part of partsOf(plan, stageSpecOf(plan, stage).part?.of)) {
    for (const [i, input] of (partOpening(plan, part)?.inputs ?? []).entries()) {
      if (input === null || !('source' in input)) continue;
      // Sources keep their numbers, by which clocks know their splits.
      while (inputs.length <= i) inputs.push(null);
      if (inputs[i] === null) inputs[i] = input;
      else inputs.push(input);
    }
  }
  return { action: 'begin', opening: openingOf(plan, stage), inputs };
}

/** The stages that run the Python file of a written stage. */
export function partsOf({ spec }: JobPlan, written: string | undefined): number[] {
  return spec.stages.flatMap(({ part }, i) =>
    part !== undefined && part.of === written ? i + 1 : [],
  );
}

/** The `open` frame of a stage that runs a part. */
export function openingOf(plan: JobPlan, stage: number): object {
  return { ...partOpening(plan, stage), state: true, anyOrder: stageSpecOf(plan, stage).anyOrder };
}
