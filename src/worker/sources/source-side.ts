/**
 * The open resources of a running source task, and the path by which its records leave.
 *
 * `send` numbers the records for each consumer, records the progress in the task's log, and hands
 * the blocks to the ports, which are the sending ends of the channels. If the log has to store the
 * records, they are delivered only once it has. Markers take the same path. They carry no data, but
 * a notice such as the time. Throughout, `line` is the number of records read so far.
 *
 * `open-source-side.ts` creates it, and `source-task.ts` drives it.
 */
import type { Source, SourceRecords, SourceStep, TableRecords } from '../../connectors/index.ts';
import { failpoint } from '../../core/index.ts';
import type { RoutedBlock, WalOutput } from '../../kernels/index.ts';
import { type ClockNotice, isMarker } from '../../tuples/index.ts';
import type { ChannelPort } from '../channels/output-port.ts';
import type { OutputSlots, SlotChange } from '../channels/output-slots.ts';
import type { DeliveredWatch } from '../delivered/delivered-watch.ts';
import type { Bundles } from './bundles.ts';
import type { FreshnessWatch } from './freshness-watch.ts';
import type { Pacer } from './pacer.ts';
import type { RestGate } from './rest-gate.ts';
import type { SourceChain } from './source-chain.ts';
import type { SourceClock } from './source-clock.ts';
import type { SourceLag } from './source-lag.ts';
import type { SourceLog } from './source-log.ts';
import type { SourceMarks } from './source-marks.ts';
import type { SourceRoutes } from './source-routes.ts';
import type { SourceProgress } from './source-state.ts';
import { type TableReader, withVersion } from './table-notices.ts';
import type { TransactionPace } from './transaction-pace.ts';

/** Delays a slow source's records in order to batch them for its queries; see `rest.ts`. */
export interface Resting {
  readonly gate: RestGate;
  readonly watch: FreshnessWatch;
}

export function deliver(ports: readonly ChannelPort[], output: WalOutput): void {
  failpoint('source.before-send');
  ports[output.consumer].deliver(output.firstSeq, output.count, output.block);
}

interface SourceSideParts {
  readonly index: number;
  readonly source: Source;
  readonly marks: SourceMarks;
  readonly clock: SourceClock | null;
  readonly table: TableReader | null;
  readonly log: SourceLog;
  readonly ports: readonly ChannelPort[];
  readonly slots: OutputSlots;
  readonly routes: SourceRoutes;
  readonly bundles: Bundles | null;
  readonly chain: SourceChain;
  readonly pacer: Pacer;
  readonly transactions: TransactionPace;
  readonly resting: Resting | null;
  readonly lag: SourceLag | null;
  readonly delivered: DeliveredWatch | null;
  readonly outputs: readonly WalOutput[];
  readonly broken: (error: unknown) => void;
}

export class SourceSide {
  readonly source: Source;
  readonly marks: SourceMarks;
  /** Null unless a query reads `now()`, or waits for this source in `lookup()`. */
  readonly clock: SourceClock | null;
  readonly log: SourceLog;
  readonly ports: readonly ChannelPort[];
  readonly slots: OutputSlots;
  /** Null unless a bundled stage reads the source. */
  readonly bundles: Bundles | null;
  readonly pacer: Pacer;
  readonly transactions: TransactionPace;
  /** Null unless the source is followed and feeds a query. */
  readonly resting: Resting | null;
  /** Null unless the source is followed. */
  readonly lag: SourceLag | null;
  /** Null unless the source tracks its delivered position. */
  readonly #delivered: DeliveredWatch | null;
  readonly #chain: SourceChain;
  readonly #index: number;
  readonly #routes: SourceRoutes;
  /** Null unless the source is a lookup table that can be reloaded. */
  readonly #table: TableReader | null;
  /** Resolves when all that was read has been logged and passed on. */
  sent: Promise<void> = Promise.resolve();
  readonly #broken: (error: unknown) => void;
  /** The records that an earlier attempt logged, until `redeliver` has sent them. */
  #recoveredOutputs: readonly WalOutput[];

  constructor(parts: SourceSideParts) {
    const { source, log, ports, slots, routes, pacer, outputs, broken } = parts;
    this.source = source;
    this.#index = parts.index;
    this.#table = parts.table;
    this.marks = parts.marks;
    this.clock = parts.clock;
    this.log = log;
    this.ports = ports;
    this.slots = slots;
    this.#routes = routes;
    this.bundles = parts.bundles;
    this.#chain = parts.chain;
    this.pacer = pacer;
    this.transactions = parts.transactions;
    this.resting = parts.resting;
    this.lag = parts.lag;
    this.#delivered = parts.delivered;
    this.#recoveredOutputs = outputs;
    this.#broken = broken;
  }

  /** Bytes that were taken and that not every consumer has acknowledged. */
  get queuedBytes(): number {
    return this.ports.reduce((sum, port) => sum + port.keptBytes, this.log.pendingBytes);
  }

  /** Sends again what the log holds and consumers may lack. */
  redeliver(): void {
    this.#deliver(this.#recoveredOutputs);
    this.#recoveredOutputs = [];
  }

  /** How many records, from the next one on, are routed by the same slot tables. */
  get recordsAlike(): number {
    return this.#routes.seek(this.log.current.line);
  }

