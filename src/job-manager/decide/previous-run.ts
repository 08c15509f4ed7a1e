/**
 * Protects the results of the previous run of a job's name from being lost or duplicated by a new run.
 *
 * 1. Results whose input is gone cannot be computed again, so replacing them needs `--restart`, `--overwrite` or
 *    `--replace-rows`. A local file is copied first.
 * 2. A run that reads the same input again and appends adds the same results again, which needs `--restart` or
 *    `--overwrite`. For an unfinished run `--restart` is not enough, because it could resume instead.
 * 3. `again: new-files` never adds a file to a table or an archive twice. A run is refused if it would read a file that
 *    is loaded, or that a discarded run may have loaded in part. Any other URL gets such a file with `--overwrite`.
 * 4. Without a previous run, the rows of a table may be those of a lost history, so `again: new-files` needs `--restart`.
 *    So does a scheduled run that keeps state, and a followed job with state that upserts. Without state, a consumer
 *    group's own offsets are all that a run needs.
 */
import { type Fault, fault, isFault } from '../../core/index.ts';
import {
  isPipe,
  isTable,
  isUpsert,
  type JobSpec,
  keepsState,
  lookedUpSources,
  ownsRows,
  readsNewFiles,
  type SinkSpec,
  sinkSpecs,
} from '../../job/index.ts';
import { hadOnlyFailed } from '../../leader/index.ts';
import {
  accumulatingOperators,
  dependsOnEarlierRows,
  findingsOf,
  isAppendedTo,
  isReloadable,
} from '../runs/row-holders.ts';
import type { Permissions } from './command.ts';
import type { Facts, OpenedFacts, PreviousRun } from './facts.ts';
import type { StartPlan } from './plan.ts';

/** The Python steps whose results depend on earlier records. */
const ACCUMULATING_KINDS = ['aggregate', 'process', 'unique', 'join'];

interface Verdict {
  readonly obstacles: Fault[];
  readonly backups: StartPlan['backups'][number][];
}

/** A sink of the new job, and what the user has permitted. */
interface Target {
  readonly plan: StartPlan;
  readonly index: number;
  readonly sink: SinkSpec;
  /** An earlier run has sent results to its URL. */
  readonly isDelivered: boolean;
  readonly hasFile: boolean;
  readonly overwrite: boolean;
  /** The user has passed an option to start over. */
  readonly mayStartOver: boolean;
}

export function judgePreviousRun(
  plan: StartPlan,
  previous: PreviousRun | null,
  permissions: Permissions,
  { delivered, outputs }: Pick<OpenedFacts, 'delivered'> & Pick<Facts, 'outputs'>,
): Verdict {
  const { spec, role } = plan;
  const { overwrite = false, restart, replaceRows } = permissions;
  const mayStartOver = Boolean(overwrite || restart || replaceRows);
  const verdict: Verdict = { obstacles: [], backups: [] };
  if (role.kind === 'version') return verdict;
  if (previous === null)
    return mayStartOver ? verdict : { ...verdict, obstacles: obstaclesWithoutHistory(spec) };

  const hasFoundAllInput = Boolean(role.rebuilt?.sources.length); // a rebuild checks that first
  const gone = hasFoundAllInput ? null : previous.gone;
  for (const [index, sink] of sinkSpecs(spec).entries()) {
    const isDelivered = delivered.includes(sink.file);
    const content = outputs?.[index]?.content;
    const hasFile = content !== undefined && !isFault(content) && content.found !== null;
    const target = { plan, index, sink, isDelivered, hasFile, overwrite, mayStartOver };
    const obstacle = obstacleInLoad(target, previous) ?? obstacleToRepeating(target, previous);
    if (obstacle !== null) verdict.obstacles.push(obstacle);
    const before = previous.sinks[index];
    if (gone === null || before === null || !replacesResults(target, previous)) continue;
    if (!mayStartOver)
      verdict.obstacles.push(fault('RESULTS_IRREPLACEABLE', { gone, output: sink.file }));
    else if (sink.connector === undefined) verdict.backups.push(before);
  }
  return verdict;
}

/** Whether the new run overwrites results of the previous one with values that depend on the earlier input (1). */
function replacesResults(target: Target, previous: PreviousRun): boolean {
  const { plan, sink, isDelivered } = target;
  if (sink.connector === undefined) {
    if (!target.hasFile) return false;
    if (!keepsResults(target, previous)) return true;
  } else {
    if (!isDelivered || findingsOf(sink).hasRows === false) return false;
    if (ownsRows(sink)) return true;
  }
  return isUpsert(sink) && hasState(plan.spec);
}

/** Whether a result may depend on more than one record. */
function hasState(spec: JobSpec): boolean {
  const { stages, queries = [] } = spec;
  const steps = stages.flatMap(({ part }) => part?.details ?? []);
  return (
    queries.some((query) => dependsOnEarlierRows(spec, query)) ||
    steps.some(({ kind }) => ACCUMULATING_KINDS.includes(kind)) ||
    stages.some(({ type, part }) => part === undefined && type === 'aggregate')
  );
}

/** Whether a result may depend on earlier records of followed input. A job reads the tables that it joins again. */
function hasFollowedState(spec: JobSpec): boolean {
  const { sources, stages, queries = [] } = spec;
  const lookups = lookedUpSources(spec);
  const followed = sources.filter(
    ({ follow, reload }, index) => follow && reload === undefined && !lookups.includes(index),
  );
  if (followed.length !== 1) return followed.length > 1 && hasState(spec);
  const steps = stages.flatMap(({ part }) => part?.details ?? []);
  return (
    queries.some(({ plan, mayChange }) =>
      plan ? accumulatingOperators(plan).length > 0 : mayChange,
    ) ||
    steps.some(({ kind }) => kind !== 'join' && ACCUMULATING_KINDS.includes(kind)) ||
    stages.some(({ type, part }) => part === undefined && type === 'aggregate')
  );
}

