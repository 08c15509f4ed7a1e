/**
 * The state and the lag of each table that a running job mirrors.
 *
 * A change passes the task that reads the database, the Python stage, the stage that writes the sink's log, and the
 * task that delivers that log, which for a commit group is the lead's. A table is only as healthy as all of them.
 */
import { taskKey } from '../control/index.ts';
import { humanCount } from '../core/index.ts';
import {
  type JobPlan,
  pausedTables,
  readerOfSource,
  sinkNumber,
  type TableMirror,
  tableMirrorsOf,
  withoutOptions,
} from '../job/index.ts';
import type { TableCopy } from '../wire/index.ts';
import { ageInStage } from './record-ages.ts';
import type { AttemptRecord, JobRun } from './state.ts';

export interface TableView {
  readonly name: string;
  readonly source: string;
  readonly sink: string;
  /** The number of the stage that writes it; absent while it is paused. */
  readonly stage?: number;
  /** `waiting`: for a server or a task, after which it continues by itself. */
  readonly state: 'copying' | 'following' | 'waiting' | 'paused';
  /** Why it is waiting or paused. */
  readonly reason?: string;
  /** The age of the oldest change that its sink has not committed; 0 if there is none. Absent if that is not known. */
  readonly lagMs?: number;
  /** While its source reads a copy of it, or of other tables with it. */
  readonly copy?: Omit<TableCopy, 'source'>;
}

export interface MirroredTables {
  /** Absent for a job without mirrors. */
  readonly tables?: readonly TableView[];
}

/** A mirror with the keys of the tasks on its way. */
interface Route extends TableMirror {
  readonly reader: string;
  readonly writer: string;
  readonly others: readonly string[];
}

/** Jobs are viewed several times a second, and tracing a hundred tables takes a while. */
const routesOfPlan = new WeakMap<JobPlan, readonly Route[]>();

/** A job that is not running has only its paused tables. */
export function viewMirroredTables(run: JobRun, isActive: boolean): MirroredTables {
  const routes = isActive ? routesOf(run.plan) : [];
  const written = routes.filter(({ writer }) => run.attempts.get(writer)?.gauge.counts.out);
  const readersWithRows = new Set(written.map(({ reader }) => reader));
  const running = routes.flatMap(
    (route) => viewTable(run, route, readersWithRows.has(route.reader)) ?? [],
  );
  const paused = pausedTables(run.plan.spec).map(({ name, source, sink, reason }): TableView => {
    const urls = { source: withoutOptions(source), sink: withoutOptions(sink) };
    return { name, ...urls, state: 'paused', reason };
  });
  const tables = [...running, ...paused];
  return tables.length === 0 ? {} : { tables };
}

function routesOf(plan: JobPlan): readonly Route[] {
  const routes = routesOfPlan.get(plan) ?? tracedRoutes(plan);
  routesOfPlan.set(plan, routes);
  return routes;
}

function tracedRoutes(plan: JobPlan): Route[] {
  return tableMirrorsOf(plan).map((mirror) => {
    const { output, source, stage } = mirror;
    const { committedBy } = output.sink;
    const lead = committedBy === undefined ? undefined : plan.spec.sinks?.[committedBy];
    const leadStage = plan.spec.stages.findIndex(({ name }) => name === lead?.stage) + 1;
    const isLed = leadStage > 0 && committedBy !== sinkNumber(output);
    return {
      ...mirror,
      reader: taskKey(0, readerOfSource(plan.spec, source)),
      writer: taskKey(output.stage, 0),
      others: [stage, ...(isLed ? [leadStage] : [])].map((number) => taskKey(number, 0)),
    };
  });
}

/**
 * Null for a table that is read once and has been written.
 * @param haveRowsArrived some rows of its reader have reached the log of a sink, so the first copy is past the steps
 */
