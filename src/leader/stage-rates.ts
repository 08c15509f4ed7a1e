/** The rates of tasks and stages, from the gauges of the tasks. */
import type { Counts } from '../control/index.ts';
import type { JobSpec } from '../job/index.ts';
import type { Gauge } from './gauge.ts';
import type { AttemptRecord } from './state.ts';
import type { StageView, TaskView } from './view-types.ts';

/** Over a shorter time, one burst would pass for the rate of the input. */
const ARRIVAL_MS_MIN = 15_000;

type Rates = Pick<StageView, 'speed' | 'wanted' | 'trend'>;

type TaskRates = Pick<TaskView, 'rate' | 'meanRate'>;

/** The rate to show for a task or stage. That of the last second is 0 between two batches. */
export function shownRate({ rate, meanRate = rate }: TaskRates): number {
  return meanRate;
}

/** The trend of an attempt that no longer runs is out of date. */
export function viewTaskRates(attempt: AttemptRecord | undefined): TaskRates {
  const rate = attempt?.gauge.rate ?? 0;
  const trend = attempt?.phase === 'running' ? attempt.gauge.trend : null;
  return { rate, meanRate: trend?.recent.records ?? rate };
}

/** There is no speed until the second measurement, because the first includes the operators' start. */
export function viewRates(gauges: readonly Gauge[]): Rates {
  const trends = gauges.flatMap(({ trend }) => trend ?? []);
  if (trends.length === 0) return {};
  return {
    speed: sum(gauges, 'taking'),
    trend: {
      speed: sum(trends, 'records'),
      busyTasks: sum(trends, 'workingMs') / 1000,
      stalledMs: Math.max(...trends.map(({ stalledMs }) => stalledMs)),
    },
  };
}

/** Adds the records per second that the job has to handle: its rate limit, or less if fewer arrive. */
export function viewSourceRates(spec: JobSpec, gauges: readonly Gauge[], counts: Counts): Rates {
  const rates = viewRates(gauges);
  const { trend } = rates;
  const pace = paceOf(spec);
  if (!spec.sources.some(({ follow }) => follow)) {
    if (!Number.isFinite(pace)) return rates;
    return { ...rates, wanted: pace, ...(trend && { trend: { ...trend, wanted: pace } }) };
  }
  const { bytes = 0, in: records = 0 } = counts;
  const inRecords = (bytesPerSecond: number): number =>
    bytes === 0 ? 0 : (bytesPerSecond * records) / bytes;
  const wantedAt = (bytesPerSecond: number): number => Math.min(pace, inRecords(bytesPerSecond));
  const current = { ...rates, wanted: wantedAt(sum(gauges, 'arriving')) };
  const trends = gauges.flatMap((gauge) => gauge.trend ?? []);
  if (trend === undefined || trends.every(({ spanMs }) => spanMs < ARRIVAL_MS_MIN)) return current;
  const wanted = wantedAt(sum(trends, 'arrivedBytes'));
  const recents = trends.map(({ recent }) => recent);
  const arriving = inRecords(sum(recents, 'arrivedBytes'));
  return { ...current, trend: { ...trend, wanted, arriving } };
}

/** Infinite without a rate limit, which a spec writes as 0. */
function paceOf({ sources, rate: jobRate }: JobSpec): number {
  const sourcesRate = sources.some((source) => source.rate === 0) ? 0 : sum(sources, 'rate');
  return Math.min(...[jobRate, sourcesRate].filter((limit) => limit !== 0));
}

function sum<K extends string>(all: readonly Readonly<Record<K, number>>[], name: K): number {
  return all.reduce((total, each) => total + each[name], 0);
}
