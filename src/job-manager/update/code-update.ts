/**
 * Gives a job new code.
 *
 *   stage the files -> load and plan them -> load the state into them -> `job-update` in the control log
 *
 * U1  Only the last step changes the job. Until then the old code runs undisturbed, and a refusal or
 *     a crash leaves at most some unused files.
 * U2  After that step the leader completes the update by itself, and so does the next leader.
 * U3  A request that is repeated, because its answer was lost, changes nothing.
 */

import type { Updated, UpdateRequest } from '../../api/index.ts';
import { type ControlLog, type JobRecord, taskKey } from '../../control/index.ts';
import { failpoint, fault, type Random, silentLog } from '../../core/index.ts';
import { type FileSystem, lengthOf } from '../../hydfs/index.ts';
import {
  canonicalJson,
  decodeJobSpec,
  inputLogFileName,
  isStateful,
  type JobPlan,
  type JobSpec,
  nextCode,
  planJob,
  specFingerprint,
  stageOf,
  stageSpecOf,
  UPDATE_FEATURE,
  withSettings,
} from '../../job/index.ts';
import { checkUpdatable, isResting, type Leader } from '../../leader/index.ts';
import { checkLoads, type OperatorCommand } from '../../operator/index.ts';
import { storedState } from '../../worker/index.ts';
import { withDefaultArguments } from '../package/default-arguments.ts';
import { adoptPackage } from '../package/job-package.ts';
import { checkSpec } from '../resolve/check-spec.ts';
import { isOutdated, markOutdated, type Version } from '../runs/script-versions.ts';
import { describeJob } from '../streams/describe-job.ts';
import { warningsOfFixedTables } from '../streams/lookup-tables.ts';
import { withCompleteFiles } from '../streams/query-sources.ts';
import { type CheckStateOptions, checkDropped, checkState } from './check-state.ts';
import { admitCode, isStale } from './loaded-code.ts';
import { judgeOldRows, rebuildNote } from './old-rows.ts';
import { checkTables, withNextGeneration } from './reload-tables.ts';
import { codeOf, replan, unsupportedChange } from './replan.ts';
import { differingSetting, readWritten, storeWritten, type WrittenJob } from './written-job.ts';

export interface CodeUpdateOptions extends CheckStateOptions {
  readonly leader: Leader;
  readonly control: ControlLog;
  readonly fs: FileSystem;
  readonly random: Random;
  readonly specBytesMax?: number;
}

export interface CodeChange extends Omit<UpdateRequest, 'job'> {
  /** The caller has compared how the sources are parsed. */
  readonly hasSameParsing?: boolean;
  /** The scripts and files that differ from those that the job last ran. */
  readonly edited: readonly string[];
  /** The digests from which `edited` was found. */
  readonly judged: Version;
  /** The job stays at rest, so a rebuild can wait until it resumes. */
  readonly mayDefer?: boolean;
}

export interface CodeUpdated extends Updated {
  readonly isDeferred?: boolean;
}

/** @throws EDIT_NEEDS_REBUILD, EDIT_KEEPS_ROWS, JOB_STATE_REFUSED, UPDATE_UNSUPPORTED, OPERATOR_STATE_INCOMPATIBLE, ... */
export async function updateCode(
  options: CodeUpdateOptions,
  record: JobRecord,
  change: CodeChange,
): Promise<CodeUpdated> {
  const { leader, fs } = options;
  const { job } = record;
  const { id, manifest, dropState = [] } = change;
  const stored = decodeJobSpec(record.spec);
  // a retried request changes nothing (U3)
  if (stored.code?.id === id)
    return {
      job,
      revision: stored.code.revision,
      notes: [],
      isDeferred: await isOutdated(fs, job),
    };
  checkUpdatable(record);
  if (stored.names === 'hydfs') leader.requireFeature(UPDATE_FEATURE, 'update a job');
  const code = nextCode(stored.code, id, dropState);
  const before = await readWritten(fs, record);
  const written = nextWritten(stored, before, change);
  if (manifest !== undefined) await adoptPackage(fs, job, { from: id, manifest, code: id });
  const planned = await planCode(options, { id: job, spec: stored }, { ...change, code, written });
  const oldRows = await judgeOldRows(options, planJob(job, stored), {
    specs: [stored, planned.spec],
    edited: [...change.edited, ...(hasOtherSettings(before, written) ? ['a setting'] : [])],
    keepState: change.keepState,
    isRunning: !isResting(record.state),
  });
  const isDeferred = oldRows.kind === 'rebuild';
  if (isDeferred && !change.mayDefer) throw oldRows.need;
  const ofRows = isDeferred ? [`${rebuildNote(oldRows.need)} when it resumes`] : oldRows.warnings;
  const ofTables = [
    ...planned.warnings,
    ...(await checkTables(options, planJob(job, planned.spec), record)),
  ];
  const spec = withNextGeneration(planned.spec);
  checkSpec(spec, options.specBytesMax);
  checkDropped(dropState, stored, spec);
  const plan = planJob(job, spec);
  const notes = await notesOnState(fs, plan, dropState);
  const tasks = plan.tasks.filter(
    ({ stage, index }) => !record.tasks.get(taskKey(stage, index))?.done,
  );
  await checkState(options, { plan, tasks, stateOf: (task) => storedState(fs, task) });
  const isRewritten = written !== null && written !== before;
  const fingerprint = isRewritten ? specFingerprint(written.spec) : record.fingerprint;
  if (isRewritten) await storeWritten(fs, job, written);
  if (isDeferred) await markOutdated(fs, plan);
  else await admitCode(fs, plan, change.judged);
  failpoint('update.checked');
  await leader.update(job, spec, fingerprint);
  failpoint('update.decided');
  return { job, revision: code.revision, notes: [...notes, ...ofTables, ...ofRows], isDeferred };
}

