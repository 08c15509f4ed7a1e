/**
 * Ties a task to the delivery of a sink that commits in one transaction with other sinks.
 *
 * Each sink of the group has one task, an output log with its results, and a delivery log that
 * records how far they have been delivered. The first sink is the "lead". A task polls `end` and
 * `pause` until they return true. `external-sink.ts` does the same for a sink on its own.
 *
 * 1. The lead's task delivers for the whole group. The others read their delivery logs.
 * 2. A task finishes when its own output log has been delivered.
 * 3. A task stops taking input while too much is undelivered. The exception is a "starved" group,
 *    which cannot commit until it gets more input.
 */
import { type BatchLimits, boundSink } from '../../connectors/index.ts';
import { present } from '../../core/index.ts';
import { commitGroupOf, type JobSink, outputFileName } from '../../job/index.ts';
import type { PortEvents } from '../channels/output-port.ts';
import { Backlog } from '../tasks/backlog.ts';
import type { TaskContext } from '../tasks/task-context.ts';
import { BacklogLooks } from './backlog-looks.ts';
import { DeliveryLog, type DeliveryState, readDelivery } from './delivery-log.ts';
import { GroupDelivery } from './group-delivery.ts';
import { backlogBytesMax, deliveryHost, type TaskSink } from './task-sink.ts';

/** While only the displayed counts need it, the delivery log is read once in this many polls. */
const LOOKS_PER_READ = 5;

type Progress = 'not-begun' | 'begun' | 'done';

export class GroupedSink implements TaskSink {
  isBacklogged = false;
  warnings = 0;
  readonly #context: TaskContext;
  readonly #events: PortEvents;
  readonly #output: JobSink;
  readonly #group: readonly JobSink[];
  readonly #limits: BatchLimits;
  readonly #stop = new AbortController();
  readonly #backlog = new Backlog();
  readonly #looks: BacklogLooks;
  readonly #work: Promise<void>[] = [];
  /** Only in the lead's task. */
  #lead: { log: DeliveryLog; delivery: GroupDelivery; delivered: Promise<void> } | null = null;
  #lastRead: Pick<DeliveryState, 'delivered' | 'results'> = { delivered: 0, results: 0 };
  #end: Progress = 'not-begun';
  #pause: Progress = 'not-begun';

  private constructor(
    context: TaskContext,
    events: PortEvents,
    output: JobSink,
    limits: BatchLimits,
  ) {
    this.#context = context;
    this.#events = events;
    this.#output = output;
    this.#group = commitGroupOf(output);
    this.#limits = limits;
    this.#looks = new BacklogLooks(context.services.clock, this.#stop.signal);
  }

  /** @throws FENCED */
  static async open(
    context: TaskContext,
    events: PortEvents,
    output: JobSink,
    limits: BatchLimits,
  ): Promise<GroupedSink> {
    const sink = new GroupedSink(context, events, output, limits);
    if (sink.#group[0].name === output.name) await sink.#startDelivery();
    else sink.#lastRead = await readDelivery(context.services.fs, output);
    sink.#runInBackground(sink.#watch());
    return sink;
  }

  /** Only the lead reports this, because its log has a mark for each commit of the group. */
  get dueAt(): number | null {
    return this.#lead && this.#backlog.oldestAfter(this.#lead.log.state.delivered);
  }

  get counts(): TaskSink['counts'] {
    return { delivered: (this.#lead?.log.state ?? this.#lastRead).results, rejected: 0 };
  }

  committed(): void {
    this.#looks.wake();
  }

  end(): boolean {
    if (this.#end === 'not-begun') {
      this.#end = 'begun';
      this.#looks.wake();
      if (this.#lead !== null) this.#runInBackground(this.#finish(this.#lead));
    }
    return this.#end === 'done';
  }

  pause(): boolean {
    if (this.#pause === 'not-begun') this.#pause = 'begun';
    this.#looks.wake();
    return this.#pause === 'done';
  }

  async close(): Promise<void> {
    this.#stop.abort();
    await Promise.all(this.#work);
  }

  async #startDelivery(): Promise<void> {
    const { fs } = this.#context.services;
    const { epoch } = this.#context.attempt;
    const host = deliveryHost(this.#context, this);
    const shared = { limits: this.#limits, epoch, fs, host, signal: this.#stop.signal };
    const members = await Promise.all(
      this.#group.map(async (output) => {
        const bound = present(boundSink(output), 'a grouped sink has a connector');
        return { ...shared, output, bound, deliveryLog: await DeliveryLog.open(fs, output, epoch) };
      }),
    );
    const delivery = new GroupDelivery(members);
    this.#lead = { log: members[0].deliveryLog, delivery, delivered: delivery.run() };
    this.#runInBackground(this.#lead.delivered);
  }

  /** Lets `close` wait for background work, and fails the task if that work fails before then. */
  #runInBackground(work: Promise<void>): void {
    const failed = (error: unknown): void => {
      if (!this.#stop.signal.aborted) this.#events.broken(error);
    };
    this.#work.push(work.catch(failed));
  }

  async #finish(lead: { delivery: GroupDelivery; delivered: Promise<void> }): Promise<void> {
    lead.delivery.complete();
    await lead.delivered;
    this.#end = 'done';
    this.#events.progressed();
  }

  /** Polls how much is undelivered, to apply backpressure and to complete a pause or the end (2, 3). */
  async #watch(): Promise<void> {
    const { fs, clock } = this.#context.services;
    const { signal } = this.#stop;
    const lead = this.#lead;
    const bytesMax = backlogBytesMax(this.#limits);
    for (let look = 0; !signal.aborted; look++) {
      // Note the requests before the length, so that it covers all that was written before them.
      const isPausing = this.#pause === 'begun';
      const isEnding = this.#end === 'begun';
      const { length } = await fs.stat(outputFileName(this.#output));
      this.#backlog.reached(length, clock.now());

      const waitingAtMost = length - this.#lastRead.delivered;
      const isUrgent = isPausing || isEnding || waitingAtMost > bytesMax;
      const needsRead = waitingAtMost > 0 && (isUrgent || look % LOOKS_PER_READ === 0);
      if (lead !== null) this.#lastRead = lead.log.state;
      else if (needsRead) this.#lastRead = await readDelivery(fs, this.#output);

      const waitingBytes = length - this.#lastRead.delivered;
      const isDelivered = waitingBytes <= 0;
      const isOverLimit = waitingBytes > bytesMax;
      const wouldBlock = isOverLimit || (isPausing && !isDelivered);
      const isStarved = wouldBlock && (await this.#isStarved());
      const wasBacklogged = this.isBacklogged;
      this.isBacklogged = isOverLimit && !isStarved;

      if (isPausing) {
        const canPause =
          lead === null ? isDelivered || isStarved : lead.delivery.hasCommitted(length);
        if (canPause) this.#pause = 'done';
      }
      if (isEnding && lead === null && isDelivered) this.#end = 'done';
      if (isPausing || isEnding || wasBacklogged !== this.isBacklogged) this.#events.progressed();
      const isIdle = isDelivered && this.#pause !== 'begun' && this.#end !== 'begun';
      await this.#looks.next(isIdle);
    }
  }

  async #isStarved(): Promise<boolean> {
    const { fs } = this.#context.services;
    const leadState = this.#lead?.log.state ?? (await readDelivery(fs, this.#group[0]));
    return leadState.awaitsInput === true;
  }
}
