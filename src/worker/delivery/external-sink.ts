/**
 * The `TaskSink` of an external sink that commits by itself.
 *
 * 1. The first task runs the delivery. It finishes only when the other tasks have left their end
 *    markers and everything has been delivered, so the job ends when delivery does.
 * 2. Every task stops taking input while too much is undelivered, which bounds disk use in an outage. An open
 *    transaction does not count, because only more input can end it. Nor does a wait for other outputs (`rehearsal.ts`).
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

/** Between two looks for missing end markers. */
const MARKER_MS = 50;

type Wait = 'ahead' | 'begun' | 'done';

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
  #end: Wait = 'ahead';
  #pause: Wait = 'ahead';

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
    sink.#own(sink.#watchBacklog());
    return sink;
  }

  get undeliveredSince(): number | null {
    return this.#log && this.#backlog.oldestAfter(this.#log.state.delivered);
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
    if (this.#end === 'ahead') {
      // A job that has dead letters and no result fails (`leader/only-failed.ts`).
      const { plan } = this.#context;
      if (dead > 0 && sinksOf(plan).length === 1) this.#delivery?.keepRowsUnlessReplaced();
      this.#end = 'begun';
      this.#own(this.#finish());
    }
    return this.#end === 'done';
  }

  pause(): boolean {
    this.#delivery?.driver.hurry();
    if (this.#pause === 'ahead') this.#pause = 'begun';
    this.#looks.wake();
    return this.#delivery === null || this.#pause === 'done';
  }

  async close(): Promise<void> {
    this.#stop.abort();
    await Promise.all(this.#work);
  }

  async #startDelivery(bound: BoundSink): Promise<void> {
    const [{ fs }, { epoch }] = [this.#context.services, this.#context.attempt];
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
    this.#own(this.#delivered);
  }

  #own(work: Promise<void>): void {
    const failed = (error: unknown): void => {
      if (!this.#stop.signal.aborted) this.#events.broken(error);
    };
    this.#work.push(work.catch(failed));
  }

  /** Backpressures the task while too much is undelivered (2). */
  async #watchBacklog(): Promise<void> {
    const { fs, clock } = this.#context.services;
    const { signal } = this.#stop;
    const most = backlogBytesMax(this.#limits);
    // Only the first task knows whether a transaction is open.
    const unseen = isUpsert(this.#output.sink) ? TRANSACTION_BYTES_MAX : 0;
    let delivered = 0;
    while (!signal.aborted) {
      const isPausing = this.#pause === 'begun';
      const { length } = await fs.stat(outputFileName(this.#output));
      this.#backlog.reached(length, clock.now());
      let state = this.#log?.state;
      if (length - delivered > most) state ??= await readDelivery(fs, this.#output);
      delivered = state?.delivered ?? delivered;
      const open = this.#delivery?.driver.openBytes ?? unseen;
      const waiting = state && awaitsOtherOutputs(state) ? 0 : length - delivered - open;
      const isBacklogged = waiting > most;
      const hasChanged = isBacklogged !== this.isBacklogged;
      this.isBacklogged = isBacklogged;
      if (isPausing && waiting <= 0) this.#pause = 'done';
      if (hasChanged || isPausing) this.#events.progressed();
      await this.#looks.next(length === delivered && this.#pause !== 'begun');
    }
  }

  /**
   * Writes this task's end marker; the first task awaits the others and the delivery instead (1).
   */
  async #finish(): Promise<void> {
    const { plan, attempt, services } = this.#context;
    const { fs, clock } = services;
    const { signal } = this.#stop;
    const round = await this.#round();
    const markerOf = (index: number): string => writerEndFileName(this.#output, index, round);
    if (this.#delivery === null) await fs.create(markerOf(attempt.index), attempt.job);
    else {
      for (const { index } of tasksOf(plan, attempt.stage).slice(1)) {
        while ((await lengthOf(fs, markerOf(index))) === null) {
          await sleep(clock, MARKER_MS, signal);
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
  async #round(): Promise<number> {
    const { attempt, services } = this.#context;
    const key = `${attempt.stage}/${attempt.index}`;
    try {
      const entries = await readRetries(services.fs.read(retriesFileName(attempt.job)));
      return entries.filter(({ tasks }) => key in tasks && tasks[key][0] < attempt.epoch).length;
    } catch (error) {
      if (isFault(error, 'FILE_MISSING')) return 0;
      throw error;
    }
  }
}