  /** Routes by a new slot table from the next record on; null if that must wait. */
  turn(change: SlotChange): Promise<void> | null {
    const { log, slots, ports } = this;
    const { line } = log.current;
    const assigned = slots.after(change, line);
    const acked = ports.map((port) => port.ackedSeq);
    const logged = log.turn(assigned, acked);
    if (logged === null) return null;
    return logged.then(() => {
      slots.turn(change, line);
      slots.sendTurns();
      this.#routes.repartition(slots.assigned);
      this.bundles?.repartition(slots.assigned);
    });
  }

  /** Numbers the records, and sends them when the log allows it. */
  send(step: SourceRecords): void {
    const { line } = this.log.current;
    if (this.#table !== null) return this.#send(withVersion(step, this.#table, line), step);
    const blocks = this.marks.blocksOf(step, line);
    this.#send(this.bundles?.address(blocks, step.count, step.holder) ?? blocks, step);
    this.transactions.sent(step);
  }

  /**
   * Reports a read to the rest gate. Call it once the read's records and markers have been sent.
   * @param since the wall time from which those records date
   */
  wasRead({ kind }: SourceStep, since: number): void {
    if (this.resting === null) return;
    const { gate } = this.resting;
    gate.wasRead();
    if (kind === 'records') this.sent.then(() => gate.passedRecordsOf(since), this.#broken);
    if (kind !== 'waiting') return;
    const isCurrent = this.source.isReachable !== false;
    // Records that are still being logged precede this point, and must not wait for a rest.
    this.sent.then(() => gate.rest.ranDry(isCurrent), this.#broken);
  }

  /** While the source waits, sends its split notices. */
  sendMarkers(): void {
    this.#sendMarkers((line) => {
      const markers = this.marks.whileWaiting(line);
      return this.bundles?.address(markers, 0) ?? markers;
    });
  }

  /** Passes on to the readers a new slot table of their consumers. A read may be pending, as for `sendFailure`. */
  relaySlots(change: SlotChange): void {
    const { position } = this.log.current;
    this.#sendMarkers((line) => this.bundles?.slotMarkers(change, line) ?? [], position);
  }

  /** Lets the next source of its readers begin. Call it once the end is logged. */
  async passOnReaders(): Promise<void> {
    if (this.bundles !== null) await this.#chain.passOn(this.bundles.total);
  }

  sendClock(notice: ClockNotice | null | undefined): void {
    if (notice) this.#sendMarkers((line) => this.clock?.markers(notice, line) ?? []);
  }

  /**
   * Notifies the queries of a failure of the source, if there is a new one. The marker has the
   * logged position, because a pending read may already have moved the source's own.
   */
  sendFailure(): void {
    const { clock, log } = this;
    const notice = clock?.takeFailure();
    if (clock && notice)
      this.#sendMarkers((line) => clock.markers(notice, line), log.current.position);
  }

  /** Sends the markers that `make` returns, unless the end of the stream may have been sent. */
  #sendMarkers(make: (line: number) => RoutedBlock[], position = this.source.position): void {
    const { log } = this;
    if (log.isOver || log.stopAt !== null) return;
    const markers = make(log.current.line);
    const missing = log.current.missing?.map(() => 0) ?? [];
    if (markers.length > 0) this.#send(markers, { count: 0, missing, bytes: 0 }, position);
  }

  #send(
    blocks: readonly RoutedBlock[],
    step: Pick<SourceRecords, 'count' | 'missing' | 'bytes' | 'tables'>,
    position = this.source.position,
  ): void {
    const { count: records, missing, bytes } = step;
    const { ports, log, source } = this;
    const outputs = blocks.map(({ consumer, count, bytes: block }) => {
      return { consumer, firstSeq: ports[consumer].place(count), count, block };
    });
    const before = log.current;
    const hasMarkers = before.markers !== undefined || blocks.some((each) => isMarker(each.bytes));
    const progress = {
      position,
      line: before.line + records,
      placed: ports.map((port) => port.placedSeq),
      missing: missing.map((count, i) => (before.missing?.[i] ?? 0) + count),
      ...(hasMarkers && { markers: this.#markerCountsAfter(blocks) }),
      ...(this.bundles && { bundles: this.bundles.count }),
      ...this.#tableCountsAfter(step.tables ?? []),
    };
    const logged = log.record({ outputs, progress, bytes });
    if (logged === null) return this.#deliver(outputs);
    this.sent = Promise.all([this.sent, logged]).then(() => {
      source.committed?.(progress.position);
      this.#delivered?.committed(progress);
      this.#deliver(outputs);
    });
    this.sent.catch(this.#broken);
  }

  /** How many markers each consumer has been sent, including those in `blocks`. */
  #markerCountsAfter(blocks: readonly RoutedBlock[]): readonly number[] {
    const markers = this.ports.map((_, port) => this.log.current.markers?.[port] ?? 0);
    for (const { consumer, bytes } of blocks) if (isMarker(bytes)) markers[consumer] += 1;
    return markers;
  }

  /** Where one task reads several tables, the new record count of each table but its own. */
  #tableCountsAfter(shares: readonly TableRecords[]): Pick<SourceProgress, 'tables'> {
    const tables = { ...this.log.current.tables };
    for (const { source, count } of shares) {
      if (source !== this.#index) tables[source] = (tables[source] ?? 0) + count;
    }
    return Object.keys(tables).length === 0 ? {} : { tables };
  }

  #deliver(outputs: readonly WalOutput[]): void {
    if (this.resting !== null) return this.resting.gate.pass(outputs);
    for (const output of outputs) deliver(this.ports, output);
  }
}
