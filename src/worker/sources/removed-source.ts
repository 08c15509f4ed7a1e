/** The task of a source that an edit has removed. It releases what the source has kept, such as a replication slot, and ends. */
import { boundReader, release } from '../../connectors/index.ts';
import { type Fault, processEnvironment } from '../../core/index.ts';
import { countsFrom, noCounts, type TaskCounts } from '../counts.ts';
import { sourceProgress } from '../task-progress.ts';
import { storeWarnings } from '../tasks/store-warnings.ts';
import type { Task, TaskContext, TaskState } from '../tasks/task-context.ts';
import { TaskLife } from '../tasks/task-life.ts';

export class RemovedSource implements Task {
  readonly operator = 'source';
  readonly lag = null;
  counts: TaskCounts = countsFrom(noCounts);
  readonly #context: TaskContext;
  readonly #life: TaskLife<null>;

  constructor(context: TaskContext) {
    this.#context = context;
    this.#life = new TaskLife(context);
  }

  get state(): TaskState {
    return this.#life.state;
  }

  get fault(): Fault | null {
    return this.#life.fault;
  }

  async start(): Promise<void> {
    const { plan, attempt, services } = this.#context;
    try {
      this.#life.enter({ kind: 'recovering' });
      const { records } = await sourceProgress(services.fs, attempt);
      const read = records - (plan.spec.sources[attempt.index].recordsBefore ?? 0);
      const warnings = await this.#release();
      this.counts = {
        ...countsFrom({ ...noCounts, in: read, out: read }),
        ...(warnings > 0 && { warnings }),
      };
      if (this.#life.over) return;
      this.#life.enter({ kind: 'running', live: null });
      this.#life.enter({ kind: 'ending', live: null });
      this.#life.enter({ kind: 'finished', counts: this.counts });
    } catch (error) {
      this.#life.fail(error);
    }
  }

  /** Returns the number of warnings. */
  async #release(): Promise<number> {
    const { plan, attempt, services, log } = this.#context;
    const bound = boundReader(plan, attempt.index);
    const env = services.environmentOf?.(plan.id) ?? processEnvironment();
    const message = bound && (await release(bound, { env, clock: services.clock, log }));
    if (message === null) return 0;
    await storeWarnings(services.fs, plan.id, [
      { topic: `removed source ${attempt.index}`, message },
    ]);
    return 1;
  }

  pids(): readonly number[] {
    return [];
  }

  hotKeys(): readonly never[] {
    return [];
  }

  // It sends nothing, so these orders change nothing.
  pause(): void {}
  drain(): void {}
  hold(): void {}
  repartition(): void {}

  stop(): Promise<void> {
    return this.#life.stop();
  }
}
