/** What a running source task works with: its source, its log and its channels. */

import {
  openSource,
  type Source,
  type SourceRecords,
  type SourceStep,
  type TableRecords,
} from '../../connectors/index.ts';
import { failpoint, spareBytes } from '../../core/index.ts';
import type { FileWriter } from '../../hydfs/index.ts';
import {
  consumerTasks,
  type JobWarning,
  queriesOf,
  queryStagesOf,
  sourcesReadBy,
  stageSpecOf,
  upstreamOf,
  walFileName,
} from '../../job/index.ts';
import type { RoutedBlock, WalOutput } from '../../kernels/index.ts';
import { type ClockNotice, isMarker } from '../../tuples/index.ts';
import { ChannelPort, type PortEvents } from '../channels/output-port.ts';
import { OutputSlots, type SlotChange } from '../channels/output-slots.ts';
import { decodeLogMeta } from '../commits/log-meta.ts';
import { rebuildingFrom } from '../state/rebuilding-from.ts';
import { scriptStarter } from '../tasks/start-script.ts';
import { storeWarnings } from '../tasks/store-warnings.ts';
import type { TaskContext } from '../tasks/task-context.ts';
import { FreshnessWatch } from './freshness-watch.ts';
import { OutputLog } from './output-log.ts';
import { Pacer, sourceRates } from './pacer.ts';
import { PositionLog } from './position-log.ts';
import { RestGate } from './rest-gate.ts';
import { clockReaders, SourceClock, SourceOutages } from './source-clock.ts';
import { SourceLag } from './source-lag.ts';
import type { SourceLog } from './source-log.ts';
import { SourceMarks } from './source-marks.ts';
import { SourceRoutes } from './source-routes.ts';
import { readSourceLog, type SourceLogState, type SourceProgress } from './source-state.ts';
import { type TableReader, tableReader, withVersion } from './table-notices.ts';
import { TransactionPace } from './transaction-pace.ts';

export interface SourceSideEvents extends PortEvents {
  /** `release` runs when the attempt is over. */
  own(release: () => void | Promise<void>): void;
  /** It has stored a warning. */
  warned(): void;
  /** The source may have more. */
  arrived(): void;
}

/** Numbers that the consumers know from earlier attempts. */
interface Numbered {
  readonly placed: readonly number[];
  /** logged records that a consumer may lack */
  readonly outputs: readonly WalOutput[];
}

/**
 * Opens the log of a source task, which fences every older attempt, then opens the source at the
 * logged position.
 * @throws FENCED, SOURCE_MISSING, SOURCE_UNREADABLE, SOURCE_CHANGED
 */
export async function openSourceSide(
  context: TaskContext,
  events: SourceSideEvents,
): Promise<SourceSide> {
  const { plan, attempt, services } = context;
  const { fs, clock } = services;
  const name = walFileName(attempt);
  const writer = await fs.openWriter(name, 'task', attempt.epoch, { create: true });
  failpoint('source.recovering');
  const from = decodeLogMeta(writer.position.meta);
  const { state: known, outputs } = await readSourceLog(fs, name, from);
  const routes = new SourceRoutes(plan, attempt.index, known?.slots ?? []);
  const over = new AbortController();
  events.own(() => over.abort());
  const { arrived, warned } = events;
  const warn = (warning: JobWarning) => storeWarnings(fs, plan.id, [warning]).then(warned);
  const outages = new SourceOutages(context, { warn, failed: arrived });
  const start = { known, routes, arrived, warn, outages, signal: over.signal };
  const source = await openSourceAt(context, start);
  events.own(() => source.close());
  const state = known ?? beginningOf(context, source);
  const { index } = attempt;
  const hasSplits = plan.spec.sources[index].splits !== undefined;
  // notices depend on timing, so they cannot be made again
  const hasClock = clockReaders(plan.spec, attempt).length > 0;
  const isReplayable = source.isReplayable && !hasSplits && !hasClock;
  const log = await openLog(context, { isReplayable, writer, from, state });
  if (known === null) await log.begin();
  const { placed } = state.progress;
  const ports = openPorts(context, { placed, outputs, isReplayable }, events);
  const slots = new OutputSlots({ plan, stage: attempt.stage, ports, assigned: state.slots });
  events.own(() => {
    for (const port of ports) port.close();
  });
  const table = tableReader(plan, index);
  const rates = sourcesReadBy(plan.spec, index).map((each) => sourceRates(plan.spec)[each]);
  const isPaced = table === null && !rates.includes(0);
  const pacer = new Pacer(clock, isPaced ? rates.reduce((sum, rate) => sum + rate, 0) : 0);
  const queried = ports.filter(
    ({ toStage }) => queriesOf(plan.spec, stageSpecOf(plan, toStage)).length > 0,
  );
  const { broken } = events;
  const isFollowed = sourcesReadBy(plan.spec, index).some((each) => plan.spec.sources[each].follow);
  const resting = isFollowed
    ? await openRest(context, { source, ports, over: over.signal }, events)
    : null;
  return new SourceSide({
    index,
    source,
    marks: new SourceMarks({ plan, index, source, ports }),
    clock: hasClock ? new SourceClock({ context, source, ports, outages, found: arrived }) : null,
    table,
    log,
    ports,
    slots,
    routes,
    pacer,
    transactions: new TransactionPace(queried),
    resting,
    lag: isFollowed ? new SourceLag(clock, source, ports) : null,
    outputs,
    broken,
  });
}

