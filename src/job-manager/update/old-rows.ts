/**
 * What an edit means for the rows that the Python steps around a query have made. `update`, a `run` that resumes,
 * `run --from` and `dlq retry` all ask here.
 *
 * 1. Any change of the job's scripts, arguments or variables counts, because a step may depend on all of them.
 * 2. A job that holds such rows is rebuilt. With `--keep-state`, the rows stay.
 * 3. If it cannot be rebuilt, a query keeps its rows as any stateful step does: each record is processed once, by the old
 *    code or by the new. Released programs rely on that. With steps that pass changes, before or after a query, the edit is
 *    refused instead, because they would have to retract rows that they have not made.
 * 4. The digest of a query covers the text of its Python functions, but not what they import or read when they are called.
 *    So a change of anything but a script counts for them, and is refused like an edit of the query.
 */
import { normalize } from 'node:path';
import { type Fault, fault, isFault } from '../../core/index.ts';
import type { JobPlan, JobSpec } from '../../job/index.ts';
import { isFollowed } from '../results/open-results.ts';
import { keepsRows, queriesAfterSteps, sinksAfterSteps } from '../runs/row-holders.ts';
import { type RebuildOptions, rebuildObstacle } from './rebuild-obstacle.ts';

const RUNS_TO_ITS_END =
  'a bounded job is not rebuilt while it runs; use --restart to recompute them';

export interface Edit {
  /** Both count, because the edit may add the first step or remove the last. */
  readonly specs: readonly [before: JobSpec, now: JobSpec];
  /** What has changed (1); nothing if this is empty. */
  readonly edited: readonly string[];
  readonly keepState?: boolean | undefined;
  readonly isRunning?: boolean;
}

export type OldRows =
  | { readonly kind: 'keep'; readonly warnings: readonly string[] }
  /** `need` is an EDIT_NEEDS_REBUILD, for a caller that leaves the rebuild to its own caller. */
  | { readonly kind: 'rebuild'; readonly need: Fault };

/**
 * @param plan the job whose logs have the positions of the sources
 * @throws EDIT_KEEPS_ROWS (2)
 */
export async function judgeOldRows(
  options: RebuildOptions,
  plan: JobPlan,
  { specs, edited, keepState, isRunning }: Edit,
): Promise<OldRows> {
  const caller = callerIn(specs, edited);
  const holder = holderIn(specs) ?? caller;
  if (edited.length === 0 || holder === undefined) return { kind: 'keep', warnings: [] };
  const changed = `${edited.join(', ')} ${edited.length === 1 ? 'has' : 'have'} changed`;
  const warning = `warning: ${changed}, but ${holder} keeps the rows that the old steps made`;
  if (keepState) return { kind: 'keep', warnings: [warning] };
  const change = `${changed}, and ${holder} holds rows that the old steps made`;
  const need = fault('EDIT_NEEDS_REBUILD', { name: plan.spec.name, change });
  const obstacle = await rebuildObstacle(options, plan);
  if (caller !== undefined || specs.some(passesChanges)) {
    if (obstacle !== null) throw cannotRebuild(need, obstacle);
    return { kind: 'rebuild', need };
  }
  const reason = obstacle ?? (isRunning && !isFollowed(plan) ? RUNS_TO_ITS_END : null);
  if (reason === null) return { kind: 'rebuild', need };
  return { kind: 'keep', warnings: [`${warning}, because ${reason}`] }; // (3)
}

/** Code that cannot be compared may be unchanged, so it is rebuilt if possible, but never refused. */
export async function judgeUnknownCode(
  options: RebuildOptions,
  plan: JobPlan,
  { specs, keepState }: Omit<Edit, 'edited'>,
): Promise<OldRows> {
  const holder = holderIn(specs);
  if (holder === undefined) return { kind: 'keep', warnings: [] };
  const change = `the savepoint does not say which steps made the rows of ${holder}`;
  if (keepState || (await rebuildObstacle(options, plan)) !== null)
    return { kind: 'keep', warnings: [`warning: ${change}; those rows are kept`] };
  return { kind: 'rebuild', need: fault('EDIT_NEEDS_REBUILD', { name: plan.spec.name, change }) };
}

function holderIn(specs: Edit['specs']): string | undefined {
  const [query] = specs.flatMap(queriesAfterSteps);
  return specs.flatMap(sinksAfterSteps).at(0) ?? (query && `the query ${query}`);
}

/** 3. */
function passesChanges(spec: JobSpec): boolean {
  const { queries = [] } = spec;
  return sinksAfterSteps(spec).length > 0 || queries.some((query) => query.hasChangesFromSteps);
}

/** 4. */
function callerIn(
  [, { stages, queries }]: Edit['specs'],
  edited: Edit['edited'],
): string | undefined {
  if (edited.every((name) => stages.some(({ run }) => normalize(run) === name))) return undefined;
  const query = queries?.find((one) => one.callsFunctions && keepsRows(one));
  return query && `the query ${query.step}`;
}

export function rebuildNote(need: Fault): string {
  return `${need.parameters.change}, so the job is rebuilt`;
}

/** Handles the failure of the rebuild that `need` has asked for. */
export function refusalOf(need: Fault): (error: unknown) => never {
  return (error) => {
    if (!isFault(error, 'VERSION_REFUSED')) throw error;
    throw cannotRebuild(need, String(error.parameters.obstacle));
  };
}

function cannotRebuild({ parameters: { name, change } }: Fault, obstacle: string): Fault {
  return fault('EDIT_KEEPS_ROWS', { name, change, obstacle });
}
