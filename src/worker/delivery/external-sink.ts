/**
 * Ties a task to the delivery of its results to an external system, such as a table or a topic.
 *
 * All tasks of the stage append their results to one output log in HyDFS, and a `Delivery` copies
 * that log to the system. The task polls `end` and `pause` until they return true. Sinks that
 * commit together with others use `grouped-sink.ts` instead.
 *
 * 1. The first task runs the delivery. It finishes only when the other tasks have left their end
 *    markers and everything has been delivered, so the job ends when delivery does.
 * 2. Every task stops taking input while too much is undelivered, which bounds disk use in an
 *    outage. An open transaction does not count, because only more input can end it. Nor does a
 *    wait for other outputs (`rehearsal.ts`).
 */
import {
  type BatchLimits,
  type BoundSink,
  boundSink,
  DEFAULT_BATCH,
  TRANSACTION_BYTES_MAX,
} from '../../connectors/index.ts';
import { isFault, sleep } from '../../core/index.ts';
import { lengthOf } from '../../hydfs/index.ts';
import {
  isLastStage,
  isPipe,
  isUpsert,
  type JobSink,
  outputFileName,
  readRetries,
  retriesFileName,
  sinkAt,
  sinksOf,
  tasksOf,
  writerEndFileName,
} from '../../job/index.ts';
import type { PortEvents } from '../channels/output-port.ts';
import { Backlog } from '../tasks/backlog.ts';
import type { TaskContext } from '../tasks/task-context.ts';
import { BacklogLooks } from './backlog-looks.ts';
import { Delivery } from './delivery.ts';
import { DeliveryLog, readDelivery } from './delivery-log.ts';
import { GroupedSink } from './grouped-sink.ts';
import { awaitsOtherOutputs } from './rehearsal.ts';
import { backlogBytesMax, deliveryHost, type TaskSink } from './task-sink.ts';

export type { TaskSink };

/** How often the first task checks for the end markers of the others. */
const MARKER_POLL_MS = 50;

type Progress = 'not-begun' | 'begun' | 'done';

export class ExternalSink implements TaskSink {
  isBacklogged = false;
  warnings = 0;
  readonly #context: TaskContext;
  readonly #events: PortEvents;
  readonly #output: JobSink;
  readonly #limits: BatchLimits;
  readonly #stop = new AbortController();
  readonly #backlog = new Backlog();
  readonly #looks: BacklogLooks;
  readonly #work: Promise<void>[] = [];
  /** These three are null in all but the first task. */
  #log: DeliveryLog | null = null;
  #delivery: Delivery | null = null;
  #delivered: Promise<void> | null = null;
  #end: Progress = 'not-begun';
  #pause: Progress = 'not-begun';

  private constructor(context: TaskContext, events: PortEvents, limits: BatchLimits) {
    this.#context = context;
    this.#events = events;
    this.#output = sinkAt(context.plan, context.attempt.stage);
    this.#limits = limits;
    this.#looks = new BacklogLooks(context.services.clock, this.#stop.signal);
  }

  /** Null unless the task writes an external sink. The output log must exist. @throws FENCED */
  static async open(context: TaskContext, events: PortEvents): Promise<TaskSink | null> {
    const { plan, attempt } = context;
    const bound = isLastStage(plan, attempt.stage) ? boundSink(sinkAt(plan, attempt.stage)) : null;
    if (bound === null) return null;
    const batch = bound.side.batch?.(bound.endpoint) ?? DEFAULT_BATCH;
    const isBounded = plan.spec.sources.every(({ follow, file }) => !follow && !isPipe(file));
    const waitMs = isBounded ? (batch.boundedWaitMs ?? batch.waitMs) : batch.waitMs;
    // Other tasks would take a staged transaction for a backlog, and never end it (2).
    const heldBytes = tasksOf(plan, attempt.stage).length === 1 ? batch.heldBytes : undefined;
    const limits = { ...batch, waitMs, heldBytes };
    const output = sinkAt(plan, attempt.stage);
    if (output.sink.committedBy !== undefined)
      return GroupedSink.open(context, events, output, limits);
    const sink = new ExternalSink(context, events, limits);
    if (attempt.index === 0) await sink.#startDelivery(bound);
    sink.#runInBackground(sink.#watchBacklog());
    return sink;
  }

  get dueAt(): number | null {
    const oldest = this.#log && this.#backlog.oldestAfter(this.#log.state.delivered);
    return oldest === null ? null : oldest + this.#limits.waitMs;
  }