interface Resting {
  readonly gate: RestGate;
  readonly watch: FreshnessWatch;
}

/** Null unless the source feeds a query. */
async function openRest(
  context: TaskContext,
  { source, ports, over }: { source: Source; ports: readonly ChannelPort[]; over: AbortSignal },
  events: SourceSideEvents,
): Promise<Resting | null> {
  const { plan, attempt, services } = context;
  const { spec } = plan;
  const queryStages = queryStagesOf(spec, attempt.index);
  if (queryStages.length === 0) return null;
  const onTheWay = queryStages.flatMap((stage) => [...upstreamOf(spec.stages, stage), stage]);
  const hasIdleTicks = sourcesReadBy(spec, attempt.index).some(
    (i) => spec.sources[i].splits?.ticks,
  );
  const gate = new RestGate({
    clock: services.clock,
    source,
    ports: new Map([...ports.entries()].filter(([, { toStage }]) => onTheWay.includes(toStage))),
    hasTicks: hasIdleTicks || clockReaders(spec, attempt).length > 0,
    deliver: (output) => deliver(ports, output),
    due: events.progressed,
  });
  events.own(() => gate.close());
  const watch = new FreshnessWatch(context, gate.rest);
  await watch.look();
  watch.run(over, events.progressed).catch(events.broken);
  return { gate, watch };
}

function deliver(ports: readonly ChannelPort[], output: WalOutput): void {
  failpoint('source.before-send');
  ports[output.consumer].deliver(output.firstSeq, output.count, output.block);
}

interface SourceStart {
  readonly known: SourceLogState | null;
  readonly routes: SourceRoutes;
  readonly arrived: () => void;
  readonly warn: (warning: JobWarning) => Promise<void>;
  readonly outages: SourceOutages;
  readonly signal: AbortSignal;
}

function openSourceAt(
  context: TaskContext,
  { known, routes, arrived, warn, outages, signal }: SourceStart,
): Promise<Source> {
  const { plan, attempt, services, log } = context;
  const { fs, kernels, clock } = services;
  const from = known?.progress.position ?? null;
  const until = known?.stopAt?.position ?? null;
  return openSource({
    plan,
    index: attempt.index,
    fs,
    kernels,
    clock,
    log,
    routes: routes.routes,
    routesOf: (other) => routes.of(other),
    from,
    until,
    arrived,
    epoch: attempt.epoch,
    signal,
    waitsFor: (reason) => outages.waitsFor(reason),
    env: services.environmentOf?.(plan.id),
    startScript: scriptStarter(context),
    warn,
  });
}

function beginningOf({ plan, attempt }: TaskContext, { position }: Source): SourceLogState {
  const consumers = consumerTasks(plan, attempt.stage);
  const placed = new Array<number>(consumers.length).fill(0);
  const progress = { position, line: 0, placed };
  return { progress, stopAt: null, reach: 0, slots: [], isOver: false };
}

interface LogParts {
  readonly isReplayable: boolean;
  readonly writer: FileWriter;
  readonly from: number;
  readonly state: SourceLogState;
}

