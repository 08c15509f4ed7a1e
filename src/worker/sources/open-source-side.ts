/**
 * Opens everything that an attempt of a source task needs, and returns it as a `SourceSide`:
 *
 * 1. Open the task's log, which locks out older attempts, and read how far they got.
 * 2. Open the source at that position.
 * 3. Choose what to log from now on. A source is *replayable* if reading it again gives the same
 *    records, so that positions are enough. For any other source, the records are logged too.
 * 4. Create a *port*, the sending end of a channel, for each consumer task.
 */
import { acknowledgingSources, openSource, type Source } from '../../connectors/index.ts';
import { failpoint, spareBytes, warning } from '../../core/index.ts';
import type { FileWriter } from '../../hydfs/index.ts';
import {
  bundledStageOf,
  consumerTasks,
  isScanned,
  type JobWarning,
  queriesOf,
  queryStagesOf,
  sendsLocalRanges,
  sendsRanges,
  sourcesReadBy,
  stageSpecOf,
  upstreamOf,
  walFileName,
} from '../../job/index.ts';
import type { WalOutput } from '../../kernels/index.ts';
import { ChannelPort, type PortEvents } from '../channels/output-port.ts';
import { OutputSlots } from '../channels/output-slots.ts';
import { hasRoomForRanges, scannedRangeBytes } from '../channels/window-scale.ts';
import { decodeLogMeta } from '../commits/log-meta.ts';
import { readAcknowledgement, storeAcknowledgement } from '../delivered/acknowledgement.ts';
import { DeliveredWatch } from '../delivered/delivered-watch.ts';
import { tracksDelivery } from '../delivered/stage-notes.ts';
import { claimReaders } from '../state/reader-claim.ts';
import { rebuildingFrom } from '../state/rebuilding-from.ts';
import { pythonStarters } from '../tasks/start-script.ts';
import { storeWarnings } from '../tasks/store-warnings.ts';
import type { TaskContext } from '../tasks/task-context.ts';
import { Bundles } from './bundles.ts';
import { FreshnessWatch } from './freshness-watch.ts';
import { OutputLog } from './output-log.ts';
import { Pacer, sourceRates } from './pacer.ts';
import { PositionLog } from './position-log.ts';
import { ReaderPool } from './reader-pool.ts';
import { RestGate } from './rest-gate.ts';
import { SourceChain } from './source-chain.ts';
import { clockReaders, SourceClock, SourceOutages } from './source-clock.ts';
import { SourceLag } from './source-lag.ts';
import type { SourceLog } from './source-log.ts';
import { SourceMarks } from './source-marks.ts';
import { SourceRoutes } from './source-routes.ts';
import { deliver, type Resting, SourceSide } from './source-side.ts';
import { readSourceLog, type SourceLogState } from './source-state.ts';
import { tableReader } from './table-notices.ts';
import { TransactionPace } from './transaction-pace.ts';

/** The rate that stands for no limit. */
const UNLIMITED = 0;

export interface SourceSideEvents extends PortEvents {
  /** `release` runs when the attempt is over. */
  own(release: () => void | Promise<void>): void;
  /** A warning of the source has been stored. */
  warned(): void;
  /** The source may have new records. */
  arrived(): void;
}

/** The task's log, as earlier attempts have left it. */
interface RecoveredLog {
  readonly writer: FileWriter;
  /** The offset in the log at which recovery starts reading. */
  readonly from: number;
  /** Null if nothing has been logged yet. */
  readonly state: SourceLogState | null;
  /** The logged records that a consumer may lack. They are sent again. */
  readonly outputs: readonly WalOutput[];
}

interface OpenedSource {
  readonly source: Source;
  /** How its records are partitioned among the consumers. */
  readonly routes: SourceRoutes;
  /** Tracks whether its server can be reached. */
  readonly outages: SourceOutages;
  /** Aborts when the attempt ends. */
  readonly signal: AbortSignal;
}

/** Where this attempt starts, and whether a later one could read the same records again. */
interface Start {
  readonly state: SourceLogState;
  readonly isReplayable: boolean;
}

