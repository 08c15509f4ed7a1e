/** Describes how a resolved job keeps each followed view current, for `rainstorm plan` and for notices. */
import { type StoredView, viewsOf } from './followed-views.ts';
import type { JobSpec } from './job-spec.ts';
import type { QueryResults } from './queries.ts';

/** What the check of a source with `isServerView` stores as `refresh`. */
export interface PlannedRefresh {
  readonly kind: 'key' | 'whole' | 'timer';
  readonly key: readonly string[];
  readonly reason: string | null;
  readonly estimatedCost: number | null;
  readonly missingIndexes: readonly string[];
  readonly innerMaterializedViews: readonly string[];
}

export interface ExplainedView {
  /** With its schema. */
  readonly name: string;
  /** Any other than `engine` is a way in which the server refreshes it. */
  readonly method: 'engine' | PlannedRefresh['kind'];
  readonly key: readonly string[];
  /** Why the engine does not compute it; null if it does, or if the user has chosen the server. */
  readonly reason: string | null;
  /** Why the server refreshes it whole, always or after changes of some tables. */
  readonly wholeReason: string | null;
  /** In the units of PostgreSQL's planner; null for the engine, and for a missing view. */
  readonly estimatedCost: number | null;
  readonly missingIndexes: readonly string[];
  readonly innerMaterializedViews: readonly string[];
}

type Named = Pick<StoredView, 'schema' | 'name' | 'server' | 'innerMaterializedViews'>;

/** A server's view is left out until its source has been checked. */
export function explainViews(spec: JobSpec): ExplainedView[] {
  return viewsOf(spec.queries).flatMap((view) => {
    if (view.server === undefined) return explainEngineView(view, resultKey(spec, view));
    const [url] = view.tables[0].path.split('?');
    const source = spec.sources.find(({ file, isServerView }) => isServerView && file === url);
    const checked = source?.connector?.checked as { readonly refresh: PlannedRefresh } | undefined;
    return checked === undefined ? [] : explainServerView(view, checked.refresh);
  });
}

export function explainEngineView(view: Named, key: readonly string[]): ExplainedView {
  return {
    name: `${view.schema}.${view.name}`,
    method: 'engine',
    key,
    reason: null,
    wholeReason: null,
    estimatedCost: null,
    missingIndexes: [],
    innerMaterializedViews: view.innerMaterializedViews ?? [],
  };
}

export function explainServerView(view: Named, refresh: PlannedRefresh): ExplainedView {
  const { kind, reason, ...details } = refresh;
  return {
    name: `${view.schema}.${view.name}`,
    method: kind,
    reason: view.server?.reason ?? null,
    wholeReason: reason,
    ...details,
  };
}

/** The key of an output that copies the view, if there is one. */
function resultKey({ queries = [] }: JobSpec, { path }: StoredView): readonly string[] {
  const outputs = queries.flatMap<QueryResults>(({ plan }) => plan?.outputs ?? plan ?? []);
  return outputs.find(({ view, isBag }) => view === path && !isBag)?.key ?? [];
}

export function methodText({ method, key }: Pick<ExplainedView, 'method' | 'key'>): string {
  const texts = {
    engine: 'maintained by the engine',
    key: `refreshed by the server for each changed (${key.join(', ')})`,
    whole: 'refreshed whole by the server after a change',
    timer: 'refreshed whole by the server on a timer',
  };
  return texts[method];
}

/** A notice for each view that goes to the server without the user having asked for that. */
export function notesOnServerViews(spec: JobSpec): string[] {
  return explainViews(spec)
    .filter(({ reason }) => reason !== null)
    .map(
      (view) =>
        `the view ${view.name} is ${methodText(view)}, because the engine cannot maintain it: ${view.reason}`,
    );
}
