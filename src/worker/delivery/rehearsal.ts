/**
 * Keeps a new version of a job from replacing any table until it is likely to replace all of them.
 *
 * `rainstorm update` builds a new version beside the old job. Its first transaction on a table
 * replaces the old rows. If a second table then rejected its rows, the job would be half switched.
 * So each sink, or each group of sinks that commit together, rehearses:
 *
 * 1. It runs its first transaction and rolls it back. A rejection fails the version harmlessly.
 * 2. It logs where those batches end, so that every later attempt commits the same ones.
 * 3. It commits once all other tables have logged that too, and each file has results in its log.
 * 4. While it waits, it holds no lock and applies no backpressure, since the others may need input.
 * 5. If the real commit fails permanently, its log records that nothing is pending, which shows
 *    that the old job still has that table.
 */
import { destinationFileName, type Outage } from '../../connectors/index.ts';
import { failpoint, isFault, sleep } from '../../core/index.ts';
import { lengthOf } from '../../hydfs/index.ts';
import { type JobSink, sinkNumber, sinksOf } from '../../job/index.ts';
import { type DeliveryState, readDelivery } from './delivery-log.ts';
import type { DeliveryOptions } from './sink-progress.ts';

/** How often the other outputs are checked. */
const POLL_MS = 50;

/** Whether a sink has rehearsed, and is waiting for the other outputs (4). */
export function awaitsOtherOutputs({ delivered, rehearsed, awaitsInput }: DeliveryState): boolean {
  return delivered === 0 && rehearsed !== undefined && awaitsInput === true;
}

export class Rehearsal {
  /** The last rehearsal has thrown, so a new connection alone does not end an outage. */
  isInterrupted = false;
  /** The sinks that commit together. The first is the lead, whose log records the rehearsal. */
  readonly #members: readonly DeliveryOptions[];
  readonly #outage: Outage;
  /** The files, and the first table of each other transaction. */
  readonly #others: readonly JobSink[];

  constructor(members: readonly DeliveryOptions[], outage: Outage) {
    const [{ output }] = members;
    const isLead = (other: JobSink) =>
      (other.sink.committedBy ?? sinkNumber(other)) === sinkNumber(other);
    this.#members = members;
    this.#outage = outage;
    this.#others = sinksOf(output).filter((other) => other.name !== output.name && isLead(other));
  }

  /** Where each member's next batch must end (2); null if it may end anywhere. */
  get ends(): readonly number[] | null {
    if (!this.#isBeforeSwitch) return null;
    return this.#members[0].deliveryLog.state.rehearsed ?? null;
  }

  /**
   * Call it before batches that end at `ends` are logged as pending.
   * @param rehearse runs their transaction, and rolls it back
   */
  async awaitTurn(ends: readonly number[], rehearse: () => Promise<unknown>): Promise<void> {
    if (!this.#isBeforeSwitch || this.#others.length === 0) return;
    const [{ deliveryLog: log, host, signal }] = this.#members;
    const hasOtherTable = this.#others.some(({ sink }) => sink.connector);
    if (log.state.rehearsed === undefined && hasOtherTable) {
      this.isInterrupted = true;
      await rehearse(); // runs the first transaction and rolls it back (1)
      this.isInterrupted = false;
    }
    this.#outage.end();
    // Later attempts must commit the same batches, and input must keep flowing meanwhile (2, 4).
    await log.write({ rehearsed: ends, awaitsInput: true });
    failpoint('version.rehearsed');
    while (!(await this.#areOthersReady())) {
      await sleep(host.clock, POLL_MS, signal);
      signal.throwIfAborted();
    }
    await log.write({ awaitsInput: false });
  }

  /** Call it when an append has thrown (5). */
  async appendFailed(error: unknown): Promise<void> {
    if (!this.#isBeforeSwitch || !isFault(error, 'CONNECTOR_FAILED')) return;
    for (const { deliveryLog } of this.#members) await deliveryLog.write({ pending: null });
  }

  /** Whether this is a new version that has not committed anything yet. */
  get #isBeforeSwitch(): boolean {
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