interface NewCode extends Pick<CodeChange, 'hasSameParsing'> {
  readonly code: JobSpec['code'];
  readonly written: WrittenJob | null;
}

/** Loads the new code, and plans it against the stored stages. @throws UPDATE_UNSUPPORTED, OPERATOR_START_FAILED, ... */
export async function planCode(
  options: CodeUpdateOptions,
  { id, spec: stored }: Pick<JobPlan, 'id' | 'spec'>,
  { code, written, hasSameParsing }: NewCode,
): Promise<{ readonly spec: JobSpec; readonly warnings: readonly string[] }> {
  const withCode = (spec: JobSpec): JobSpec => ({ ...spec, ...(code && { code }) });
  const load = (spec: JobSpec) => loadOperators(options, { id, spec: withCode(spec) });
  if (written === null) {
    await load(stored);
    return { spec: withCode(stored), warnings: [] };
  }
  const opened = await withDefaultArguments(written.spec, async (each) => {
    const describe = async () => describeJob(each, await load(each), options.clock);
    const first = await describe();
    return (await isStale(first, options.clock)) ? describe() : first;
  });
  const described = await withCompleteFiles(opened, options.fs, stored);
  const parsing = hasSameParsing === true ? null : written.parsing;
  const { baseDir, files, requirements, envFrom } = written.spec;
  const { envFrom: _, ...planned } = await replan(stored, described, parsing, options.clock);
  return {
    spec: withCode({ ...planned, baseDir, files, requirements, ...(envFrom && { envFrom }) }),
    warnings: warningsOfFixedTables(stored, described.spec, described.streams),
  };
}

function hasOtherSettings(before: WrittenJob | null, now: WrittenJob | null): boolean {
  const [was, is] = [before, now].map((written) =>
    canonicalJson(written?.spec.stages.map(({ run, args, env }) => [run, args, env]) ?? null),
  );
  return was !== is;
}

/** The written job after the change; `before` itself if no job file was given, or an unchanged one. */
function nextWritten(
  stored: JobSpec,
  before: WrittenJob | null,
  { spec, settings }: CodeChange,
): WrittenJob | null {
  if (spec === undefined && settings === undefined) return before;
  if (before === null) {
    const problem = `an earlier release started ${stored.name}, so only its scripts can change; use \`rainstorm update ${stored.name}\``;
    throw fault('USAGE', { problem });
  }
  const given = withSettings(spec ?? before.spec, settings ?? null);
  if (specFingerprint(given) === specFingerprint(before.spec)) return before;
  const setting = differingSetting(withoutCode(before.spec), withoutCode(given));
  if (setting !== null) throw unsupportedChange(stored, setting);
  return { ...before, spec: given };
}

/** A cluster runs uploaded files, so they may come from another folder each time. */
function withoutCode({
  files,
  requirements,
  envFrom,
  retentionMs,
  baseDir,
  ...spec
}: JobSpec): unknown {
  const stages = spec.stages.map((stage) =>
    Object.fromEntries(Object.entries(stage).filter(([key]) => !(key in codeOf(stage)))),
  );
  return { ...spec, stages, ...(spec.names === 'local' && { baseDir }) };
}

async function loadOperators(
  { operators, clock, random }: CodeUpdateOptions,
  job: Pick<JobPlan, 'id' | 'spec'>,
): Promise<OperatorCommand[]> {
  const commands: OperatorCommand[] = [];
  for (const i of job.spec.stages.keys()) commands.push(await operators.of(job, i + 1));
  await Promise.all(
    commands.map((command) => checkLoads({ command, clock, random, logger: silentLog })),
  );
  return commands;
}

/** @throws USAGE if a replay would bring dropped state back */
async function notesOnState(
  fs: FileSystem,
  plan: JobPlan,
  dropState: readonly string[],
): Promise<string[]> {
  const notes = new Set(dropState.map((step) => `the state of ${step} is dropped`));
  for (const task of plan.tasks.filter(({ stage }) => stage > 0)) {
    const { name } = stageOf(plan, task.stage);
    const { logsState, part } = stageSpecOf(plan, task.stage);
    const replays =
      (isStateful(plan, task.stage) && !logsState) ||
      ((await lengthOf(fs, inputLogFileName(task))) ?? 0) > 0;
    if (!replays) {
      if (logsState && part === undefined) {
        notes.add(
          `warning: an earlier release started this job, so a changed key or window in ${name} cannot be detected`,
        );
      }
      continue;
    }
    const why = `${name} keeps state in its own variables, which is rebuilt by replaying its input`;
    const step = dropState.find((each) => part?.steps.includes(each));
    if (step !== undefined)
      throw fault('USAGE', { problem: `--drop-state ${step}: ${why}; use --restart` });
    notes.add(`${why} through the new code; that takes longer the more the job has read`);
  }
  return [...notes];
}
