/**
 * Converts the state in a savepoint for the plan of a new job, and stores it in the logs of its tasks.
 *
 * The new job may have other tasks, so keys must be redistributed. For each Python file, one process of
 * the new code loads the saved tasks in turn, and answers with chunks of state that each name their new
 * task.
 */
import type { FileSystem } from '../../hydfs/index.ts';
import {
  type JobPlan,
  type JobSpec,
  keepsState,
  nextCode,
  stageOf,
  stageSpecOf,
} from '../../job/index.ts';
import { firstSlots, seedState } from '../../worker/index.ts';
import {
  beginningOf,
  openingOf,
  partsOf,
  type StateChunk,
  StateProcess,
  type StateProcessOptions,
} from './state-process.ts';

export interface StateRestoreOptions extends StateProcessOptions {
  readonly fs: FileSystem;
  readonly saved: JobPlan;
  readonly plan: JobPlan;
  /** By source, the number that it had in the saved job, or -1. */
  readonly origins: readonly number[];
  /** The steps whose state is left behind. */
  readonly dropState: readonly string[];
  readonly refused: (problem: string) => Error;
  /** The advice, besides undoing the edit, for state that does not fit the code. */
  readonly remedy?: string;
}

export class StateRestore {
  readonly #options: StateRestoreOptions;
  readonly #writers = new Map<string, (changes: Uint8Array) => Promise<void>>();
  /** The written stage of the saved job that is being converted. */
  #file: { readonly name: string; readonly process: StateProcess } | null = null;
  /** The saved task that is being loaded, as `stage/index`. */
  #task: string | null = null;

  constructor(options: StateRestoreOptions) {
    this.#options = options;
  }

  /** Loads one frame of saved state. Frames arrive grouped by Python file, and within that by task. */
  async add(
    { stage, task }: { readonly stage: number; readonly task: number },
    data: Uint8Array,
  ): Promise<void> {
    const { saved } = this.#options;
    const name = stageSpecOf(saved, stage).part?.of ?? '';
    if (this.#file?.name !== name) await this.finish();
    const { process } = this.#file ?? (await this.#start(name));
    if (this.#task !== `${stage}/${task}`) {
      await this.#convertTask(process);
      await process.beginTask(saved, stage);
      this.#task = `${stage}/${task}`;
    }
    await process.request({ action: 'load' }, data);
  }

  /** Completes the conversion of the current Python file, and ends its process. */
  async finish(): Promise<void> {
    if (this.#file === null) return;
    const { process } = this.#file;
    await this.#convertTask(process);
    await this.#store(process.chunks({ action: 'finish' }));
    await this.close();
  }

  async close(): Promise<void> {
    await this.#file?.process.close();
    this.#file = null;
  }

  async #start(name: string): Promise<{ readonly process: StateProcess }> {
    const { saved, plan, origins, refused, remedy } = this.#options;
    const successor = successorOf(name, saved.spec, plan.spec);
    const stages = partsOf(plan, successor);
    if (stages.length === 0) {
      throw refused(
        `it has state for the stage ${name}, and the job has no Python stage of that name; keep the name`,
      );
    }
    const process = await StateProcess.start(
      this.#options,
      { plan, stage: stages[0] },
      refused,
      remedy,
    );
    this.#file = { name, process };
    const parts = stages.map((stage) => ({
      stage,
      opening: openingOf(plan, stage),
      tasks: stageOf(plan, stage).tasks,
      table: [...firstSlots(plan, stage)],
    }));
    // The watermark of a single file is stored under that file's name, which may have changed.
    const renamed = origins.flatMap((origin, i) =>
      origin < 0 ? [] : [[saved.spec.sources[origin].file, plan.spec.sources[i].file]],
    );
    const generation = plan.spec.savepoint?.generation ?? plan.spec.stateGeneration;
    const isNextRun = keepsState(plan.spec);
    const exhausted = stages
      .flatMap((stage) => stageSpecOf(plan, stage).part?.inputs ?? [])
      .filter(
        ({ numbers, stages: from }) =>
          from.length === 0 && numbers.every((i) => plan.spec.sources[i].isExhausted),
      )
      .map(({ source }) => source);
    const { dropped = {} } = nextCode(saved.spec.code, plan.id, this.#options.dropState);
    await process.request({
      ...beginningOf(plan, stages[0]),
      dropped,
      target: { parts, renamed, generation, exhausted, origins, isNextRun },
    });
    return this.#file;
  }

  async #convertTask(process: StateProcess): Promise<void> {
    if (this.#task !== null) await this.#store(process.chunks({ action: 'convert' }));
    this.#task = null;
  }

  async #store(chunks: AsyncIterable<StateChunk>): Promise<void> {
    const { fs, plan } = this.#options;
    for await (const { head, data } of chunks) {
      const task = { job: plan.id, stage: Number(head.stage), index: Number(head.task) };
      const key = `${task.stage}/${task.index}`;
      const write = this.#writers.get(key) ?? (await seedState(fs, task));
      this.#writers.set(key, write);
      await write(data);
    }
  }
}

/** A sole Python stage may have another name, since the command line names it after its file. */
function successorOf(name: string, saved: JobSpec, spec: JobSpec): string {
  const [before, now] = [saved, spec].map(({ stages }) => [
    ...new Set(stages.flatMap(({ part }) => part?.of ?? [])),
  ]);
  return before.length === 1 && now.length === 1 ? now[0] : name;
}
