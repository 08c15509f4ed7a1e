/**
 * The costs of the views of each shown job. The page never waits for them: a query's outline takes a second, and a dead
 * node takes longer to time out. It gets what was read last, and a query is one box until then.
 */
import { type ViewCost, ViewCosts } from '../api/index.ts';
import type { Clock } from '../core/index.ts';
import { isQuery } from '../job/index.ts';
import { isResting } from '../leader/index.ts';
import type { JobFacts } from './facts.ts';
import type { Place } from './places.ts';

/** Each attempt may start a process. */
const RETRY_MS = 30_000;

interface Known {
  readonly reader: ViewCosts;
  costs: readonly ViewCost[] | undefined;
  /** The state of the job when the last reading began. */
  state: string;
  /** Infinite while a reading is under way. */
  nextAt: number;
}

export class JobCosts {
  readonly #place: Place;
  readonly #clock: Clock;
  readonly #jobs = new Map<string, Known>();

  constructor({ place, clock }: { readonly place: Place; readonly clock: Clock }) {
    this.#place = place;
    this.#clock = clock;
  }

  /** The Views tab shares the outlines of the graph. */
  of(job: string): ViewCosts {
    return this.#known(job).reader;
  }

  /** Also starts to read them again, and forgets all other jobs. */
  addedTo(jobs: readonly JobFacts[]): JobFacts[] {
    const shown = new Set(jobs.map(({ view }) => view.job));
    for (const job of this.#jobs.keys()) if (!shown.has(job)) this.#jobs.delete(job);
    return jobs.map((facts) => {
      if (!isOutlined(facts)) return facts;
      const { job, state } = facts.view;
      const known = this.#known(job);
      const isCurrent = isResting(state) && known.state === state && known.costs !== undefined;
      if (!isCurrent && this.#clock.now() >= known.nextAt) void this.#read(known, state);
      return { ...facts, costs: known.costs };
    });
  }

  #known(job: string): Known {
    const blank = { costs: undefined, state: '', nextAt: Number.NEGATIVE_INFINITY };
    const known = this.#jobs.get(job) ?? { reader: new ViewCosts(job), ...blank };
    this.#jobs.set(job, known);
    return known;
  }

  async #read(known: Known, state: string): Promise<void> {
    known.state = state;
    known.nextAt = Number.POSITIVE_INFINITY;
    try {
      known.costs = await this.#place.ask(({ service }) => known.reader.read(service));
      known.nextAt = this.#clock.now();
    } catch {
      // The graph falls back to one box for each query. The Views tab asks too, and shows the error.
      known.costs = undefined;
      known.nextAt = this.#clock.now() + RETRY_MS;
    }
  }
}

/** An outline runs the top level of the job's file. Opening the page must not do that for Python code that has stopped. */
function isOutlined({ view, spec }: JobFacts): boolean {
  if (!spec?.queries?.length) return false;
  if (!isResting(view.state)) return view.state === 'running' || view.state === 'finishing';
  const files = new Set(spec.queries.map(({ of }) => of));
  return spec.stages.every((stage) => !files.has(stage.part?.of ?? '') || isQuery(stage.run));
}
