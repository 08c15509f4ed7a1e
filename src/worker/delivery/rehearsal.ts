/**
 * Keeps the tables of a new version from switching until each of its outputs can.
 *
 * 1. A sink, or a group, first runs its first transaction and rolls it back. A rejection fails the version there.
 * 2. It logs where those batches end, so that every later attempt commits the same ones.
 * 3. It commits once all other tables have logged that too, and each file has results in its log.
 * 4. Meanwhile it holds no lock, and does not hold its input back, because the others may need more of that.
 * 5. A permanent error has committed nothing, and the log says so: the old job still has that table.
 */
import { destinationFileName, type Outage } from '../../connectors/index.ts';
import { failpoint, isFault, sleep } from '../../core/index.ts';
import { lengthOf } from '../../hydfs/index.ts';
import { type JobSink, sinkNumber, sinksOf } from '../../job/index.ts';
import { type DeliveryState, readDelivery } from './delivery-log.ts';
import type { DeliveryOptions } from './sink-progress.ts';

/** Between two looks at the other outputs. */
const LOOK_MS = 50;

/** Whether the sink, or the lead, is at (4). */
export function awaitsOtherOutputs({ delivered, rehearsed, awaitsInput }: DeliveryState): boolean {
  return delivered === 0 && rehearsed !== undefined && awaitsInput === true;
}

export class Rehearsal {
  /** The last rehearsal has thrown, so a new connection alone does not end an outage. */
  isInterrupted = false;
  /** The lead is first. */
  readonly #members: readonly DeliveryOptions[];
  readonly #outage: Outage;
  /** The files, and the first table of each other transaction. */
  readonly #others: readonly JobSink[];

  constructor(members: readonly DeliveryOptions[], outage: Outage) {
    const [{ output }] = members;
    const isLead = (one: JobSink) => (one.sink.committedBy ?? sinkNumber(one)) === sinkNumber(one);
    this.#members = members;
    this.#outage = outage;
    this.#others = sinksOf(output).filter((one) => one.name !== output.name && isLead(one));
  }

  /** Where each member's next batch must end (2); null if that is open. */
  get ends(): readonly number[] | null {
    return (this.#isFirst && this.#members[0].deliveryLog.state.rehearsed) || null;
  }

  /**
   * Call it before batches that end at `ends` are logged as pending.
   * @param rehearse runs their transaction, and rolls it back
   */
  async awaitTurn(ends: readonly number[], rehearse: () => Promise<unknown>): Promise<void> {
    if (!this.#isFirst || this.#others.length === 0) return;
    const [{ deliveryLog: log, host, signal }] = this.#members;
    if (log.state.rehearsed === undefined && this.#others.some(({ sink }) => sink.connector)) {
      this.isInterrupted = true;
      await rehearse(); // runs the first transaction and rolls it back (1)
      this.isInterrupted = false;
    }
    this.#outage.end();
    // Later attempts must commit the same batches, and input must keep flowing meanwhile (2, 4).
    await log.write({ rehearsed: ends, awaitsInput: true });
    failpoint('version.rehearsed');
    while (!(await this.#areOthersReady())) {
      await sleep(host.clock, LOOK_MS, signal);
      signal.throwIfAborted();
    }
    await log.write({ awaitsInput: false });
  }

  /** Call it when an append has thrown (5). */
  async appendFailed(error: unknown): Promise<void> {
    if (!this.#isFirst || !isFault(error, 'CONNECTOR_FAILED')) return;
    for (const { deliveryLog } of this.#members) await deliveryLog.write({ pending: null });
  }

  get #isFirst(): boolean {
    const [{ output, deliveryLog }] = this.#members;
    return output.spec.replaces !== undefined && deliveryLog.state.delivered === 0;
  }

  /** Whether every other table has logged its rehearsal, and every file has results in its log (3). */
  async #areOthersReady(): Promise<boolean> {
    const [{ fs }] = this.#members;
    for (const other of this.#others) {
      const isReady = other.sink.connector
        ? (await readDelivery(fs, other)).rehearsed
        : await lengthOf(fs, destinationFileName(other));
      if (!isReady) return false;
    }
    return true;
  }
}
