/** The jobs that the web UI shows, with their tasks and specs. Whatever rarely changes is cached. */

import type { Service } from '../api/index.ts';
import type { Clock } from '../core/index.ts';
import type { JobSpec } from '../job/index.ts';
import { isResting, type JobView, type TaskView } from '../leader/index.ts';
import { allDeadOf, type JobFacts, type JobsFacts, unresolvedFailures } from './facts.ts';
import { retakenOf } from './letters.ts';
import { ViewPart } from './view-part.ts';

/** Retries are started by hand, so their count rarely changes. */
const RETRIES_MS = 5000;
/** All replicas of the retry log may be down. */
const RETRIES_LIMIT_MS = 1000;
/** Ended jobs that are shown beside the live ones. */
const ENDED_MAX = 6;

interface Retaken {
  readonly at: number;
  readonly count: number;
}

export class ShownJobs {
  readonly #clock: Clock;
  readonly #specs = new Map<string, { readonly version: string; readonly spec: JobSpec }>();
  readonly #endedTasks = new Map<string, readonly TaskView[]>();
  /** By job, how many dead letters were retried, and when that was read. */
  readonly #retaken = new Map<string, Retaken>();
  readonly #retakenParts = new Map<string, ViewPart<number>>();

  constructor(clock: Clock) {
    this.#clock = clock;
  }

  /** @param isCluster some files may be out of reach */
  async ask(service: Service, isCluster: boolean): Promise<JobsFacts> {
    const all = await service.jobs();
    const live = all.filter(({ state }) => !isResting(state));
    const rest = all.filter(({ state }) => isResting(state));
    // Jobs that have ended since must not hide a failure.
    const failed = unresolvedFailures(all);
    const rank = (view: JobView): number => Number(!failed.includes(view));
    const ended = rest
      .toSorted((a, b) => rank(a) - rank(b) || endOf(b) - endOf(a))
      .slice(0, ENDED_MAX);
    const shown = [...live.toSorted((a, b) => a.submittedAt - b.submittedAt), ...ended];
    this.#forget(new Set(shown.map(({ job }) => job)));
    return {
      jobs: await Promise.all(shown.map((view) => this.#factsOf(service, view, isCluster))),
      more: rest.length - ended.length,
    };
  }

  async #factsOf(service: Service, view: JobView, isCluster: boolean): Promise<JobFacts> {
    const { job, state } = view;
    const known = isResting(state) ? this.#endedTasks.get(job) : undefined;
    const tasks = known ?? (await service.tasks(job));
    if (isResting(state)) this.#endedTasks.set(job, tasks);
    else this.#endedTasks.delete(job);
    const spec = await this.#specOf(service, view);
    return { view, tasks, spec, retaken: await this.#retakenOf(service, view, isCluster) };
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

  async #retakenOf(service: Service, view: JobView, isCluster: boolean): Promise<number> {
    if (allDeadOf(view) === 0) return 0;
    const { job } = view;
    const now = this.#clock.now();
    const known = this.#retaken.get(job);
    if (known !== undefined && now - known.at < RETRIES_MS) return known.count;
    const read = (): Promise<number> => retakenOf(service, job);
    const count = isCluster ? ((await this.#partOf(job).get(read))?.value ?? 0) : await read();
    this.#retaken.set(job, { at: now, count });
    return count;
  }

  #partOf(job: string): ViewPart<number> {
    const known = this.#retakenParts.get(job);
    const part = known ?? new ViewPart({ clock: this.#clock, limitMs: RETRIES_LIMIT_MS });
    this.#retakenParts.set(job, part);
    return part;
  }

  #forget(shown: ReadonlySet<string>): void {
    for (const known of [this.#specs, this.#endedTasks, this.#retaken, this.#retakenParts]) {
      for (const job of known.keys()) if (!shown.has(job)) known.delete(job);
    }
  }
}

function endOf({ endedAt, submittedAt }: JobView): number {
  return endedAt ?? submittedAt;
}
