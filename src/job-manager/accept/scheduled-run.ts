/**
 * Lists the input of a new job and resolves it, so that a *scheduled run* continues the runs before it: one with
 * `again: new-files`, or whose source starts at an acknowledged position, as with Kafka's `start=group`.
 *
 * It inherits the files that they have read (`new-files.ts`), their dead letters and, if it needs any, their state
 * (`state-needs.ts`). Any other job only passes those on.
 */

import type { SubmitRequest } from '../../api/index.ts';
import { resolveInputLists } from '../../connectors/index.ts';
import { fault } from '../../core/index.ts';
import type { FileSystem } from '../../hydfs/index.ts';
import {
  earlierStateFileName,
  isTable,
  type JobSpec,
  keepsState,
  LOAD_FEATURE,
  planJob,
  sinkSpecs,
  supportsAll,
} from '../../job/index.ts';
import type { ResolvedJob } from '../../job-compiler/index.ts';
import {
  connectorHost,
  type OpenedJob,
  type ResolveJobOptions,
  refusePartialTables,
  resolveJob,
  undeclaredTables,
} from '../../job-compiler/index.ts';
import type { Leader } from '../../leader/index.ts';
import type { AcceptedSinks } from '../runs/accept-sinks.ts';
import type { KnownJobs } from '../runs/known-jobs.ts';
import { reloadAdvice } from '../runs/row-holders.ts';
import { removeFile } from '../stored/job-disk.ts';
import { checkJoinedTables, type JoinedTables } from './changed-tables.ts';
import {
  checkExports,
  checkTables,
  checkUpserts,
  type KnownRuns,
  startWithoutState,
} from './continued-results.ts';
import { isScheduledLoad, previousQueries } from './continued-sources.ts';
import {
  dropOptions,
  runOfEarlierState,
  seedEarlierState,
  stateMissing,
  stepsWithState,
} from './earlier-state.ts';
import { type FileChoices, InputReview, skippedBy } from './input-review.ts';
import { checkTotals, missingFiles } from './loaded-input.ts';
import { inheritHistory } from './new-files.ts';
import { checkVariables } from './own-variables.ts';
import { resolveWithState, type StatefulRun, type StateNeed, stateNeed } from './state-needs.ts';
import { lostFile } from './unrecorded-files.ts';

type Options = ResolveJobOptions & {
  readonly fs: FileSystem;
  readonly known: KnownJobs;
  readonly leader: Leader;
};

type Command = { readonly id: string; readonly overwrite?: boolean | undefined } & FileChoices &
  Partial<Pick<SubmitRequest, 'stateless' | 'dropState' | 'restart' | 'replaceRows' | 'ownOnly'>>;

export interface FreshRun {
  readonly command: Command;
  readonly job: OpenedJob;
  /** The spec of `job`, with what it inherits as a rebuild. */
  readonly spec: JobSpec;
  /** The job as the command or job file defines it, without the sinks that its scripts declare. */
  readonly written: JobSpec;
  readonly destinations: AcceptedSinks;
  /** It inherits nothing. */
  readonly isReset: boolean;
}

export async function resolveRun(
  options: Options,
  run: FreshRun,
): Promise<ResolvedJob & { readonly skipsSeen: boolean; readonly reload: string }> {
  const { fs, known } = options;
  const { command, spec, written, destinations, isReset } = run;
  const { id, requireUnchanged = false } = command;
  const inherited = await inheritHistory(options, { id, spec, written, requireUnchanged }, isReset);
  const { seen, earlier } = inherited;
  const previous = isReset ? null : known.newest(spec.name);
  const review = seen && new InputReview(seen, await skippedBy(fs, previous), command);
  const listed = await resolveInputLists(fs, id, spec, review);
  const listedJob = { id, spec: listed.spec };
  if (seen !== null) await refusePartialTables(listedJob, run.job.streams, fs);
  const job = { ...run.job, previous: previousQueries(known, spec.name) };
  const bounded = await resolveJob(id, job, listed.spec.sources, options);
  const skipsSeen = seen !== null;
  const isScheduled = skipsSeen || isScheduledLoad({ id, spec: bounded.spec });
  const mayStartOver = command.restart || command.replaceRows || options.isRebuild;
  if ((isReset || !isScheduled) && !mayStartOver)
    await checkTotals(fs, { id, spec: bounded.spec }, earlier, command.overwrite === true);

  const loaded = skipsSeen || command.replaceRows ? earlier.files : [];
  const missing = await missingFiles(fs, listedJob, { loaded, isListed: skipsSeen });
  const reload = reloadAdvice(bounded.spec, missing);
  const stateless = { id, job, listed: listed.spec, bounded, skipsSeen };
  const stateful = command.stateless ? null : await withState(options, command, stateless);
  const resolved = stateful?.resolved ?? bounded;
  const hasRead = previous !== null && inherited.isRead;
  if (previous !== null && isScheduled && command.restart !== true) {
    const runs = { previous, hasRead, hasState: Boolean(stateful?.saved), reload };
    await checkEarlierResults(options, { ...run, spec: resolved.spec }, runs, skipsSeen);
  }
  review?.check(resolved.spec);
  const notes = [...inherited.notes, ...listed.notes];
  if (isReset && missing !== null) notes.push(`${missing}, so this reload lacks those rows`);
  const hasLoaded = seen === null ? hasRead && isScheduledLoad(previous) : !seen.isEmpty;
  if (stateful === null) {
    if (isScheduled) await discardState(fs, command, reload);
  } else if (stateful.saved !== null) {
    checkUpserts(resolved.spec, destinations, { saved: stateful.saved, reload });
  } else if (hasLoaded && !dropsAll(command, stateful.need.steps)) {
    const lacking = { need: stateful.need, seen, reload };
    notes.push(...(await startWithoutState(fs, { id, spec: resolved.spec }, lacking)));
  } else if (previous !== null && !mayStartOver && !dropsAll(command, stateful.need.steps)) {
    const lost = await lostFile(fs, previous, listedJob);
    if (lost !== null) {
      const problem = `they kept no state, and their file ${lost} is gone; put it back, or pass ${dropOptions(stateful.need.steps)} once to start with empty state`;
      throw stateMissing(resolved.spec, problem, { reload, saved: null });
    }
  }
  const continuing = {
    ...run,
    isScheduled,
    tables: inherited.tables,
    reload,
    need: stateful?.need ?? null,
  };
  const carried = await carriedFacts(options, { ...continuing, spec: resolved.spec }, notes);
  return {
    ...resolved,
    spec: { ...resolved.spec, ...carried },
    notes: [...notes, ...resolved.notes],
    skipsSeen,
    reload,
  };
}

