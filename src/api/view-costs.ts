/**
 * What each table, view and output of a job's queries costs, without reading a stored row.
 *
 * Running tasks report their time by statement and their rows by store. Only the query's text says which view those
 * belong to, so another process compiles it again. That *outline* changes only with the plan, and so is cached.
 */
import type { StoredQuery } from '../job/index.ts';
import { isResting } from '../leader/index.ts';
import type { QueryFigures, QueryTimes } from '../worker/index.ts';
import type { JobService } from './jobs.ts';
import { readStoredViews, type StoredView } from './stored-views.ts';

/** A line of `Service.state` with `outline`. Its kind is `table`, `view` or `output`. */
export interface ViewOutline extends StoredView {
  /** Unique within its step. */
  readonly id: string;
  /** The ids of what it reads. */
  readonly from: readonly string[];
  /** Among the tables, or among the outputs. */
  readonly position: number;
  /** For an output, the steps and sinks that get its results. */
  readonly consumers?: readonly string[];
  /** The fingerprint of the plan; null while the query has none. */
  readonly plan: string | null;
  /** The positions of the plan's statements that do its work; null if they cannot be told apart. */
  readonly statements: readonly number[] | null;
}

/** The figures are null unless the query is running. */
export interface ViewCost extends ViewOutline {
  /** Its part of the time that the job's queries have recently taken, from 0 to 1. */
  readonly timeShare: number | null;
  /** The total time spent on it since the query's processes started. */
  readonly seconds: number | null;
  /** The rows that it holds, including superseded ones that have not been compacted yet. */
  readonly rows: number | null;
  /** The number of rows in each of its stores, by store id. */
  readonly storeRows: Readonly<Record<string, number>> | null;
}

type CostService = Pick<JobService, 'job' | 'spec' | 'state' | 'queryFigures'>;

/**
 * How often to fetch an outline that does not match the running plans. A task logs a new plan a moment
 * after it reports it, so a later attempt may succeed. But it never does if its file keeps state in
 * variables.
 */
const ATTEMPTS_MAX = 3;

interface Outlines {
  /** Changes when a query is edited or given other types. */
  readonly version: string;
  /** The plans that the tasks had, and how often an outline has been made for them. */
  readonly plans: string;
  readonly attempts: number;
  readonly views: Promise<readonly ViewOutline[]>;
}

/** Reads the costs of one job. */
export class ViewCosts {
  readonly #job: string;
  #outlines: Outlines | null = null;

  constructor(job: string) {
    this.#job = job;
  }

  /** @throws STATE_UNAVAILABLE */
  async read(service: CostService): Promise<ViewCost[]> {
    const [view, spec] = await Promise.all([service.job(this.#job), service.spec(this.#job)]);
    const figures = isResting(view.state) ? [] : await service.queryFigures(view.job);
    const queries = spec.queries ?? [];
    const version = queries.map(({ digest, plan }) => `${digest} ${plan?.fingerprint}`).join();
    const plans = [...new Set(figures.map(({ plan }) => plan))].sort().join();
    const cached = this.#outlines;
    const attempts = cached?.plans === plans ? cached.attempts : 0;
    if (cached?.version === version) {
      const views = await cached.views;
      const isCurrent = figures.every((task) => isDescribed(task, views));
      if (isCurrent || attempts >= ATTEMPTS_MAX) return costsOf(views, figures);
    }
    // A concurrent call may have begun to fetch a newer outline during the wait above.
    if (this.#outlines === cached || this.#outlines === null) {
      const isAsSubmitted = queries.every((query) => runsSubmittedPlan(query, figures));
      const outline = isAsSubmitted ? 'submitted' : 'logged';
      this.#outlines = {
        version,
        plans,
        attempts: attempts + 1,
        views: this.#outline(service, outline),
      };
    }
    return costsOf(await this.#outlines.views, figures);
  }

  async #outline(service: CostService, outline: 'submitted' | 'logged'): Promise<ViewOutline[]> {
    try {
      return await readStoredViews<ViewOutline>(service, { job: this.#job, outline });
    } catch (error) {
      this.#outlines = null; // the next call tries again
      throw error;
    }
  }
}

/** A task may have compiled, widened or edited its plan. Then only its log has the current one. */
function runsSubmittedPlan(
  { step, plan, isEdited }: StoredQuery,
  figures: readonly QueryFigures[],
): boolean {
  const tasks = figures.filter((task) => task.step === step);
  return !isEdited && tasks.length > 0 && tasks.every((task) => task.plan === plan?.fingerprint);
}

/** Whether `views` describe the plan that `task` runs. A query without any outline counts as described. */
function isDescribed(task: QueryFigures, views: readonly ViewOutline[]): boolean {
  const own = views.filter(({ step }) => step === task.step);
  return own.length === 0 || own.some(({ plan }) => plan === task.plan);
}

/** Sums the time and rows of each view over its tasks. `figures` has an entry for each query in each task. */
export function costsOf(
  views: readonly ViewOutline[],
  figures: readonly QueryFigures[],
): ViewCost[] {
  const recentTotal = sum(figures.map(({ recent }) => recent.total));
  return views.map((view) => {
    const { statements } = view;
    const tasks = figures.filter(({ step, plan }) => step === view.step && plan === view.plan);
    if (tasks.length === 0 || statements === null) {
      return { ...view, timeShare: null, seconds: null, rows: null, storeRows: null };
    }
    const ownTime = (times: QueryTimes): number => {
      const inputTime = view.kind === 'table' ? times.tables[view.position] : 0;
      return inputTime + sum(statements.map((position) => times.statements[position]));
    };
    const storeRows: Record<string, number> = {};
    for (const { id = '' } of view.operators.flatMap(({ stores }) => stores)) {
      storeRows[id] = sum(tasks.map(({ rows }) => rows[id] ?? 0));
    }
    const recentTime = sum(tasks.map(({ recent }) => ownTime(recent)));
    return {
      ...view,
      timeShare: recentTotal === 0 ? 0 : recentTime / recentTotal,
      seconds: sum(tasks.map(ownTime)) / 1e6,
      rows: sum(Object.values(storeRows)),
      storeRows,
    };
  });
}

function sum(values: readonly number[]): number {
  return values.reduce((total, value) => total + value, 0);
}
