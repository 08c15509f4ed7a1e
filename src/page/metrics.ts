/**
 * A node's metrics in the Prometheus text format. No label names a task, process or record, to
 * limit cardinality.
 */

import type { MemberRow, NodeFigures, PointHealth, PointsRow, Service } from '../api/index.ts';
import { fault, isFault, releaseVersion, systemClock, withTimeout } from '../core/index.ts';
import type { JobView } from '../leader/index.ts';
import { JobLosses } from './job-losses.ts';
import { jobMetrics } from './job-metrics.ts';
import {
  counter,
  gauge,
  type Labels,
  type Metric,
  type Sample,
  textOf,
  unlabelled,
} from './metric-format.ts';
import type { Answering } from './places.ts';

const statuses = ['alive', 'suspect', 'dead', 'left'] as const satisfies MemberRow['status'][];
const healths = ['complete', 'moving', 'short', 'lost'] as const satisfies PointHealth[];
const states = {
  working: 'working',
  heldBack: 'held_back',
  waiting: 'waiting',
  syncing: 'syncing',
} as const;

/** Well below the default scrape timeout of 10 s. */
const JOBS_LIMIT_MS = 3000;

/** The media type of `metricsText`. */
export const METRICS_TYPE = 'text/plain; version=0.0.4; charset=utf-8';

export async function metricsText(
  node: Answering,
  losses = new JobLosses(systemClock),
): Promise<string> {
  const { service, cluster, name } = node;
  const figures = await service.figures();
  const metrics = [
    ...workMetrics(figures),
    ...watermarkMetrics(figures, systemClock.wall()),
    ...sizeMetrics(figures),
    ...poolMetrics(figures),
    ...processMetrics(figures),
  ];
  const addJobs = async (jobs: readonly JobView[]): Promise<void> => {
    metrics.push(...(await jobMetrics(jobs, { ...node, losses }, systemClock.wall())));
  };
  if (cluster === null) await addJobs(await service.jobs());
  else {
    const [members, points, { leader }] = await Promise.all([
      cluster.members(),
      cluster.points(),
      cluster.control(),
    ]);
    metrics.push(...clusterMetrics(members, points, leader !== null));
    // Only the leader reports the jobs, so that each has one series.
    if (leader === name) await addJobs(await ledJobs(service));
  }
  return metrics.map(textOf).join('');
}

function clusterMetrics(
  members: readonly MemberRow[],
  points: PointsRow,
  hasLeader: boolean,
): Metric[] {
  const health = healthWanted(points, members);
  const membersWith = (status: MemberRow['status']): number =>
    members.filter((member) => member.status === status).length;
  return [
    gauge(
      'rainstorm_members',
      'Cluster members by status, as seen by this node.',
      statuses.map((status) => [{ status }, membersWith(status)]),
    ),
    gauge(
      'rainstorm_disk_failed',
      '1 for each member whose disk is full, read-only, hanging or failing, as seen by this node.',
      members.flatMap(({ address, disk }): Sample[] =>
        disk === undefined ? [] : [[{ member: address, cause: disk }, 1]],
      ),
    ),
    gauge(
      'rainstorm_points',
      'HyDFS ring points (storage partitions) by replication health.',
      healths.map((name) => [{ health: name }, health[name]]),
    ),
    gauge(
      'rainstorm_has_leader',
      '1 if this node knows the current leader, otherwise 0.',
      unlabelled(Number(hasLeader)),
    ),
  ];
}

/** A leader that is taking over, or has just been deposed, must still answer the scrape. */
async function ledJobs(service: Service): Promise<readonly JobView[]> {
  const late = () => fault('CONTROL_UNAVAILABLE', { reason: 'the leader did not list its jobs' });
  try {
    return await withTimeout(service.jobs(), { clock: systemClock, ms: JOBS_LIMIT_MS, late });
  } catch (error) {
    if (isFault(error)) return [];
    throw error;
  }
}

function sizeMetrics({ gauges }: NodeFigures): Metric[] {
  const samples = (name: 'unreadRecords' | 'stateKeys' | 'stateBytes'): Sample[] =>
    gauges.flatMap(({ job, stage, [name]: value }): Sample[] => {
      if (value === undefined) return [];
      const labels: Labels = name === 'unreadRecords' ? { job } : { job, stage };
      return [[labels, value]];
    });
  return [
    gauge(
      'rainstorm_consumer_lag_records',
      'Consumer lag: offsets of Kafka sources that have not been read yet.',
      samples('unreadRecords'),
    ),
    gauge(
      'rainstorm_state_keys',
      'Entries in the state of Python steps: keys, keys per open window, and buffered records.',
      samples('stateKeys'),
    ),
    gauge(
      'rainstorm_state_bytes',
      'Stored state that a recovery would read: the newest snapshot and the log after it.',
      samples('stateBytes'),
    ),
  ];
}

/**
 * The health of points, judged by the configured replication factor. The control log counts a point
 * as complete when every live node has a replica, and records no failures while there is no leader.
 */
function healthWanted(
  { health, copies, stores }: PointsRow,
  members: readonly MemberRow[],
): PointsRow['health'] {
  const present = members.filter(({ status }) => status === 'alive' || status === 'suspect');
  const living = stores.filter((store) => present.some(({ address }) => address === store.address));
  if (living.length >= copies) return health;
  const { lost, short, moving, complete } = health;
  return { lost, short: short + moving + complete, moving: 0, complete: 0 };
}

