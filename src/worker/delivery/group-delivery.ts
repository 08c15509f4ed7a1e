/**
 * Delivers several sinks (`job/commit-groups.ts`) in common transactions, so that their tables are
 * always consistent with each other. It runs in the task of the first sink, the "lead".
 *
 * Each sink has an output log, in which "marks" show where a commit may end. A mark in the lead's
 * log names the other sinks that have changed, and each of those has a matching mark:
 *
 *   lead:    rows  mark(B)  rows  mark()  rows  mark(B)
 *   sink B:  rows  mark                   rows  mark
 *
 * Each sink also has a delivery log with its progress. D1, D2 and D5 of `delivery.ts` apply, and:
 *
 *   G1  A commit ends at a mark of the lead, and in each other sink at the last matching mark. So a
 *       sink without changes is neither awaited nor written.
 *   G2  No sink is inside a source transaction there. A restarted process may write a mark in one.
 *   G3  Pending batches that did not arrive are forgotten, because a crash may have logged only
 *       some of the batches of a commit.
 *   G4  The lead's delivery log says when the group waits for input. No sink may then backpressure.
 */
import {
  asRetryable,
  type Connection,
  connect,
  type GroupDestination,
  type LogBatch,
  type LogPosition,
  Outage,
} from '../../connectors/index.ts';
import { present } from '../../core/index.ts';
import { graphRevision, sinkNumber } from '../../job/index.ts';
import { BatchSize } from './batch-size.ts';
import type { DeliveryLog } from './delivery-log.ts';
import { awaitsOtherOutputs, Rehearsal } from './rehearsal.ts';
import { appending, type DeliveryOptions, SinkProgress } from './sink-progress.ts';

/** The sinks divide the memory limit `heldBytes` among them, but each may use this much. */
const HELD_BYTES_MIN = 512 * 1024;

export class GroupDelivery {
  /** The lead is first. */
  readonly #members: readonly DeliveryOptions[];
  readonly #log: DeliveryLog;
  /** By the number of a sink, its index in `#members`. */
  readonly #indexes: ReadonlyMap<number, number>;
  /** Only the marks of this revision of the job's graph were written for this group. */
  readonly #revision: number;
  readonly #outage: Outage;
  readonly #size: BatchSize;
  readonly #rehearsal: Rehearsal;
  /** Made again for each connection, since a shorter batch may end in what a driver has staged. */
  #sinks: readonly SinkProgress[] = [];
  #isComplete = false;
  /** The delivery is waiting for the lead's next mark. */
  #awaitsLead = false;

  constructor(members: readonly DeliveryOptions[]) {
    const [{ bound, limits, deliveryLog, host, signal }] = members;
    const held = present(limits.heldBytes, 'a group takes batches in parts');
    const heldBytes = Math.max(held / members.length, Math.min(held, HELD_BYTES_MIN));
    this.#members = members.map((member) => ({ ...member, limits: { ...limits, heldBytes } }));
    this.#log = deliveryLog;
    this.#revision = graphRevision(members[0].output.spec);
    this.#indexes = new Map(members.map(({ output }, i) => [sinkNumber(output), i]));
    this.#outage = new Outage({ ...host, url: bound.endpoint.url, signal });
    this.#size = new BatchSize(limits.records);
    this.#rehearsal = new Rehearsal(members, this.#outage);
  }

  /** Whether the first `length` bytes of the lead's log have no mark that is still to be committed. */
  hasCommitted(length: number): boolean {
    if (this.#log.state.delivered >= length || awaitsOtherOutputs(this.#log.state)) return true;
    return this.#awaitsLead && this.#sinks[0].driver.readTo >= length;
  }

  /** The lead's log has all of its marks. `run` resolves once they are committed. */
  complete(): void {
    this.#isComplete = true;
    this.#sinks.at(0)?.driver.flush({ isComplete: true });
  }

  /** Delivers through any outage. @throws FENCED, CONNECTOR_FAILED, CONNECTOR_STALLED */
  async run(): Promise<void> {
    for (;;) {
      let connection: Connection<GroupDestination> | null = null;
      this.#sinks = this.#members.map((member) => new SinkProgress(member));
      if (this.#isComplete) this.complete();
      try {
        connection = await this.#connect();
        return await this.#deliverTo(connection.opened);
      } catch (error) {
        await connection?.close();
        await this.#outage.wait(error);
      } finally {
        await connection?.close();
        await Promise.all(this.#sinks.map(({ driver }) => driver.close()));
      }
    }
  }

  async #connect(): Promise<Connection<GroupDestination>> {
    const [{ bound, host, signal }] = this.#members;
    const group = present(bound.side.group, 'the connector of a group opens it');
    // This write fails in a superseded attempt, before it can disturb its successor's connection.
    await this.#log.write({ awaitsInput: false });
    return connect({ signal, log: host.log }, (connectionSignal) =>
      group.open(
        this.#members.map((member, i) => {
          return {
            context: member.bound.context(host, connectionSignal),
            writer: this.#sinks[i].writer(),
          };
        }),
      ),
    );
  }

