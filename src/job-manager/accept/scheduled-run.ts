/**
 * Lists the input of a new job and resolves it, so that a *scheduled run* continues the runs before it: one with
 * `again: new-files`, or whose source starts at an acknowledged position, as with Kafka's `start=group`.
 *
 * It inherits the files that they have read (`new-files.ts`), their dead letters and, if it needs any, their state
 * (`state-needs.ts`). Any other job only passes those on.
 */

import type { SubmitRequest } from '../../api/index.ts';
import { resolveInputLists } from '../../connectors/index.ts';
import type { FileSystem } from '../../hydfs/index.ts';
import {
  earlierStateFileName,
  type JobPlan,
  type JobSpec,
  keepsState,
  planJob,
  sinkSpecs,
} from '../../job/index.ts';
import { connectorHost } from '../resolve/external-systems.ts';
import type { ResolvedJob } from '../resolve/passes.ts';
import { type OpenedJob, type ResolveJobOptions, resolveJob } from '../resolve/resolve-job.ts';
import type { AcceptedSinks } from '../runs/accept-sinks.ts';
import type { KnownJobs } from '../runs/known-jobs.ts';
import { removeFile } from '../stored/job-disk.ts';
import { refusePartialTables } from '../streams/lookup-tables.ts';
import {
  checkExports,
  checkTables,
  checkUpserts,
  reloadAdvice,
  startWithoutState,
} from './continued-results.ts';
import { isScheduledLoad, previousQueries } from './continued-sources.ts';
import { runOfEarlierState, seedEarlierState } from './earlier-state.ts';
import { type FileChoices, InputReview, skippedBy } from './input-review.ts';
import { inheritHistory } from './new-files.ts';
import { resolveWithState, type StatefulRun, type StateNeed, stateNeed } from './state-needs.ts';

type Options = ResolveJobOptions & { readonly fs: FileSystem; readonly known: KnownJobs };

type Command = { readonly id: string } & FileChoices &
  Partial<Pick<SubmitRequest, 'stateless' | 'dropState' | 'restart' | 'ownOnly'>>;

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
): Promise<ResolvedJob & { readonly skipsSeen: boolean }> {
  const { fs, known } = options;
  const { command, spec, written, destinations, isReset } = run;
  const { id, requireUnchanged = false } = command;
  const inherited = await inheritHistory(options, { id, spec, written, requireUnchanged }, isReset);
  const { seen } = inherited;
  const previous = isReset ? null : known.newest(spec.name);
  const review = seen && new InputReview(seen, await skippedBy(fs, previous), command);
  const listed = await resolveInputLists(fs, id, spec, review);
  if (seen !== null) await refusePartialTables({ id, spec: listed.spec }, run.job.streams, fs);
  const job = { ...run.job, previous: previousQueries(known, spec.name) };
  const bounded = await resolveJob(id, job, listed.spec.sources, options);
  const skipsSeen = seen !== null;
  const hasRead = previous !== null && inherited.isRead;
  if (hasRead && command.restart !== true)
    await checkEarlierResults(options, run, { bounded: bounded.spec, previous, skipsSeen });

  const stateless = { id, job, listed: listed.spec, bounded: bounded.spec, skipsSeen };
  const stateful = command.stateless ? null : await withState(options, command, stateless);
  const resolved = stateful?.resolved ?? bounded;
  review?.check(resolved.spec);
  const notes = [...inherited.notes, ...listed.notes];
  const hasLoaded = seen === null ? hasRead && isScheduledLoad(previous) : !seen.isEmpty;
  if (stateful?.saved) {
    checkUpserts(resolved.spec, stateful.saved, destinations);
  } else if (stateful !== null && hasLoaded && !dropsAll(command, stateful.need)) {
    const { need } = stateful;
    notes.push(...(await startWithoutState(fs, { id, spec: resolved.spec }, { need, seen })));
  }
  return { ...resolved, notes: [...notes, ...resolved.notes], skipsSeen };
}

/** The job as one that keeps its state, and the run whose state it starts with. Null if it needs none. */
async function withState(
  options: Options,
  command: Command,
  run: Omit<StatefulRun, 'need' | 'saved'>,
): Promise<{ resolved: ResolvedJob; need: StateNeed; saved: JobSpec | null } | null> {
  const { id, job, bounded, skipsSeen } = run;
  const likely = stateNeed(bounded, job, skipsSeen);
  if (likely === null) return null;
  if (dropsAll(command, likely)) await removeFile(options.fs, earlierStateFileName(id));
  const saved = (await runOfEarlierState(options.fs, id))?.spec ?? null;
  const resolved = await resolveWithState(options, { ...run, need: likely, saved });
  const need = stateNeed(resolved.spec, job, skipsSeen);
  return need && { resolved, need, saved };
}

function dropsAll({ dropState = [] }: Command, { steps }: StateNeed): boolean {
  return steps.every((step) => dropState.includes(step));
}

async function checkEarlierResults(
  options: Options,
  { command, written, destinations }: FreshRun,
  { bounded, previous, skipsSeen }: { bounded: JobSpec; previous: JobPlan; skipsSeen: boolean },
): Promise<void> {
  const { fs } = options;
  const job = { id: command.id, spec: bounded };
  const continuesGroup = isScheduledLoad(job) && isScheduledLoad(previous);
  // `-o` replaces its file by default, but a job file has asked for it.
  const mayReplace =
    !command.ownOnly && sinkSpecs(written).every(({ again }) => again === 'replace');
  if (continuesGroup && !mayReplace) await checkExports(fs, job, { previous, destinations });
  if (continuesGroup || skipsSeen)
    await checkTables({ fs, host: connectorHost(options, job.id) }, job, previous);
}

/** Gives a job whose spec is complete the state that it has inherited, if it keeps any. */
export async function continueState(
  options: Options,
  { id, dropState }: Pick<Command, 'id' | 'dropState'>,
  spec: JobSpec,
): Promise<void> {
  if (!keepsState(spec)) return;
  await seedEarlierState(options, planJob(id, spec), { dropState, reload: reloadAdvice(spec) });
}