  get counts(): TaskSink['counts'] {
    if (this.#log === null) return {};
    const { results, rejected, skipped } = this.#log.state;
    return { delivered: results - rejected + skipped.length, rejected };
  }

  committed(): void {
    this.#looks.wake();
  }

  end({ dead = 0 }: { readonly dead?: number }): boolean {
    if (this.#end === 'not-begun') {
      // A job that has dead letters and no result fails (`leader/only-failed.ts`).
      const { plan } = this.#context;
      if (dead > 0 && sinksOf(plan).length === 1) this.#delivery?.keepRowsUnlessReplaced();
      this.#end = 'begun';
      this.#runInBackground(this.#finish());
    }
    return this.#end === 'done';
  }

  pause(): boolean {
    this.#delivery?.driver.hurry();
    if (this.#pause === 'not-begun') this.#pause = 'begun';
    this.#looks.wake();
    return this.#delivery === null || this.#pause === 'done';
  }

  async close(): Promise<void> {
    this.#stop.abort();
    await Promise.all(this.#work);
  }

  async #startDelivery(bound: BoundSink): Promise<void> {
    const { fs } = this.#context.services;
    const { epoch } = this.#context.attempt;
    this.#log = await DeliveryLog.open(fs, this.#output, epoch);
    this.#delivery = new Delivery({
      output: this.#output,
      bound,
      limits: this.#limits,
      epoch,
      deliveryLog: this.#log,
      fs,
      host: deliveryHost(this.#context, this),
      signal: this.#stop.signal,
    });
    this.#delivered = this.#delivery.run();
    this.#runInBackground(this.#delivered);
  }

  /** Lets `close` wait for background work, and fails the task if that work fails before then. */
  #runInBackground(work: Promise<void>): void {
    const failed = (error: unknown): void => {
      if (!this.#stop.signal.aborted) this.#events.broken(error);
    };
    this.#work.push(work.catch(failed));
  }

  /** Backpressures the task while too much is undelivered (2). */
  async #watchBacklog(): Promise<void> {
    const { fs, clock } = this.#context.services;
    const { signal } = this.#stop;
    const bytesMax = backlogBytesMax(this.#limits);
    // Only the first task knows the size of an open transaction. The others assume the largest.
    const assumedOpenBytes = isUpsert(this.#output.sink) ? TRANSACTION_BYTES_MAX : 0;
    let delivered = 0;
    while (!signal.aborted) {
      const isPausing = this.#pause === 'begun';
      const { length } = await fs.stat(outputFileName(this.#output));
      this.#backlog.reached(length, clock.now());
      let state = this.#log?.state;
      if (length - delivered > bytesMax) state ??= await readDelivery(fs, this.#output);
      delivered = state?.delivered ?? delivered;
      const openBytes = this.#delivery?.driver.openBytes ?? assumedOpenBytes;
      const waitingBytes = state && awaitsOtherOutputs(state) ? 0 : length - delivered - openBytes;
      const isBacklogged = waitingBytes > bytesMax;
      const hasChanged = isBacklogged !== this.isBacklogged;
      this.isBacklogged = isBacklogged;
      if (isPausing && waitingBytes <= 0) this.#pause = 'done';
      if (hasChanged || isPausing) this.#events.progressed();
      const isIdle = length === delivered && this.#pause !== 'begun';
      await this.#looks.next(isIdle);
    }
  }

  /**
   * Writes this task's end marker; the first task awaits the others and the delivery instead (1).
   */
  async #finish(): Promise<void> {
    const { plan, attempt, services } = this.#context;
    const { fs, clock } = services;
    const { signal } = this.#stop;
    const round = await this.#retryRound();
    const markerOf = (index: number): string => writerEndFileName(this.#output, index, round);
    if (this.#delivery === null) await fs.create(markerOf(attempt.index), attempt.job);
    else {
      for (const { index } of tasksOf(plan, attempt.stage).slice(1)) {
        while ((await lengthOf(fs, markerOf(index))) === null) {
          await sleep(clock, MARKER_POLL_MS, signal);
          signal.throwIfAborted();
        }
      }
      this.#delivery.driver.flush({ isComplete: true });
      await this.#delivered;
    }
    this.#end = 'done';
    this.#events.progressed();
  }

  /** How often `dlq retry` reopened the stage before this attempt: each time, its tasks end again. */
  async #retryRound(): Promise<number> {
    const { attempt, services } = this.#context;
    const key = `${attempt.stage}/${attempt.index}`;
    try {
      const entries = await readRetries(services.fs.read(retriesFileName(attempt.job)));
      const earlier = entries.filter(({ tasks }) => {
        if (!(key in tasks)) return false;
        const [epochAtRetry] = tasks[key];
        return epochAtRetry < attempt.epoch;
      });
      return earlier.length;
    } catch (error) {
      if (isFault(error, 'FILE_MISSING')) return 0;
      throw error;
    }
  }
}