  async #deliverTo(destination: GroupDestination): Promise<void> {
    const sinks = this.#sinks;
    for (const [i, sink] of sinks.entries()) await sink.recover(destination.delivered[i]);
    const lost = sinks.filter(({ log }) => log.state.pending !== null);
    // Forget pending batches that did not arrive: a crash may have logged only some of them (G3).
    for (const { log } of lost) await log.write({ pending: null });
    if (lost.length === 0 && !this.#rehearsal.isInterrupted) this.#outage.end();
    for (let ends = await this.#nextEnds(); ends !== null; ends = await this.#nextEnds()) {
      const batches = ends.map((offset, i) =>
        offset === sinks[i].log.state.delivered ? null : sinks[i].driver.batchTo(offset),
      );
      await this.#commit(destination, await Promise.all(batches));
      this.#outage.end();
    }
    await destination.confirm(sinks.map(({ log }) => log.state.delivered));
  }

  /** Writes one transaction. `batches` has null for each sink without new results. */
  async #commit(destination: GroupDestination, batches: (LogBatch | null)[]): Promise<void> {
    const sinks = this.#sinks;
    const forEachBatch = (work: (sink: SinkProgress, batch: LogBatch) => Promise<void>) =>
      Promise.all(batches.map((batch, i) => batch && work(sinks[i], batch)));
    const given = batches.map((batch, i) => batch && sinks[i].withoutSkipped(batch));
    const ends = batches.map((batch, i) => batch?.to ?? sinks[i].log.state.delivered);
    await this.#rehearsal.awaitTurn(ends, () => destination.rehearse(given));
    // Each batch is logged as pending before it is appended (D2).
    await forEachBatch(({ log }, { to }) => log.write({ pending: to, awaitsInput: false }));
    const appended = appending(this.#members[0].signal, () => destination.append(given));
    await appended.catch(async (error: unknown) => {
      await this.#rehearsal.appendFailed(error);
      const count = batches.reduce((sum, batch) => sum + (batch?.count ?? 0), 1);
      if (asRetryable(error)?.kind === 'timeout') this.#size.halve(count, 'timeout');
      throw error;
    });
    await forEachBatch((sink, batch) => sink.arrived(batch));
    this.#size.arrived();
  }

  /**
   * Waits for the next commit, and returns where each sink's share ends (G1); null once all are
   * committed.
   */
  async #nextEnds(): Promise<readonly number[] | null> {
    const rehearsed = this.#rehearsal.ends;
    if (rehearsed) return rehearsed;
    const marks = await this.#nextMarks();
    return marks?.map(({ offset }) => offset) ?? null;
  }

  /** Waits for enough marks to commit, and adds those already logged until the commit is full. */
  async #nextMarks(): Promise<LogPosition[] | null> {
    const sinks = this.#sinks;
    const ends = sinks.map(({ driver, log }) => driver.advance(log.state.delivered));
    const results = sinks.map(() => 0);
    for (let marks = 0; ; marks++) {
      // A commit may end only where no sink is inside a transaction (G2).
      const canCommit = marks > 0 && ends.every(({ inTransaction }) => !inTransaction);
      if (canCommit && this.#isFull(ends, results)) return ends;
      const lead = await (canCommit
        ? sinks[0].driver.nextMark(ends[0].offset, this.#revision, 'peek')
        : this.#awaitMark(0, ends[0].offset));
      if (lead === null) return marks > 0 ? ends : null;
      ends[0] = lead.end;
      results[0] = lead.results;
      for (const number of lead.sinks) {
        const i = present(this.#indexes.get(number), 'a mark names sinks of its group');
        const mark = present(await this.#awaitMark(i, ends[i].offset), 'only the lead completes');
        ends[i] = mark.end;
        results[i] = mark.results;
      }
    }
  }

  #isFull(ends: readonly LogPosition[], results: readonly number[]): boolean {
    const bytes = ends.map(({ offset }, i) => offset - this.#sinks[i].log.state.delivered);
    return sum(bytes) >= this.#members[0].limits.bytes || sum(results) >= this.#size.records;
  }

  async #awaitMark(index: number, after: number) {
    const { driver } = this.#sinks[index];
    const found = await driver.nextMark(after, this.#revision, 'read');
    if (found !== null) return found;
    // Log that the group waits for input, so that no sink holds its input back (G4).
    if (!this.#log.state.awaitsInput) await this.#log.write({ awaitsInput: true });
    this.#awaitsLead = index === 0;
    try {
      return await driver.nextMark(after, this.#revision, 'wait');
    } finally {
      this.#awaitsLead = false;
    }
  }
}

function sum(numbers: readonly number[]): number {
  return numbers.reduce((total, each) => total + each, 0);
}