function workMetrics({ stages, unread }: NodeFigures): Metric[] {
  const count = (name: 'in' | 'out' | 'filtered' | 'dead' | 'restarts'): Sample[] =>
    stages.map(({ job, stage, [name]: value }) => [{ job, stage }, value]);
  const seconds = stages.flatMap((totals): Sample[] => {
    const { job, stage } = totals;
    const names = Object.entries(states) as [keyof typeof states, string][];
    return names.map(([name, state]) => [{ job, stage, state }, totals[name] / 1000]);
  });
  return [
    counter(
      'rainstorm_tuples_in_total',
      'Input records whose effects have been committed.',
      count('in'),
    ),
    counter(
      'rainstorm_tuples_out_total',
      'Records emitted to the next stage or to the sink.',
      count('out'),
    ),
    counter(
      'rainstorm_tuples_filtered_total',
      'Input records that neither had a result nor failed, or inputs less results where that is unknown.',
      count('filtered'),
    ),
    gauge(
      'rainstorm_tuples_filtered_unknown',
      '1 for a stage whose count of filtered records only compares its inputs with its results.',
      stages
        .filter((totals) => totals.isFilteredUnknown)
        .map(({ job, stage }) => [{ job, stage }, 1]),
    ),
    counter(
      'rainstorm_dead_letters_total',
      'Records that failed and were sent to the dead-letter queue.',
      count('dead'),
    ),
    counter(
      'rainstorm_late_records_total',
      'Records behind the watermark, by outcome: dropped, or handled by late() or on_late.',
      stages.flatMap(({ job, stage, late }) =>
        Object.entries(late).map(([outcome, value]): Sample => [{ job, stage, outcome }, value]),
      ),
    ),
    counter(
      'rainstorm_operator_restarts_total',
      'Restarts of operator processes.',
      count('restarts'),
    ),
    counter(
      'rainstorm_stage_seconds_total',
      'Task time by state: working (busy), held_back (backpressured), waiting (idle), syncing (disk).',
      seconds,
    ),
    gauge(
      'rainstorm_source_unread_bytes',
      'Source backlog: bytes that have not been read yet.',
      unread.map(({ job, bytes }) => [{ job }, bytes]),
    ),
  ];
}

/** A stage has the lowest watermark of its tasks. Without one, it is infinitely far behind. */
function watermarkMetrics(
  { watermarks }: Pick<NodeFigures, 'watermarks'>,
  nowMs: number,
): Metric[] {
  const lowest = new Map<string, Sample>();
  for (const { job, stage, at, heldBy } of watermarks) {
    const lag = watermarkLagSeconds(at, nowMs);
    const key = `${job}/${stage}`;
    const [, largestLag = -1] = lowest.get(key) ?? [];
    if (lag > largestLag) lowest.set(key, [{ job, stage, held_by: heldBy }, lag]);
  }
  const help =
    'Wall clock minus the watermark; held_by names the source that holds the watermark back.';
  return [gauge('rainstorm_watermark_lag_seconds', help, [...lowest.values()])];
}

function watermarkLagSeconds(microseconds: number | null, nowMs: number): number {
  if (microseconds === null) return Number.POSITIVE_INFINITY;
  const watermarkMs = Math.floor(microseconds / 1000);
  return Math.max(0, nowMs - watermarkMs) / 1000;
}

function poolMetrics({ kernels }: NodeFigures): Metric[] {
  return [
    counter(
      'rainstorm_kernel_calls_total',
      'Batches processed by each kernel, in the thread pool or inline on the main thread.',
      kernels.calls.flatMap(({ kernel, inline, offloaded }): Sample[] => [
        [{ kernel, thread: 'pool' }, offloaded],
        [{ kernel, thread: 'main' }, inline],
      ]),
    ),
    gauge(
      'rainstorm_pool_threads',
      'Worker threads that have started.',
      unlabelled(kernels.threads),
    ),
    gauge(
      'rainstorm_pool_pending_calls',
      'Kernel calls running in the pool or waiting for it.',
      unlabelled(kernels.pending),
    ),
  ];
}

function processMetrics({
  diskFreeBytes,
  startedSeconds,
  cpuSeconds,
  memoryBytes,
}: NodeFigures): Metric[] {
  const build = { version: releaseVersion() };
  return [
    gauge(
      'rainstorm_disk_free_bytes',
      'Free space on the disk that holds the data directory.',
      unlabelled(diskFreeBytes),
    ),
    gauge('rainstorm_build_info', 'The running RainStorm version, as a label.', [[build, 1]]),
    gauge(
      'process_start_time_seconds',
      'Start time of the node process, in seconds since 1970.',
      unlabelled(startedSeconds),
    ),
    counter(
      'process_cpu_seconds_total',
      'CPU time of the node process, excluding operator processes.',
      unlabelled(cpuSeconds),
    ),
    gauge(
      'process_resident_memory_bytes',
      'Resident memory of the node process, excluding operator processes.',
      unlabelled(memoryBytes),
    ),
  ];
}
