/**
 * A cache of the cost (time and stored rows) of each SQL view, for the jobs that the web UI shows.
 *
 * Reading costs is slow. It needs the query's outline, the list of its views, which a process takes
 * a second to compute, and a dead node takes longer to time out. So the UI gets the cached costs at
 * once, while they are refreshed in the background. Without costs, it draws a query as one box.
 */
import { type ViewCost, ViewCosts } from '../api/index.ts';
import type { Clock } from '../core/index.ts';
import { isQuery } from '../job/index.ts';
import { isResting } from '../leader/index.ts';
import type { JobFacts } from './facts.ts';
import type { Place } from './places.ts';

/** The delay after a failed read. It is long, because each read may start a process. */
const RETRY_MS = 30_000;

interface CacheEntry {
  readonly reader: ViewCosts;
  costs: readonly ViewCost[] | undefined;
  /** The state of the job when the last reading began. */
  state: string;
  /** The earliest time of the next read; infinite while one is under way. */
  nextAt: number;
}

export class JobCosts {
  readonly #place: Place;
  readonly #clock: Clock;
  readonly #jobs = new Map<string, CacheEntry>();

  constructor({ place, clock }: { readonly place: Place; readonly clock: Clock }) {
    this.#place = place;
    this.#clock = clock;
  }

  /** The reader of a job's costs. The Views tab uses it too, so outlines are computed only once. */
  of(job: string): ViewCosts {
    return this.#entryOf(job).reader;
  }

  /** Returns `jobs` with their cached costs, starts the refreshes that are due, and evicts other jobs. */
  addedTo(jobs: readonly JobFacts[]): JobFacts[] {
    const shown = new Set(jobs.map(({ view }) => view.job));
    for (const job of this.#jobs.keys()) if (!shown.has(job)) this.#jobs.delete(job);
    return jobs.map((facts) => {
      if (!mayOutline(facts)) return facts;
      const { job, state } = facts.view;
      const entry = this.#entryOf(job);
      // The costs of a job that is not running do not change.
      const isCurrent = isResting(state) && entry.state === state && entry.costs !== undefined;
      if (!isCurrent && this.#clock.now() >= entry.nextAt) void this.#refresh(entry, state);
      return { ...facts, costs: entry.costs };
    });
  }

  #entryOf(job: string): CacheEntry {
    const blank = { costs: undefined, state: '', nextAt: Number.NEGATIVE_INFINITY };
    const entry = this.#jobs.get(job) ?? { reader: new ViewCosts(job), ...blank };
    this.#jobs.set(job, entry);
    return entry;
  }

  async #refresh(entry: CacheEntry, state: string): Promise<void> {
    entry.state = state;
    entry.nextAt = Number.POSITIVE_INFINITY;
    try {
      entry.costs = await this.#place.ask(({ service }) => entry.reader.read(service));
      entry.nextAt = this.#clock.now();
    } catch {
      // The graph falls back to one box for each query. The Views tab asks too, and shows the error.
      entry.costs = undefined;
      entry.nextAt = this.#clock.now() + RETRY_MS;
    }
  }
}

/**
 * Whether a job has queries whose outline may be computed. That runs the top level of the job's
 * file, and merely opening the UI must not run the Python code of a job that has stopped.
 */
function mayOutline({ view, spec }: JobFacts): boolean {
  if (!spec?.queries?.length) return false;
  if (!isResting(view.state)) return view.state === 'running' || view.state === 'finishing';
  const filesWithQueries = new Set(spec.queries.map(({ of }) => of));
  const queryStages = spec.stages.filter(({ part }) => filesWithQueries.has(part?.of ?? ''));
  return queryStages.every(({ run }) => isQuery(run));
}
