/**
 * Computes the web UI's charts of a job's last hour.
 *
 * `JobHistory` periodically appends a line with the job's totals and gauges to a file for each
 * hour. Gauges are plotted as they are, and totals as rates. Restarts, updates and rescales come
 * from the job's event log, and become marks on the time axis.
 */

import type { Service } from '../api/index.ts';
import { HISTORY_STEP_MS, type RecentLine, recentLine, recentName } from '../job-manager/index.ts';
import { isResting, type JobEvent } from '../leader/index.ts';
import { marksOf } from './chart-marks.ts';
import { eventsOf, linesOf } from './json-lines.ts';
import type { Chart, JobCharts } from './view.ts';

const HOUR_MS = 3_600_000;
/** Lines that are further apart have a gap between them: the job was suspended, or had no leader. */
const GAP_MS = 2.5 * HISTORY_STEP_MS;
/** Tasks report four times a second, so a rate over a shorter time would be noise. */
const RATE_MS_MIN = 3000;
const MARKS_MAX = 100;

export async function readCharts(service: Service, name: string, now: number): Promise<JobCharts> {
  const view = await service.job(name);
  const from = now - HOUR_MS;
  const [events, ...hours] = await Promise.all([
    eventsOf(service, view.job),
    ...[from, now].map((at) => linesOf<RecentLine>(service, recentName(view.job, at))),
  ]);
  const lines = hours.flat();
  // A job that has just started need not wait for its second line.
  const isYoung = lines.length < 2 && now - (lines.at(0)?.at ?? from) >= RATE_MS_MIN;
  if (isYoung && !isResting(view.state)) lines.push(recentLine(view, now));
  return chartsOf(lines, events, from);
}

export function chartsOf(
  lines: readonly RecentLine[],
  events: readonly JobEvent[],
  from: number,
): JobCharts {
  const points = pointsOf(lines);
  const restarts = events.filter(({ kind }) => kind === 'task-restarted').map(({ at }) => at);
  const shown = <T>(values: readonly T[]): T[] => values.filter((_, i) => points[i].at >= from);
  const rate = (name: 'in' | 'out'): Values => shown(ratesOf(points, name, restarts));
  const gauge = (name: keyof RecentLine): Values =>
    shown(points.map((point) => point[name] ?? null));
  const charts = [
    chart('Throughput', 'rate', { in: rate('in'), out: rate('out') }),
    chart('Lag', 'count', { unprocessed: gauge('backlog'), 'in Kafka': gauge('unreadRecords') }),
    chart('Result lag', 'ms', { behind: gauge('lagMs') }),
    chart('Watermark lag', 'ms', { behind: gauge('watermarkLagMs') }),
    chart('State size', 'count', { entries: gauge('stateKeys') }),
    chart('Stored state', 'bytes', { 'snapshot and log': gauge('stateBytes') }),
  ];
  return {
    times: shown(points.map(({ at }) => at)),
    charts: charts.filter(({ series }) => series.length > 0),
    marks: marksOf(events)
      .filter(({ at }) => at >= from)
      .slice(-MARKS_MAX),
  };
}

type Point = Partial<RecentLine> & Pick<RecentLine, 'at'>;
type Values = (number | null)[];

/** The lines in order of time. A point without values marks each gap. */
function pointsOf(lines: readonly RecentLine[]): Point[] {
  // A new leader's clock may be behind that of the old one.
  const sorted = lines.toSorted((a, b) => a.at - b.at);
  const points: Point[] = [];
  for (const line of sorted) {
    const previous = points.at(-1);
    if (previous !== undefined && line.at - previous.at > GAP_MS) {
      points.push({ at: previous.at + HISTORY_STEP_MS });
    }
    points.push(line);
  }
  return points;
}

function chart(title: string, unit: Chart['unit'], all: Record<string, Values>): Chart {
  const known = Object.entries(all).filter(([, values]) => values.some((value) => value !== null));
  return { title, unit, series: known.map(([label, values]) => ({ label, values })) };
}

/**
 * A recovering task reports less than it had reached, and then jumps to its recovered count. So
 * only growth beyond the highest total counts, and an interval in which a task came back has no
 * rate.
 */
function ratesOf(
  points: readonly Point[],
  name: 'in' | 'out',
  restarts: readonly number[],
): Values {
  let highest = 0;
  return points.map(({ at, [name]: total }, i) => {
    const before = points[i - 1];
    const growth = Math.max(0, (total ?? 0) - highest);
    highest += growth;
    if (total === undefined || before?.[name] === undefined || before.at === at) return null;
    if (restarts.some((restart) => before.at < restart && restart <= at)) return null;
    return (growth * 1000) / (at - before.at);
  });
}
