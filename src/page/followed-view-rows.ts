/** The table of a job's followed PostgreSQL views: who computes each, why, and at what cost. */
import { roughDuration } from '../core/index.ts';
import { type ExplainedView, explainViews } from '../job/index.ts';
import type { ViewRefresh } from '../wire/index.ts';
import type { JobFacts } from './facts.ts';
import type { FollowedViewRow } from './view.ts';

const METHODS = {
  engine: 'Engine',
  key: 'Server, by key',
  whole: 'Server, whole',
  timer: 'Server, on a timer',
} as const;

/** What a running task reports replaces what was planned at submission. */
export function followedViewRows({
  spec,
  view: { serverViews = [] },
}: JobFacts): FollowedViewRow[] {
  return (spec ? explainViews(spec) : []).flatMap((planned) => {
    const reported = serverViews.filter(({ view }) => view === planned.name);
    return reported.length === 0
      ? plannedRow(planned)
      : reported.map((live) => liveRow(planned, live));
  });
}

function plannedRow({
  name,
  method,
  key,
  reason,
  wholeReason,
  missingIndexes,
}: ExplainedView): FollowedViewRow {
  const notes = [
    ...(reason === null ? [] : [`Not in the engine: ${reason}`]),
    ...(wholeReason === null ? [] : [`Whole refresh: ${wholeReason}`]),
    ...missingIndexes.map((statement) => `Missing index: ${statement}`),
  ];
  return {
    name,
    method: METHODS[method],
    key: key.join(', '),
    cost: '',
    lag: '',
    notes,
    problem: '',
  };
}

function liveRow(planned: ExplainedView, live: ViewRefresh): FollowedViewRow {
  const { method, costMs, lagMs, refreshes, problem } = live;
  return {
    ...plannedRow(method === null ? planned : { ...planned, ...live, method }),
    cost: refreshes === 0 ? 'none yet' : durationText(costMs),
    lag: lagMs === 0 ? 'none' : durationText(lagMs),
    problem: problem === null ? '' : `Stale: ${problem}`,
  };
}

function durationText(ms: number): string {
  return ms < 1000 ? `${ms} ms` : roughDuration(ms);
}
