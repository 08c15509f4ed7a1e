/**
 * The operator of a task that has no keys yet. Its processes start lazily, when it gets keys or its
 * first input. If it never started, it has no output at the end.
 */
import type {
  BatchAnswer,
  BatchTags,
  InputBatch,
  LastAnswer,
  Operator,
  Preview,
  ReleasedStates,
  SnapshotPart,
} from '../../operator/index.ts';

export class LateOperator implements Operator {
  readonly #operator: Operator;
  readonly firstTuples?: number;
  #started: Promise<void> | null = null;

  constructor(operator: Operator) {
    this.#operator = operator;
    if (operator.firstTuples !== undefined) this.firstTuples = operator.firstTuples;
  }

  get form(): Operator['form'] {
    return this.#operator.form;
  }

  get restarts(): number {
    return this.#operator.restarts;
  }

  async start(): Promise<void> {}

  /** Starts the processes, unless they have been started. */
  wake(): Promise<void> {
    this.#started ??= this.#operator.start();
    return this.#started;
  }

  async submit(batch: InputBatch): Promise<BatchAnswer> {
    await this.wake();
    return this.#operator.submit(batch);
  }

  async release(shares: readonly (readonly number[])[]): Promise<ReleasedStates | null> {
    const nothing = new Uint8Array(0);
    if (this.#started === null) return { share: 0, states: nothing, changes: nothing };
    await this.#started;
    return this.#operator.release?.(shares) ?? null;
  }

  async take(states: Uint8Array): Promise<void> {
    await this.wake();
    await this.#operator.take?.(states);
  }

  states(mayExtend?: boolean): Promise<SnapshotPart | null> {
    return this.#operator.states?.(mayExtend) ?? Promise.resolve(null);
  }

  async finish(tags?: BatchTags, preview?: Preview): Promise<LastAnswer> {
    if (this.#started === null) return { outputs: [], failed: [], sawAll: true };
    await this.#started;
    return this.#operator.finish(tags, preview);
  }

  kill(): Promise<void> {
    return this.#operator.kill();
  }

  pids(): number[] {
    return this.#operator.pids();
  }
}