/** @throws FENCED, SOURCE_MISSING, SOURCE_UNREADABLE, SOURCE_CHANGED */
export async function openSourceSide(
  context: TaskContext,
  events: SourceSideEvents,
): Promise<SourceSide> {
  const { plan, attempt, services } = context;
  const { spec } = plan;
  const { index } = attempt;
  const recovered = await recoverLog(context);
  const largeRangeBytes = isScanned(spec, index) ? scannedRangeBytes() : undefined;
  const readers = sendsRanges(spec, index)
    ? new ReaderPool(services.clock, index, services.rangeBytesMin, largeRangeBytes)
    : undefined;
  const opened = await openSourceAt(context, { logged: recovered.state, readers }, events);
  const { source, routes, outages } = opened;

  // These two kinds of source also send notices that depend on timing, which no second read reproduces.
  const hasEventTime = spec.sources[index].splits !== undefined;
  const sendsClock = clockReaders(spec, attempt).length > 0;
  // Which reader gets a bundle depends on timing too.
  const hasBundles = bundledStageOf(plan, index) !== null;
  const start: Start = {
    state: recovered.state ?? initialState(context, source),
    isReplayable: source.isReplayable && !hasEventTime && !sendsClock && !hasBundles,
  };
  const log = await continueLog(context, recovered, start);
  if (recovered.state === null) await log.begin();

  const ports = openPorts(context, recovered, start, events);
  const slots = new OutputSlots({ plan, stage: attempt.stage, ports, assigned: start.state.slots });
  events.own(() => {
    for (const port of ports) port.close();
  });

  const chain = new SourceChain(context);
  const bundles = openBundles(context, { ...opened, chain, ports, slots }, start, events);
  if (bundles !== null) readers?.use(bundles, ports);

  const lookupTable = tableReader(plan, index);
  const pacer = new Pacer(services.clock, lookupTable === null ? rateLimitOf(context) : UNLIMITED);
  const queryPorts = ports.filter(
    ({ toStage }) => queriesOf(spec, stageSpecOf(plan, toStage)).length > 0,
  );
  const isFollowed = sourcesReadBy(spec, index).some((number) => spec.sources[number].follow);
  const resting = isFollowed ? await startBatching(context, opened, ports, events) : null;
  return new SourceSide({
    index,
    source,
    marks: new SourceMarks({ plan, index, source, ports }),
    clock: sendsClock
      ? new SourceClock({ context, source, ports, outages, found: events.arrived })
      : null,
    table: lookupTable,
    log,
    ports,
    slots,
    routes,
    bundles,
    chain,
    pacer,
    transactions: new TransactionPace(queryPorts),
    resting,
    lag: isFollowed ? new SourceLag(services.clock, source, ports) : null,
    delivered: await watchDelivery(context, { ...opened, ports }, start),
    outputs: recovered.outputs,
    broken: events.broken,
  });
}

/** Null unless a bundled stage reads the source. */
function openBundles(
  context: TaskContext,
  {
    source,
    signal,
    chain,
    ports,
    slots,
  }: OpenedSource & Pick<SourceSide, 'ports' | 'slots'> & { readonly chain: SourceChain },
  { state }: Start,
  events: SourceSideEvents,
): Bundles | null {
  const hasEarlier = chain.earlier.length > 0;
  const bundles = Bundles.of({
    plan: context.plan,
    source: context.attempt.index,
    ports,
    count: state.progress.bundles,
    hasEarlier,
    assigned: slots.assigned,
    now: () => context.services.clock.now(),
    isMidRound: () => source.splits?.isMidRound === true,
    claim: (stage, granted) =>
      void claimStage(context, stage, granted, events).catch(events.broken),
  });
  const follow = async (): Promise<void> => {
    const totals = await chain.earlierTotals(signal);
    if (totals === null) return;
    bundles?.follow(totals);
    events.progressed();
  };
  if (hasEarlier) follow().catch(events.broken);
  return bundles;
}

/** Claims a stage that has had one reader for several, or warns that it keeps one. */
async function claimStage(
  { plan, services: { fs } }: TaskContext,
  stage: number,
  granted: () => void,
  events: SourceSideEvents,
): Promise<void> {
  if (await claimReaders(fs, { job: plan.id, stage }, 'several-readers')) {
    granted();
    return events.progressed();
  }
  const { name } = stageSpecOf(plan, stage);
  const message = warning('ONE_READER', { name });
  await storeWarnings(fs, plan.id, [{ topic: `one reader ${name}`, message }]);
  events.warned();
}

async function recoverLog({ attempt, services: { fs } }: TaskContext): Promise<RecoveredLog> {
  const name = walFileName(attempt);
  const writer = await fs.openWriter(name, 'task', attempt.epoch, { create: true });
  failpoint('source.recovering');
  const from = decodeLogMeta(writer.position.meta);
  const { state, outputs } = await readSourceLog(fs, name, from);
  return { writer, from, state, outputs };
}

/** Opens the source at the logged position, or at its start if `logged` is null. */
async function openSourceAt(
  context: TaskContext,
  { logged, readers }: { logged: SourceLogState | null; readers: ReaderPool | undefined },
  events: SourceSideEvents,
): Promise<OpenedSource> {
  const { plan, attempt, services, log } = context;
  const { fs, kernels, clock } = services;
  const { arrived, warned } = events;
  const routes = new SourceRoutes(plan, attempt.index, logged?.slots ?? []);
  const attemptEnd = new AbortController();
  const { signal } = attemptEnd;
  events.own(() => attemptEnd.abort());
  const warn = (found: JobWarning) => storeWarnings(fs, plan.id, [found]).then(warned);
  const outages = new SourceOutages(context, { warn, failed: arrived });
  const source = await openSource({
    plan,
    index: attempt.index,
    fs,
    kernels,
    clock,
    log,
    routes: routes.routes,
    routesOf: (other) => routes.of(other),
    from: logged?.progress.position ?? null,
    until: logged?.stopAt?.position ?? null,
    arrived,
    epoch: attempt.epoch,
    signal,
    waitsFor: (reason) => outages.waitsFor(reason),
    env: services.environmentOf?.(plan.id),
    ...pythonStarters(context),
    warn,
    readers,
    sendsLocalRanges: sendsLocalRanges(plan.spec, attempt.index) && hasRoomForRanges(),
  });
  events.own(() => source.close());
  return { source, routes, outages, signal };
}