interface Continuing extends Pick<FreshRun, 'command' | 'job' | 'spec'> {
  readonly isScheduled: boolean;
  readonly tables: JoinedTables;
  readonly need: StateNeed | null;
  readonly reload: string;
}

/** What the spec records for the next run. Tables record its number too (`connectors/sql/load-mark.ts`). */
async function carriedFacts(
  { fs, known, leader }: Options,
  { command, job, spec, isScheduled, tables, need, reload }: Continuing,
  notes: string[],
): Promise<Pick<JobSpec, 'load' | 'joinedTables' | 'continuesVariables'>> {
  if (!leader.nodes().every((node) => supportsAll(node, [LOAD_FEATURE]))) return {};
  const { id, stateless, dropState = [] } = command;
  let load = known.newest(spec.name)?.spec.load;
  if (isScheduled && sinkSpecs(spec).some(isTable))
    load = { id: load?.id ?? id, run: (load?.run ?? 0) + 1 };
  const isContinued = isScheduled && !stateless;
  const undeclared = undeclaredTables(spec, job.streams);
  const joinedTables = isContinued
    ? await checkJoinedTables(fs, spec, { undeclared, earlier: tables })
    : tables;
  if (isContinued)
    notes.push(...(await checkVariables(fs, spec, { id, job, need, dropState, reload })));
  const hasSteps = job.streams.some((stream) => stream !== null);
  return {
    ...(load && { load }),
    ...(joinedTables.length > 0 && { joinedTables }),
    ...(isContinued && hasSteps && { continuesVariables: true }),
  };
}

/** A scheduled run that keeps no state ends the one that it has inherited. @throws RUN_STATE_DISCARDED */
async function discardState(fs: FileSystem, command: Command, reload: string): Promise<void> {
  const saved = await runOfEarlierState(fs, command.id);
  if (saved === null) return;
  const steps = stepsWithState(saved.spec);
  if (dropsAll(command, steps)) return removeFile(fs, earlierStateFileName(command.id));
  const undo = command.stateless ? 'leave out --stateless' : 'undo the change';
  const { name } = saved.spec;
  throw fault('RUN_STATE_DISCARDED', { name, undo, reload, drop: dropOptions(steps) });
}

/** The job as one that keeps its state, and the run whose state it starts with. Null if it needs none. */
async function withState(
  options: Options,
  command: Command,
  run: Omit<StatefulRun, 'need' | 'saved'>,
): Promise<{ resolved: ResolvedJob; need: StateNeed; saved: JobSpec | null } | null> {
  const { id, job, bounded, skipsSeen } = run;
  const need = stateNeed(bounded, job, skipsSeen);
  if (need === null) return null;
  if (dropsAll(command, need.steps)) await removeFile(options.fs, earlierStateFileName(id));
  const saved = (await runOfEarlierState(options.fs, id))?.spec ?? null;
  const resolved = await resolveWithState(options, { ...run, need, saved });
  // Over followed input, an operator may need no state. The joins of a stored plan are not reported again.
  const isNeeded = need.hasJoin || stateNeed(resolved, job, skipsSeen) !== null;
  return isNeeded ? { resolved, need, saved } : null;
}

function dropsAll({ dropState = [] }: Command, steps: readonly string[]): boolean {
  return steps.every((step) => dropState.includes(step));
}

async function checkEarlierResults(
  options: Options,
  { command, spec, written, destinations }: FreshRun,
  runs: KnownRuns,
  skipsSeen: boolean,
): Promise<void> {
  const { fs } = options;
  const { previous, hasRead } = runs;
  const job = { id: command.id, spec };
  const continuesGroup = hasRead && isScheduledLoad(job) && isScheduledLoad(previous);
  // `-o` replaces its file by default, but a job file has asked for it.
  const mayReplace =
    !command.ownOnly && sinkSpecs(written).every(({ again }) => again === 'replace');
  if (continuesGroup && !mayReplace) await checkExports(fs, job, { previous, destinations });
  const host = connectorHost(options, job.id);
  await checkTables({ fs, host }, job, {
    ...runs,
    hasRead: continuesGroup || (hasRead && skipsSeen),
  });
}

/**
 * Gives a job whose spec is complete the state that it has inherited, if it keeps any.
 * @param reload for messages, how to load all input again
 */
export async function continueState(
  options: Options,
  { id, dropState }: Pick<Command, 'id' | 'dropState'>,
  spec: JobSpec,
  reload = reloadAdvice(spec, null),
): Promise<void> {
  if (keepsState(spec)) await seedEarlierState(options, planJob(id, spec), { dropState, reload });
}
