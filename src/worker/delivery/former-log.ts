/**
 * Delivers what is left in a task's own output log, after an edit has given its sink to a pass-through stage
 * (`job/edited-graph.ts`). That stage continues only the log of the first writer.
 *
 * The task's later results reach the sink through that stage, so the task starts only when this is done. A sink that
 * the edit has removed gets no later results, and does not hold the task up.
 */
import { boundSink } from '../../connectors/index.ts';
import { present } from '../../core/index.ts';
import { formerWriter, type JobSink, sinkAt, writtenBy } from '../../job/index.ts';
import type { PortEvents } from '../channels/output-port.ts';
import { hasTakenLog } from '../delivered/delivery-trace.ts';
import type { TaskContext } from '../tasks/task-context.ts';
import { Delivery } from './delivery.ts';
import { DeliveryLog } from './delivery-log.ts';
import { batchLimits, deliveryHost, type TaskSink } from './task-sink.ts';

export class FormerLog implements TaskSink {
  readonly isBacklogged = false;
  readonly dueAt = null;
  /** The task that has taken the sink over counts for all of its logs. */
  readonly counts = {};
  warnings = 0;
  readonly #output: JobSink;
  readonly #stop = new AbortController();
  readonly #work: Promise<void>;
  #isDelivered = false;

  /** Null if the task has no such results. Its output log must be complete (`commits/former-sink.ts`). */
  static async open(context: TaskContext, events: PortEvents): Promise<FormerLog | null> {
    const { plan, attempt, services } = context;
    const former = formerWriter(plan.spec, attempt.stage);
    if (former === undefined) return null;
    const output = writtenBy(sinkAt(plan, former.successor), attempt.index);
    if (output.writer === undefined || output.sink.removed?.isAbandoned) return null;
    return (await hasTakenLog(services.fs, output)) ? null : new FormerLog(context, events, output);
  }

  private constructor(context: TaskContext, events: PortEvents, output: JobSink) {
    this.#output = output;
    const delivered = (): void => {
      this.#isDelivered = true;
      events.progressed();
    };
    this.#work = this.#deliver(context).then(delivered, (error: unknown) => {
      if (!this.#stop.signal.aborted) events.broken(error);
    });
  }

  async ready(): Promise<void> {
    if (this.#output.sink.removed === undefined) await this.#work;
  }

  committed(): void {}

  end(): boolean {
    return this.#isDelivered;
  }

  pause(): boolean {
    return this.#isDelivered;
  }

  async close(): Promise<void> {
    this.#stop.abort();
    await this.#work;
  }

  async #deliver(context: TaskContext): Promise<void> {
    const { fs } = context.services;
    const { epoch } = context.attempt;
    const output = this.#output;
    const bound = present(boundSink(output), 'a sink with several writers has a connector');
    const delivery = new Delivery({
      output,
      bound,
      limits: batchLimits(context.plan, bound),
      epoch,
      deliveryLog: await DeliveryLog.open(fs, output, epoch),
      fs,
      host: deliveryHost(context, this),
      signal: this.#stop.signal,
    });
    delivery.driver.flush({ isComplete: true });
    await delivery.run();
  }
}