function initialState({ plan, attempt }: TaskContext, { position }: Source): SourceLogState {
  const consumers = consumerTasks(plan, attempt.stage);
  const placed = new Array<number>(consumers.length).fill(0);
  const progress = { position, line: 0, placed };
  return { progress, stopAt: null, reach: 0, slots: [], isOver: false };
}

async function continueLog(
  { services: { fs, kernels } }: TaskContext,
  { writer, from }: RecoveredLog,
  { state, isReplayable }: Start,
): Promise<SourceLog> {
  const { length } = await fs.stat(writer.name);
  return isReplayable
    ? new PositionLog({ fs, writer, length, state })
    : new OutputLog({ fs, writer, kernels, length, from, state });
}

function openPorts(
  { plan, attempt }: TaskContext,
  { outputs }: RecoveredLog,
  { state, isReplayable }: Start,
  events: PortEvents,
): ChannelPort[] {
  const recycle = (bytes: Uint8Array): void => spareBytes.give(bytes);
  return consumerTasks(plan, attempt.stage).map(({ stage: toStage, index: toIndex }, port) => {
    // The last sequence number assigned on this port. An edit may have added it since.
    const placedSeq = state.progress.placed.at(port) ?? 0;
    const firstResent = outputs.find(({ consumer }) => consumer === port);
    // A block's buffer can be reused only if no log holds it, since logs may be read from memory.
    const canRecycle = isReplayable && rebuildingFrom(plan, toStage) !== 'log';
    return new ChannelPort({
      toStage,
      toIndex,
      deliveredSeq: firstResent === undefined ? placedSeq : firstResent.firstSeq - 1,
      placedSeq,
      consumerRemembers: plan.spec.exactlyOnce,
      replayable: true,
      done: canRecycle ? recycle : undefined,
      events,
    });
  });
}

/** For a source that acknowledges. Returns null unless it learns its delivered position while the job runs. */
async function watchDelivery(
  context: TaskContext,
  watched: OpenedSource & { readonly ports: readonly ChannelPort[] },
  { state: { progress } }: Start,
): Promise<DeliveredWatch | null> {
  const { plan, attempt, services } = context;
  if (!acknowledgingSources(plan).includes(attempt.index)) return null;
  if ((await readAcknowledgement(services.fs, plan.id)) === null)
    await storeAcknowledgement(services.fs, plan.id, { kind: 'due' });
  if (!tracksDelivery(plan)) return null;
  const watch = new DeliveredWatch(context, watched);
  // A new version starts far behind the job that it replaces, which has delivered those records.
  if (plan.spec.replaces === undefined || progress.line > 0) watch.committed(progress);
  return watch;
}

/** The combined rate limit of the sources that the task reads, such as several tables of one database. */
function rateLimitOf({ plan: { spec }, attempt }: TaskContext): number {
  const rates = sourcesReadBy(spec, attempt.index).map((source) => sourceRates(spec)[source]);
  return rates.includes(UNLIMITED) ? UNLIMITED : rates.reduce((sum, rate) => sum + rate, 0);
}

/**
 * Delays a trickle of records, as far as the job's freshness allows, so that its queries get fewer and
 * larger batches (`rest.ts`). Returns null if the source feeds no query.
 */
async function startBatching(
  context: TaskContext,
  { source, signal }: OpenedSource,
  ports: readonly ChannelPort[],
  events: SourceSideEvents,
): Promise<Resting | null> {
  const { plan, attempt, services } = context;
  const { spec } = plan;
  const queryStages = queryStagesOf(spec, attempt.index);
  if (queryStages.length === 0) return null;
  const stagesToQueries = queryStages.flatMap((stage) => [
    ...upstreamOf(spec.stages, stage),
    stage,
  ]);
  const delayedPorts = [...ports.entries()].filter(([, port]) =>
    stagesToQueries.includes(port.toStage),
  );
  const hasIdleTicks = sourcesReadBy(spec, attempt.index).some(
    (number) => spec.sources[number].splits?.ticks,
  );
  const gate = new RestGate({
    clock: services.clock,
    source,
    ports: new Map(delayedPorts),
    hasTicks: hasIdleTicks || clockReaders(spec, attempt).length > 0,
    deliver: (output) => deliver(ports, output),
    due: events.progressed,
  });
  events.own(() => gate.close());
  const watch = new FreshnessWatch(context, gate.rest);
  await watch.look();
  watch.run(signal, events.progressed).catch(events.broken);
  return { gate, watch };
}