function keepsResults({ plan, index, sink, isDelivered }: Target, previous: PreviousRun): boolean {
  if (sink.connector !== undefined) return isDelivered;
  return hasEnded(previous) && plan.destinations[index].earlier.kind === 'append';
}

/** Refuses to append the results of the same input again (2). */
function obstacleToRepeating(target: Target, previous: PreviousRun): Fault | null {
  const { plan, index, sink, overwrite, mayStartOver } = target;
  const before = previous.sinks[index];
  if (before === null || sink.replacesRows !== undefined || isUpsert(sink)) return null;
  const appends = sink.connector === undefined || isAppendedTo(sink);
  if (!appends || !keepsResults(target, previous)) return null;
  const source = rereadSource(previous, plan.spec);
  const hasJustAskedToAppend = before.sink.again !== sink.again;
  if (source === null || overwrite || hasJustAskedToAppend) return null;
  const wasInterrupted = !hasEnded(previous) && previous.view.state !== 'cancelled';
  if (wasInterrupted) return refusedRestart(previous, sink.file);
  if (mayStartOver || findingsOf(sink).hasRows === false) return null;
  const orReplace = sink.connector ? '' : ' --overwrite to replace them, or';
  return fault('RESULTS_REPEATED', { source, output: sink.file, orReplace });
}

/** Refuses an incremental load that would repeat a file, or continue after a partly loaded one (3). */
function obstacleInLoad(target: Target, previous: PreviousRun): Fault | null {
  const { plan, sink, isDelivered, overwrite, mayStartOver } = target;
  const { reloaded, loaded } = previous;
  const { hasRows } = findingsOf(sink);
  const isAddedTo = isDelivered && !isUpsert(sink) && !ownsRows(sink) && hasRows !== false;
  if (!isAddedTo || plan.role.rebuilt !== null) return null;
  if (reloaded === null) {
    const isPartial = loaded === 'unknown' && !mayStartOver;
    return isPartial ? fault('LOAD_INCOMPLETE', { name: plan.spec.name, url: sink.file }) : null;
  }
  if (hasRows) return refusedReload(plan.spec, previous, { file: reloaded, sink });
  if (overwrite) return null;
  const option = '--overwrite, which sends its results again';
  return fault('FILE_LOADED_TWICE', {
    name: plan.spec.name,
    file: reloaded,
    url: sink.file,
    option,
  });
}

/** (4) */
function obstaclesWithoutHistory(spec: JobSpec): Fault[] {
  const needsHistory = (sink: SinkSpec): boolean => {
    if (keepsState(spec)) return true;
    if (!isUpsert(sink)) return readsNewFiles(spec);
    // `replaced-rows.ts` judges a sink that owns its rows.
    return isTable(sink) && !ownsRows(sink) && !isAppendedTo(sink) && hasFollowedState(spec);
  };
  return sinkSpecs(spec)
    .filter((sink) => findingsOf(sink).hasRows && needsHistory(sink))
    .map(({ file }) => fault('LOAD_HISTORY_UNKNOWN', { name: spec.name, url: file }));
}

function hasEnded({ view }: PreviousRun): boolean {
  return view.state === 'finished' || view.state === 'stopped';
}

function canResume(previous: PreviousRun): boolean {
  const { view } = previous;
  return !hasEnded(previous) && view.state !== 'cancelled' && !hadOnlyFailed(view);
}

function refusedRestart(previous: PreviousRun, url: string): Fault {
  const { name } = previous.view;
  if (canResume(previous)) return fault('RESTART_SENDS_AGAIN', { name, url });
  const problem = `the last run of ${name} failed after it had sent results to ${url}, and they stay there; pass --overwrite if the input is new, or to send them a second time`;
  return fault('USAGE', { problem });
}

function refusedReload(
  spec: JobSpec,
  previous: PreviousRun,
  { file, sink }: { readonly file: string; readonly sink: SinkSpec },
): Fault {
  const url = sink.file;
  let option = isReloadable(spec)
    ? '--replace-rows once, which first deletes the rows of the table, and keep again=new-files'
    : `--overwrite after emptying the ${isTable(sink) ? 'table' : 'folder'}`;
  if (canResume(previous))
    option += '; to resume the unfinished run instead, repeat its command without --restart';
  return fault('FILE_LOADED_TWICE', { name: spec.name, file, url, option });
}

/** A source whose records the new run processes a second time. */
function rereadSource(previous: PreviousRun, spec: JobSpec): string | null {
  const { view, plan } = previous;
  if (readsNewFiles(spec) && hasEnded(previous)) return null;
  if (readsNewFiles(spec) && previous.loaded !== null) {
    const repeatsDeliveredFile = previous.loaded === 'unknown' && previous.reloaded !== null;
    if (!repeatsDeliveredFile) return null;
  }
  // After a finished run, `again: append` is the user's statement that the files have new content.
  const lookups = lookedUpSources(plan.spec);
  const reread = plan.spec.sources.filter(
    ({ file, follow, reload }, index) =>
      (view.state !== 'finished' || follow) &&
      !(lookups.includes(index) || reload !== undefined) &&
      !(isPipe(file) || previous.continued?.includes(file)),
  );
  return spec.sources.find(({ file }) => reread.some((old) => old.file === file))?.file ?? null;
}
