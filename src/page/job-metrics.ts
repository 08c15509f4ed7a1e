/** The metrics of whole jobs, which only the leader reports. */
import { ANSWERS, CHECKS, healthOf, type JobHealth } from '../health/index.ts';
import type { JobView } from '../leader/index.ts';
import type { JobLosses } from './job-losses.ts';
import { gauge, type Metric, type Sample } from './metric-format.ts';
import type { Answering } from './places.ts';

const checkLabels = {
  running: 'running',
  keepingUp: 'keeping_up',
  processed: 'processed',
} as const;

/** An ended job is reported for this long, so that an alert on an abandoned job clears in the end. */
const ENDED_JOB_MS = 24 * 3_600_000;
export async function jobMetrics(
  all: readonly JobView[],
  { service, cluster, losses }: Answering & { readonly losses: JobLosses },
  nowMs: number,
): Promise<Metric[]> {
  const views = reportedJobs(all, nowMs);
  losses.keepOnly(views);
  const jobs = views.map(async (view) => {
    return { view, health: healthOf(view, await losses.of(service, view, cluster !== null)) };
  });
  return [...stateMetrics(views), ...healthMetrics(await Promise.all(jobs))];
}

/** Series are labelled by name, so a live job or else the newest one stands for all jobs of its name. */
function reportedJobs(jobs: readonly JobView[], nowMs: number): JobView[] {
  const endOf = ({ endedAt }: JobView): number => endedAt ?? nowMs;
  const recent = jobs.filter((job) => !job.isPending && nowMs - endOf(job) < ENDED_JOB_MS);
  const newest = new Map(
    recent.toSorted((a, b) => endOf(a) - endOf(b)).map((job) => [job.name, job]),
  );
  return [...newest.values()];
}

function healthMetrics(jobs: readonly { view: JobView; health: JobHealth }[]): Metric[] {
  const answers = jobs.flatMap(({ view, health }) =>
    CHECKS.flatMap((check) =>
      ANSWERS.map((answer): Sample => {
        const labels = { job: view.name, check: checkLabels[check], answer };
        return [labels, Number(health[check].answer === answer)];
      }),
    ),
  );
  return [
    gauge(
      'rainstorm_health',
      '1 for the answer that each check has, and 0 for the others.',
      answers,
    ),
    gauge(
      'rainstorm_job_abandoned',
      '1 if the job lacks only the backlog with which it was stopped or cancelled, otherwise 0.',
      jobs.map(({ view, health }) => {
        const isAbandoned = health.processed.reason === 'abandoned';
        return [{ job: view.name }, Number(isAbandoned)];
      }),
    ),
    gauge(
      'rainstorm_backlog_records',
      'Source records that have not passed all stages; absent while that is not known.',
      jobs.flatMap(({ view, health: { backlog } }): Sample[] =>
        backlog === null ? [] : [[{ job: view.name }, backlog.records]],
      ),
    ),
    gauge(
      'rainstorm_dead_letters_open',
      'Dead letters that were neither retried nor dismissed.',
      jobs.map(({ view, health }) => [{ job: view.name }, health.deadLetters]),
    ),
  ];
}

function stateMetrics(jobs: readonly JobView[]): Metric[] {
  const samples = (read: (view: JobView) => number): Sample[] =>
    jobs.map((view) => [{ job: view.name }, read(view)]);
  const seconds = (name: 'lagMs' | 'freshnessMs'): Sample[] =>
    jobs.flatMap(({ name: job, [name]: ms }): Sample[] =>
      ms === undefined ? [] : [[{ job }, ms / 1000]],
    );
  return [
    gauge(
      'rainstorm_lag_seconds',
      'Age of the oldest commit of a followed source whose results have not reached their sink.',
      seconds('lagMs'),
    ),
    gauge(
      'rainstorm_freshness_seconds',
      'The lag that the queries of the job may have, as set by --freshness.',
      seconds('freshnessMs'),
    ),
    gauge(
      'rainstorm_job_failed',
      '1 if the job failed in the last 24 hours and has not been resumed, otherwise 0.',
      samples(({ state }) => Number(state === 'failed')),
    ),
    gauge(
      'rainstorm_job_outages',
      'Tasks that are waiting for an unavailable external system.',
      samples(({ outages = [] }) => outages.length),
    ),
    gauge(
      'rainstorm_node_unfit',
      '1 for each member that cannot run a task of the job.',
      jobs.flatMap(unfitSamples),
    ),
    ...serverViewMetrics(jobs),
  ];
}

function serverViewMetrics(jobs: readonly JobView[]): Metric[] {
  const views = jobs.flatMap(({ name, serverViews = [] }) =>
    serverViews.map((view) => ({ ...view, job: name })),
  );
  const samples = (figure: (view: (typeof views)[number]) => number): Sample[] =>
    views.map((view) => [{ job: view.job, table: view.table }, figure(view)]);
  return [
    gauge(
      'rainstorm_view_stale',
      '1 if PostgreSQL cannot refresh the view of this table, otherwise 0.',
      samples(({ problem }) => Number(problem !== null)),
    ),
    gauge(
      'rainstorm_view_lag_seconds',
      'For how long the table may have differed from its view.',
      samples(({ lagMs }) => lagMs / 1000),
    ),
    gauge(
      'rainstorm_view_refresh_seconds',
      'Duration of the last refresh of the table.',
      samples(({ costMs }) => costMs / 1000),
    ),
  ];
}

/** One sample for each node, because several of its tasks may have the same cause. */
function unfitSamples({ name: job, unfitNodes = [] }: JobView): Sample[] {
  const causes = new Map(
    unfitNodes.map(({ address, cause }) => [address, cause.split('\n', 1)[0]]),
  );
  return [...causes].map(([member, cause]) => [{ job, member, cause }, 1]);
}
