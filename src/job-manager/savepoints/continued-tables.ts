/**
 * A restored query writes only the differences from its saved state, so its sinks must hold the results of the savepoint.
 *
 * 1. A table that another job has taken over is refused, before the restore discards any job.
 * 2. Unless each sink is shown to hold those results (`sink-changes.ts`), the restored job is rebuilt. If it cannot be, it is
 *    refused without `--keep-state`.
 * 3. A new sink that continues no changing results, such as that of a new query, is filled by a rebuild if possible.
 *    Otherwise it gets the later results, like that of any new step.
 * 4. If the saved job may still be running elsewhere, an unchanged table is rebuilt too if possible, because that job
 *    can write until the restored one starts.
 */
import type { SubmitRequest } from '../../api/index.ts';
import { fault } from '../../core/index.ts';
import {
  isUpsert,
  type JobPlan,
  type JobSink,
  type JobSpec,
  namesTable,
  type SinkSpec,
  sinkSpecs,
  sinksOf,
} from '../../job/index.ts';
import { isFollowed } from '../results/open-results.ts';
import { findingsOf, maintainsRows } from '../runs/existing-tables.ts';
import { changingQueryOf } from '../runs/row-holders.ts';
import type { OldRows } from '../update/old-rows.ts';
import { rebuildObstacle } from '../update/rebuild-obstacle.ts';
import { changeOf, isAccountedFor, LACKS_ROWS, type SavedJob } from './sink-changes.ts';

type Options = SavedJob & Pick<SubmitRequest, 'keepState' | 'dropState'>;

interface Difference {
  readonly change: string;
  /** The job may continue without a rebuild (3, 4). */
  readonly isAllowed: boolean;
}

const OUTCOME = 'it gets only the rows that change, so others may be missing or outdated';

/** 1. @throws SAVEPOINT_MISMATCH */
export function refuseTakenTables(spec: JobSpec): void {
  for (const sink of sinkSpecs(spec)) {
    const { owner } = findingsOf(sink);
    if (owner === undefined || sink.ownedBy === undefined || owner.id === sink.ownedBy) continue;
    const problem = `the job ${owner.name} (${owner.id.slice(0, 8)}) has taken over ${sink.file}, so its rows no longer fit the savepoint; to return to earlier code, run or update that job with the code, without --from and --restart`;
    throw fault('SAVEPOINT_MISMATCH', { name: spec.name, problem });
  }
}

export function changingTables(plan: JobPlan): SinkSpec[] {
  return isFollowed(plan) ? sinkSpecs(plan.spec).filter(isChangingTable) : [];
}

function isChangingTable(sink: SinkSpec): boolean {
  return sink.ofQuery === true && namesTable(sink.file) && maintainsRows(sink);
}

/** The sinks in which a followed query keeps its current results. */
export function changingSinks(plan: JobPlan): JobSink[] {
  return (isFollowed(plan) ? sinksOf(plan) : []).filter(
    (output) => isChangingTable(output.sink) || (isUpsert(output.sink) && changingQueryOf(output)),
  );
}

/** 2 to 4. @throws SAVEPOINT_MISMATCH */
export async function judgeLaterRows(options: Options, plan: JobPlan): Promise<OldRows> {
  const { name } = plan.spec;
  const differences: Difference[] = [];
  for (const output of changingSinks(plan)) {
    const difference = await differenceOf(options, output);
    if (difference !== null) differences.push(difference);
  }
  if (differences.length === 0) return { kind: 'keep', warnings: [] };
  const obstacle = options.keepState ? '--keep-state is set' : await rebuildObstacle(options, plan);
  if (obstacle === null) {
    const [{ change }] = differences;
    return { kind: 'rebuild', need: fault('EDIT_NEEDS_REBUILD', { name, change }) };
  }
  const warnings = differences.map(({ change, isAllowed }) => {
    const cause = `${change}, and is not rebuilt, because ${obstacle}`;
    if (isAllowed || options.keepState) return `warning: ${cause}; ${OUTCOME}`;
    const problem = `${cause}; give it the rows that belong to this savepoint, use a newer one, or pass --keep-state to accept that ${OUTCOME}`;
    throw fault('SAVEPOINT_MISMATCH', { name, problem });
  });
  return { kind: 'keep', warnings };
}

async function differenceOf(options: Options, output: JobSink): Promise<Difference | null> {
  const { file, connector } = output.sink;
  const saved = sinksOf(options.saved);
  const own = saved.find(({ sink }) => sink.file === file);
  const carried = own ?? saved.find(({ name }) => name === output.name);
  // The savepoint itself holds the rows of a file.
  if (connector === undefined && carried && carried.sink.connector === undefined) return null;
  const before = predecessorOf(options, output) ?? own;
  if (before === undefined) return { change: `${file} ${LACKS_ROWS}`, isAllowed: true };
  const change = await changeOf(options, { before, output });
  if (change !== null) return { change: `${file} ${change}`, isAllowed: false };
  if (own === undefined || !namesTable(file) || isAccountedFor(options)) return null;
  return { change: `${file} may still be written by the saved job`, isAllowed: true };
}

/** The saved sink whose changing results `output` continues. */
function predecessorOf({ saved, dropState = [] }: Options, output: JobSink): JobSink | undefined {
  const query = changingQueryOf(output);
  if (query === undefined || dropState.includes(query.step)) return undefined;
  const ofQuery = sinksOf(saved).filter((before) => {
    const { step, digest } = changingQueryOf(before) ?? {};
    return step === query.step || digest === query.digest;
  });
  const ofOutput = ofQuery.filter((before) => outputNumber(before) === outputNumber(output));
  const earlier = ofOutput.length > 0 ? ofOutput : ofQuery;
  const kept = sinkSpecs(output.spec).map(({ file }) => file);
  return (
    earlier.find(({ sink }) => sink.file === output.sink.file) ??
    earlier.find(({ sink }) => !kept.includes(sink.file)) ??
    earlier.at(0)
  );
}

/** Which of several outputs of its query a sink takes. */
function outputNumber(output: JobSink): number | undefined {
  return changingQueryOf(output)?.plan?.outputs?.findIndex(({ name }) => name === output.name);
}
