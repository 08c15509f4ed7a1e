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
import { resolveWithState, stateNeed } from './state-needs.ts';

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
  let resolved = await resolveJob(id, job, listed.spec.sources, options);
  const notes = [...inherited.notes, ...listed.notes];
  const skipsSeen = seen !== null;
  const bounded = resolved.spec;
  if (previous !== null && inherited.isRead && command.restart !== true)
    await checkEarlierResults(options, run, { bounded, previous, skipsSeen });

  const need = command.stateless ? null : stateNeed(bounded, job, skipsSeen);
  if (need !== null) {
    const dropsAll = need.steps.every((step) => command.dropState?.includes(step));
    if (dropsAll) await removeFile(fs, earlierStateFileName(id));
    const saved = (await runOfEarlierState(fs, id))?.spec ?? null;
    const stateful = { id, job, listed: listed.spec, bounded, skipsSeen, need, saved };
    resolved = await resolveWithState(options, stateful);
    review?.check(resolved.spec);
    const hasLoaded =
      seen === null
        ? previous !== null && isScheduledLoad(previous) && inherited.isRead
        : !seen.isEmpty;
    if (saved !== null) checkUpserts(resolved.spec, saved, destinations);
    else if (hasLoaded && !dropsAll)
      notes.push(...(await startWithoutState(fs, { id, spec: resolved.spec }, { need, seen })));
  } else {
    review?.check(bounded);
  }
  return { ...resolved, notes: [...notes, ...resolved.notes], skipsSeen };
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