function viewTable(
  { plan, attempts }: JobRun,
  route: Route,
  haveRowsArrived: boolean,
): TableView | null {
  const { file, follow } = plan.spec.sources[route.source];
  const { sink, stage } = route.output;
  const names = { name: route.name, source: file, sink: sink.file, stage };
  const [reader, writer] = [attempts.get(route.reader), attempts.get(route.writer)];
  const stages = [writer, ...route.others.map((key) => attempts.get(key))];
  const copy = copyOf(reader, route.source);
  if (!follow && writer?.phase === 'finished') return null;

  const outage = [reader, ...stages].find((task) => task?.gauge.outage)?.gauge.outage;
  const isStarting = follow && [reader, ...stages].some((task) => !task?.gauge.lag);
  const lagMs = follow ? lagOf(reader, stages) : 0;
  if (outage || isStarting) {
    const reason = outage ?? 'its tasks are starting or stopping';
    return { ...names, state: 'waiting', reason, ...(lagMs > 0 && { lagMs }), ...copy };
  }
  const { out = 0, delivered = 0 } = writer?.gauge.counts ?? {};
  const isReading = copy.copy !== undefined || reader?.gauge.lag?.isCatchingUp;
  const isInSteps = lagMs > 0 && !haveRowsArrived;
  const mayHaveRows = out > 0 || isReading || isInSteps;
  const awaitsFirstCommit = delivered === 0 && mayHaveRows;
  const isCopying = !follow || awaitsFirstCommit || (copy.copy !== undefined && !copy.copy.isDone);
  return isCopying
    ? { ...names, state: 'copying', ...(lagMs > 0 && { lagMs }), ...copy }
    : { ...names, state: 'following', lagMs, ...copy };
}

function copyOf(reader: AttemptRecord | undefined, source: number): Pick<TableView, 'copy'> {
  const found = reader?.gauge.copies?.find((each) => each.source === source);
  if (found === undefined) return {};
  const { source: _, ...copy } = found;
  return { copy };
}

function lagOf(
  reader: AttemptRecord | undefined,
  stages: readonly (AttemptRecord | undefined)[],
): number {
  const sources = reader === undefined ? [] : [reader.gauge];
  const ages = stages.map((task) => {
    if (task === undefined) return 0;
    const { waitingMs = 0, uncommittedMs = 0 } = task.gauge.lag ?? {};
    return ageInStage(task.gauge, Math.max(waitingMs, uncommittedMs), sources);
  });
  return Math.max(reader?.gauge.lag?.waitingMs ?? 0, ...ages);
}

/** Such as `copying: 3 of 10 tables read, 1,200 of about 4,000 rows`; null if no table is being copied. */
export function describeCopy({ tables = [] }: MirroredTables): string | null {
  const active = tables.filter(({ state }) => state !== 'paused');
  const unread = active.filter(({ copy }) => copy !== undefined && !copy.isDone).length;
  if (unread === 0) {
    const written = active.filter(({ state }) => state === 'copying').length;
    const noun = written === 1 ? 'table' : 'tables';
    return written === 0 ? null : `copying: writing ${humanCount(written)} ${noun}`;
  }
  // Several sinks may mirror one table.
  const bySource = [...new Map(active.map(({ source, copy }) => [source, copy])).values()];
  const copies = bySource.filter((copy) => copy !== undefined);
  const read = bySource.filter((copy) => copy === undefined || copy.isDone).length;
  const rows = copies.reduce((sum, copy) => sum + copy.rows, 0);
  const estimate = copies.reduce((sum, copy) => sum + expectedRows(copy), 0);
  const counted = `${humanCount(read)} of ${humanCount(bySource.length)} tables read`;
  return `copying: ${counted}, ${describeCopiedRows({ rows, estimate })}`;
}

function expectedRows({ rows, estimate = 0, isDone }: Omit<TableCopy, 'source'>): number {
  return isDone ? rows : Math.max(rows, estimate);
}

/** Such as `1,200 of about 4,000 rows`. */
export function describeCopiedRows(copy: Omit<TableCopy, 'source'>): string {
  const expected = expectedRows(copy);
  const total = expected > copy.rows ? ` of about ${humanCount(expected)}` : '';
  return `${humanCount(copy.rows)}${total} ${expected === 1 ? 'row' : 'rows'}`;
}