async function openLog(
  { services: { fs, kernels } }: TaskContext,
  { isReplayable, writer, from, state }: LogParts,
): Promise<SourceLog> {
  const { length } = await fs.stat(writer.name);
  return isReplayable
    ? new PositionLog({ fs, writer, length, state })
    : new OutputLog({ fs, writer, kernels, length, from, state });
}

function openPorts(
  { plan, attempt }: TaskContext,
  { placed, outputs, isReplayable }: Numbered & Pick<Source, 'isReplayable'>,
  events: PortEvents,
): ChannelPort[] {
  const done = (bytes: Uint8Array): void => spareBytes.give(bytes);
  return consumerTasks(plan, attempt.stage).map(({ stage: toStage, index: toIndex }, port) => {
    const placedSeq = placed[port];
    const first = outputs.find(({ consumer }) => consumer === port);
    return new ChannelPort({
      toStage,
      toIndex,
      deliveredSeq: first === undefined ? placedSeq : first.firstSeq - 1,
      placedSeq,
      consumerRemembers: plan.spec.exactlyOnce,
      replayable: true,
      // a log that holds them may still be read from memory
      done: isReplayable && rebuildingFrom(plan, toStage) !== 'log' ? done : undefined,
      events,
    });
  });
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
  readonly pacer: Pacer;
  readonly transactions: TransactionPace;
  readonly resting: Resting | null;
  readonly lag: SourceLag | null;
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
  readonly pacer: Pacer;
  readonly transactions: TransactionPace;
  /** Null unless the source is followed and feeds a query. */
  readonly resting: Resting | null;
  /** Null unless the source is followed. */
  readonly lag: SourceLag | null;
  readonly #index: number;
  readonly #routes: SourceRoutes;
  readonly #table: TableReader | null;
  /** Resolves when all that was taken was given to the channels. */
  sent: Promise<void> = Promise.resolve();
  readonly #broken: (error: unknown) => void;
  #outputs: readonly WalOutput[];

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
    this.pacer = pacer;
    this.transactions = parts.transactions;
    this.resting = parts.resting;
    this.lag = parts.lag;
    this.#outputs = outputs;
    this.#broken = broken;
  }

  /** Bytes that were taken and that not every consumer has acknowledged. */
  get queuedBytes(): number {
    return this.ports.reduce((sum, port) => sum + port.keptBytes, this.log.pendingBytes);
  }

  /** Sends again what the log holds and consumers may lack. */
  redeliver(): void {
    this.#deliver(this.#outputs);
    this.#outputs = [];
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
    });
  }

  /** Numbers the records, and sends them when the log allows it. */
  send(step: SourceRecords): void {
    const { line } = this.log.current;
    if (this.#table !== null) return this.#send(withVersion(step, this.#table, line), step);
    this.#send(this.marks.blocksOf(step, line), step);
    this.transactions.sent(step);
  }

  /** Call it after each `take`, once its records and markers have been sent. @param since their wall time */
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
    this.#sendMarkers((line) => this.marks.whileWaiting(line));
  }

  sendClock(notice: ClockNotice | null | undefined): void {
    if (notice) this.#sendMarkers((line) => this.clock?.markers(notice, line) ?? []);
  }

  /** It keeps the logged position, because a pending `take` may have moved that of the source. */
  sendFailure(): void {
    const { clock, log } = this;
    const notice = clock?.takeFailure();
    if (clock && notice)
      this.#sendMarkers((line) => clock.markers(notice, line), log.current.position);
  }

  /** Sends none if the end may have been sent. */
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
      ...(hasMarkers && { markers: this.#markersAfter(blocks) }),
      ...this.#tablesAfter(step.tables ?? []),
    };
    const logged = log.record({ outputs, progress, bytes });
    if (logged === null) return this.#deliver(outputs);
    this.sent = Promise.all([this.sent, logged]).then(() => {
      source.committed?.(progress.position);
      this.#deliver(outputs);
    });
    this.sent.catch(this.#broken);
  }

  #markersAfter(blocks: readonly RoutedBlock[]): readonly number[] {
    const markers = [...(this.log.current.markers ?? this.ports.map(() => 0))];
    for (const { consumer, bytes } of blocks) if (isMarker(bytes)) markers[consumer] += 1;
    return markers;
  }

  #tablesAfter(shares: readonly TableRecords[]): Pick<SourceProgress, 'tables'> {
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
