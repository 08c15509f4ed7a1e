/** The jobs that the web UI shows, and the health of those that it has no room for. Whatever rarely changes is cached. */

import type { Service } from '../api/index.ts';
import type { Clock } from '../core/index.ts';
import { healthOf } from '../health/index.ts';
import type { JobSpec } from '../job/index.ts';
import { isResting, type JobView, type TaskView } from '../leader/index.ts';
import { isCurrent, type JobFacts, type JobStatus, type JobsFacts } from './facts.ts';
import { JobLosses } from './job-losses.ts';

/** Ended jobs that are shown beside the live ones. */
const ENDED_MAX = 6;

export class ShownJobs {
  readonly #losses: JobLosses;
  readonly #specs = new Map<string, { readonly version: string; readonly spec: JobSpec }>();
  readonly #endedTasks = new Map<string, readonly TaskView[]>();

  constructor(clock: Clock) {
    this.#losses = new JobLosses(clock);
  }

  /** @param isCluster some files may be out of reach */
  async ask(service: Service, isCluster: boolean): Promise<JobsFacts> {
    const all = await service.jobs();
    const live = all.filter(({ state }) => !isResting(state));
    const ended = endedJobs(all);
    const shown = [
      ...live.toSorted((a, b) => a.submittedAt - b.submittedAt),
      ...ended.slice(0, ENDED_MAX),
    ];
    const older = ended.slice(ENDED_MAX);
    const current = older.filter((view) => isCurrent(view, all));
    this.#keepOnly([...shown, ...current]);
    const [jobs, unshown] = await Promise.all([
      Promise.all(shown.map((view) => this.factsOf(service, view, isCluster))),
      Promise.all(current.map((view) => this.#statusOf(service, view, isCluster))),
    ]);
    return { jobs, more: older.length, unshown };
  }

  /** Also for a job that is not shown. */
  async factsOf(service: Service, view: JobView, isCluster: boolean): Promise<JobFacts> {
    const { job, state } = view;
    const known = isResting(state) ? this.#endedTasks.get(job) : undefined;
    const tasks = known ?? (await service.tasks(job));
    if (isResting(state)) this.#endedTasks.set(job, tasks);
    else this.#endedTasks.delete(job);
    return { ...(await this.#statusOf(service, view, isCluster)), tasks };
  }

  async #statusOf(service: Service, view: JobView, isCluster: boolean): Promise<JobStatus> {
    const spec = await this.#specOf(service, view);
    const health = healthOf(view, await this.#losses.of(service, view, isCluster));
    return { view, spec, health };
  }

  /** Null for a spec that this release cannot read. An update replaces the spec of a job. */
  async #specOf(service: Service, { job, fingerprint, events }: JobView): Promise<JobSpec | null> {
    const version = `${fingerprint} ${events.findLast(({ kind }) => kind === 'job-updated')?.at}`;
    const known = this.#specs.get(job);
    if (known?.version === version) return known.spec;
    const spec = await service.spec(job).catch(() => null);
    if (spec !== null) this.#specs.set(job, { version, spec });
    return spec;
  }

  #keepOnly(views: readonly JobView[]): void {
    const shown = new Set(views.map(({ job }) => job));
    for (const known of [this.#specs, this.#endedTasks]) {
      for (const job of known.keys()) if (!shown.has(job)) known.delete(job);
    }
    this.#losses.keepOnly(views);
  }
}

/** The ended jobs that are not shown, newest first. */
export function olderJobs(all: readonly JobView[]): JobView[] {
  return endedJobs(all).slice(ENDED_MAX);
}

/** Failed jobs come first, so that jobs which have ended since do not hide a failure. */
function endedJobs(all: readonly JobView[]): JobView[] {
  const failed = all.filter((view) => view.state === 'failed' && isCurrent(view, all));
  const rank = (view: JobView): number => Number(!failed.includes(view));
  const ended = all.filter(({ state }) => isResting(state));
  return ended.toSorted((a, b) => rank(a) - rank(b) || endOf(b) - endOf(a));
}

function endOf({ endedAt, submittedAt }: JobView): number {
  return endedAt ?? submittedAt;
}
