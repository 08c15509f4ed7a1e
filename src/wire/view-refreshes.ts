/**
 * The state of the views that a source task has PostgreSQL refresh. It travels among the counts of
 * a report, as the lag does. A count can only be a number, so the text of view N is a name:
 *
 *   "@view {JSON}": N, "@view.lagMs N": 1200, ...
 */
import * as z from 'zod';
import { truncate } from '../core/index.ts';

type Counts = Readonly<Record<string, number>>;

/** Reports are frequent, and frames are bounded. */
const TEXT_CHARS_MAX = 400;
const INDEXES_MAX = 4;
const PREFIX = '@view';
const FIGURES = ['lagMs', 'costMs', 'refreshes', 'writtenRows'] as const;

const description = z.object({
  view: z.string(),
  table: z.string(),
  /** Null until the task has read the definition. */
  method: z.enum(['key', 'whole', 'timer']).nullable(),
  key: z.array(z.string()).readonly(),
  /** Why it is refreshed whole, always or after changes of some tables. */
  wholeReason: z.string().nullable(),
  missingIndexes: z.array(z.string()).readonly(),
  /** Why the table is stale; null if it is not. */
  problem: z.string().nullable(),
});

/** `costMs` is the duration of the last refresh. The totals are those of the present attempt. */
export type ViewRefresh = Readonly<
  z.output<typeof description> & Record<(typeof FIGURES)[number], number>
>;

export function withViewRefreshes(counts: Counts, views: readonly ViewRefresh[] = []): Counts {
  const reported = { ...counts };
  for (const [i, refresh] of views.entries()) {
    const { view, table, method, key, wholeReason, missingIndexes, problem } = refresh;
    const described = {
      view,
      table,
      method,
      key,
      wholeReason: wholeReason && truncate(wholeReason, TEXT_CHARS_MAX),
      missingIndexes: missingIndexes.slice(0, INDEXES_MAX),
      problem: problem && truncate(problem, TEXT_CHARS_MAX),
    };
    reported[`${PREFIX} ${JSON.stringify(described)}`] = i;
    for (const figure of FIGURES)
      reported[`${PREFIX}.${figure} ${i}`] = Math.round(refresh[figure]);
  }
  return reported;
}

export function splitViewRefreshes(reported: Counts): {
  readonly counts: Counts;
  readonly views: readonly ViewRefresh[];
} {
  const counts: Record<string, number> = {};
  const views: ViewRefresh[] = [];
  for (const [name, value] of Object.entries(reported)) {
    if (!name.startsWith(PREFIX)) counts[name] = value;
    const described = name.startsWith(`${PREFIX} `) && parsed(name.slice(PREFIX.length));
    if (!described) continue;
    const [lagMs, costMs, refreshes, writtenRows] = FIGURES.map(
      (figure) => reported[`${PREFIX}.${figure} ${value}`] ?? 0,
    );
    views.push({ ...described, lagMs, costMs, refreshes, writtenRows });
  }
  return { counts, views };
}

/** Null for a description that this release cannot read, which must not stop the leader. */
function parsed(json: string): z.output<typeof description> | null {
  try {
    return description.parse(JSON.parse(json));
  } catch {
    return null;
  }
}
