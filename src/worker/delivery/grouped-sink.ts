/**
 * What `external-sink.ts` does, for a sink that commits together with others. Its stage has one task.
 *
 * 1. The task of the lead runs the delivery of the group. The others read their progress from their delivery logs.
 * 2. A task finishes when its own output log has been delivered.
 * 3. A task stops taking input while too much is undelivered, unless the group waits for input.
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

/** While nothing depends on a sink's progress but its counts, that is read only once in so many looks. */
const LOOKS_PER_READ = 5;

type Wait = 'ahead' | 'begun' | 'done';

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
  #end: Wait = 'ahead';
  #pause: Wait = 'ahead';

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
    sink.#own(sink.#watch());
    return sink;
  }

  /** Each commit of the group has a mark in the log of its lead. */
  get undeliveredSince(): number | null {
    return this.#lead && this.#backlog.oldestAfter(this.#lead.log.state.delivered);
  }

  get counts(): TaskSink['counts'] {
    return { delivered: (this.#lead?.log.state ?? this.#lastRead).results, rejected: 0 };
  }

  committed(): void {
    this.#looks.wake();
  }

  end(): boolean {
    if (this.#end === 'ahead') {
      this.#end = 'begun';
      this.#looks.wake();
      if (this.#lead !== null) this.#own(this.#finish(this.#lead));
    }
    return this.#end === 'done';
  }

  pause(): boolean {
    if (this.#pause === 'ahead') this.#pause = 'begun';
    this.#looks.wake();
    return this.#pause === 'done';
  }

  async close(): Promise<void> {
    this.#stop.abort();
    await Promise.all(this.#work);
  }

  async #startDelivery(): Promise<void> {
    const [{ fs }, { epoch }] = [this.#context.services, this.#context.attempt];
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
    this.#own(this.#lead.delivered);
  }

  #own(work: Promise<void>): void {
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

  /** Compares the output log with the progress (2, 3). */
  async #watch(): Promise<void> {
    const { fs, clock } = this.#context.services;
    const [{ signal }, lead, most] = [this.#stop, this.#lead, backlogBytesMax(this.#limits)];
    for (let look = 0; !signal.aborted; look++) {
      const [isPausing, isEnding] = [this.#pause === 'begun', this.#end === 'begun'];
      const { length } = await fs.stat(outputFileName(this.#output));
      this.#backlog.reached(length, clock.now());
      const known = length - this.#lastRead.delivered;
      const isDue = isPausing || isEnding || known > most || look % LOOKS_PER_READ === 0;
      if (lead !== null) this.#lastRead = lead.log.state;
      else if (known > 0 && isDue) this.#lastRead = await readDelivery(fs, this.#output);
      const waiting = length - this.#lastRead.delivered;
      const isStarved = (waiting > most || (isPausing && waiting > 0)) && (await this.#isStarved());
      const wasBacklogged = this.isBacklogged;
      this.isBacklogged = waiting > most && !isStarved;
      if (isPausing && (lead?.delivery.hasCommitted(length) ?? (waiting <= 0 || isStarved)))
        this.#pause = 'done';
      if (isEnding && lead === null && waiting <= 0) this.#end = 'done';
      if (isPausing || isEnding || wasBacklogged !== this.isBacklogged) this.#events.progressed();
      await this.#looks.next(waiting <= 0 && this.#pause !== 'begun' && this.#end !== 'begun');
    }
  }

  async #isStarved(): Promise<boolean> {
    const { fs } = this.#context.services;
    return (this.#lead?.log.state ?? (await readDelivery(fs, this.#group[0]))).awaitsInput === true;
  }
}
