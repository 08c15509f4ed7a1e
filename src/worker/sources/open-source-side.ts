/**
 * Starts or recovers an attempt of a source task. It reads the task's log, opens the source at the
 * logged position, and creates a port (the sending end of a channel) for each consumer.
 *
 * A source is replayable if reading it again gives the same records and markers. Its log then holds
 * only positions. For any other source, the log holds the records too.
 */
import { openSource, type Source } from '../../connectors/index.ts';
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
import type { WalOutput } from '../../kernels/index.ts';
import { ChannelPort, type PortEvents } from '../channels/output-port.ts';
import { OutputSlots } from '../channels/output-slots.ts';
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
import { deliver, type Resting, SourceSide } from './source-side.ts';
import { readSourceLog, type SourceLogState } from './source-state.ts';
import { tableReader } from './table-notices.ts';
import { TransactionPace } from './transaction-pace.ts';

export interface SourceSideEvents extends PortEvents {
  /** `release` runs when the attempt is over. */
  own(release: () => void | Promise<void>): void;
  /** A warning of the source has been stored. */
  warned(): void;
  /** The source may have more. */
  arrived(): void;
}

/** What earlier attempts have sent, according to the log. */
interface SentBefore {
  /** For each consumer, the last sequence number that was assigned. */
  readonly placed: readonly number[];
  /** The logged records that a consumer may lack. */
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
  const { state: recovered, outputs } = await readSourceLog(fs, name, from);
  const routes = new SourceRoutes(plan, attempt.index, recovered?.slots ?? []);
  const over = new AbortController();
  events.own(() => over.abort());
  const { arrived, warned } = events;
  const warn = (warning: JobWarning) => storeWarnings(fs, plan.id, [warning]).then(warned);
  const outages = new SourceOutages(context, { warn, failed: arrived });
  const start = { recovered, routes, arrived, warn, outages, signal: over.signal };
  const source = await openSourceAt(context, start);
  events.own(() => source.close());
  const state = recovered ?? initialState(context, source);
  const { index } = attempt;
  const hasSplits = plan.spec.sources[index].splits !== undefined;
  const hasClock = clockReaders(plan.spec, attempt).length > 0;
  // Notices about splits and the time depend on timing, so a second read cannot reproduce them.
  const isReplayable = source.isReplayable && !hasSplits && !hasClock;
  const log = await openLog(context, { isReplayable, writer, from, state });
  if (recovered === null) await log.begin();
  const { placed } = state.progress;
  const ports = openPorts(context, { placed, outputs, isReplayable }, events);
  const slots = new OutputSlots({ plan, stage: attempt.stage, ports, assigned: state.slots });
  events.own(() => {
    for (const port of ports) port.close();
  });
  const table = tableReader(plan, index);
  const pacer = new Pacer(clock, table === null ? rateLimitOf(context) : 0);
  const queryPorts = ports.filter(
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
    transactions: new TransactionPace(queryPorts),
    resting,
    lag: isFollowed ? new SourceLag(clock, source, ports) : null,
    outputs,
    broken,
  });
}

/** The combined rate limit of the sources that the task reads; 0 if any of them is unlimited. */
function rateLimitOf({ plan: { spec }, attempt }: TaskContext): number {
  const rates = sourcesReadBy(spec, attempt.index).map((source) => sourceRates(spec)[source]);
  return rates.includes(0) ? 0 : rates.reduce((sum, rate) => sum + rate, 0);
}

/** Sets up the batching of slow input for queries (`rest.ts`). Null if the source feeds no query. */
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

interface SourceStart {
  /** Null if no earlier attempt has logged anything. */
  readonly recovered: SourceLogState | null;
  readonly routes: SourceRoutes;
  readonly arrived: () => void;
  readonly warn: (warning: JobWarning) => Promise<void>;
  readonly outages: SourceOutages;
  readonly signal: AbortSignal;
}

function openSourceAt(
  context: TaskContext,
  { recovered, routes, arrived, warn, outages, signal }: SourceStart,
): Promise<Source> {
  const { plan, attempt, services, log } = context;
  const { fs, kernels, clock } = services;
  const from = recovered?.progress.position ?? null;
  const until = recovered?.stopAt?.position ?? null;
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

function initialState({ plan, attempt }: TaskContext, { position }: Source): SourceLogState {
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
  { placed, outputs, isReplayable }: SentBefore & Pick<Source, 'isReplayable'>,
  events: PortEvents,
): ChannelPort[] {
  const recycle = (bytes: Uint8Array): void => spareBytes.give(bytes);
  return consumerTasks(plan, attempt.stage).map(({ stage: toStage, index: toIndex }, port) => {
    const placedSeq = placed[port];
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
