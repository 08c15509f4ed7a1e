/**
 * Keeps the latest figures of a task's queries, and an exponentially decaying sum of their times:
 *
 *   recent = recent * 0.5 ^ (elapsed / half-life) + time spent since the previous report
 *
 * The figures are only in memory, and start again with each operator process.
 */
import type { Clock } from '../../core/index.ts';
import type { ReportedQuery } from '../../operator/index.ts';

/** Work counts half as much after this time, so that the first load does not hide what changes cost. */
const HALF_LIFE_MS = 20_000;

/** In microseconds. */
export type QueryTimes = Pick<ReportedQuery, 'total' | 'tables' | 'statements'>;

export interface QueryFigures extends ReportedQuery {
  readonly step: string;
  /** The same times, with older work counting less. */
  readonly recent: QueryTimes;
}

export class QueryMeter {
  readonly #clock: Pick<Clock, 'now'>;
  readonly #byStep = new Map<string, QueryFigures>();
  #reportedAt = 0;

  constructor(clock: Pick<Clock, 'now'>) {
    this.#clock = clock;
  }

  /** Decayed to the present, so that the figures of an idle task and of a busy one can be added. */
  get figures(): QueryFigures[] {
    const weight = this.#weight();
    return [...this.#byStep.values()].map((known) => ({
      ...known,
      recent: advanced(known, known, weight),
    }));
  }

  /** Takes the cumulative figures of all queries of the process, by step. */
  add(queries: Readonly<Record<string, ReportedQuery>>): void {
    const weight = this.#weight();
    for (const [step, reported] of Object.entries(queries)) {
      const known = this.#byStep.get(step);
      // A lower total means that the process has restarted.
      const isContinued = known?.plan === reported.plan && known.total <= reported.total;
      const { total, tables, statements } = reported;
      const recent = isContinued
        ? advanced(known, reported, weight)
        : { total, tables, statements };
      this.#byStep.set(step, { ...reported, step, recent });
    }
    this.#reportedAt = this.#clock.now();
  }

  #weight(): number {
    return 0.5 ** ((this.#clock.now() - this.#reportedAt) / HALF_LIFE_MS);
  }
}

/** Decays the recent times of `known` by `weight`, and adds the work that has been done since. */
function advanced(known: QueryFigures, now: QueryTimes, weight: number): QueryTimes {
  const advance = (recent: number, before: number, after: number): number =>
    recent * weight + Math.max(0, after - before);
  const advanceAll = (name: 'tables' | 'statements'): number[] =>
    now[name].map((after, i) => advance(known.recent[name][i], known[name][i], after));
  return {
    total: advance(known.recent.total, known.total, now.total),
    tables: advanceAll('tables'),
    statements: advanceAll('statements'),
  };
}
