/**
 * Finds out what other jobs have done to the sinks of a new job, so that `decide` can keep it from
 * duplicating or destroying their results. It looks at the earlier runs of the same name, at the live jobs
 * that write the same URLs, and at the jobs that have already loaded the same input into the same tables.
 */

import { resolve } from 'node:path';
import { repeatingFiles, startsAtAcknowledged } from '../../connectors/index.ts';
import type { FileSystem } from '../../hydfs/index.ts';
import {
  isPipe,
  type JobPlan,
  type JobSink,
  type JobSpec,
  readsNewFiles,
  sinksOf,
  urlScheme,
} from '../../job/index.ts';
import { isAcknowledged } from '../accept/continued-sources.ts';
import { hasOpenLetters } from '../accept/earlier-letters.ts';
import { loadedBy } from '../accept/seen-by.ts';
import type { EarlierLoad, History, PreviousRun } from '../decide/facts.ts';
import { deliveredUrls } from '../resolve/external-systems.ts';
import { outputLength } from '../results/markers.ts';
import { isFollowed } from '../results/open-results.ts';
import { sinkWithFileOf } from '../runs/accept-destination.ts';
import { consumedInput, isListener, positionOf } from '../runs/consumed-input.ts';
import { goneInput } from '../runs/gone-input.ts';
import { addsToTable, findingsOf, withoutOptions } from '../runs/row-holders.ts';
import { hasAddedRows } from '../stored/acknowledge.ts';
import type { InspectOptions } from './options.ts';
import { reloadedFile } from './reloaded-file.ts';

type Job = Pick<JobPlan, 'id' | 'spec'>;

export const NO_HISTORY: History = { previous: null, runs: [], writers: new Map(), loads: [] };

export async function inspectHistory(options: InspectOptions, job: Job): Promise<History> {
  const { known } = options;
  const runs = known
    .named(job.spec.name)
    .flatMap((view) => [view, ...known.pending(view.job)])
    .map((view) => known.planOf(view.job));
  const writers = new Map<string, string>();
  for (const { sink } of sinksOf(job)) {
    const name = sink.connector && known.writerOf(sink.file);
    if (name !== undefined) writers.set(sink.file, name);
  }
  const previous = await previousRun(options, job);
  return { previous, runs, writers, loads: await earlierLoads(options, job) };
}

async function previousRun({ fs, known }: InspectOptions, job: Job): Promise<PreviousRun | null> {
  const view = known.named(job.spec.name).at(0);
  if (view === undefined) return null;
  const plan = known.planOf(view.job);
  const sinks: (JobSink | null)[] = [];
  for (const output of sinksOf(job)) {
    const before = isPipe(output.sink.file) ? null : sinkWithFileOf(plan, output);
    const hasResults = before !== null && (await outputLength(fs, before));
    sinks.push(hasResults ? before : null);
  }
  // A version and a restored job continue the input, so nothing of it is lost to them.
  const startsOver = job.spec.replaces === undefined && job.spec.savepoint === undefined;
  const hasUrls = sinksOf(job).some(({ sink }) => sink.connector !== undefined);
  const loaded = await loadedBy(fs, known, plan);
  const reloaded = hasUrls ? await reloadedFile(fs, job, { view, plan, sinks, loaded }) : null;
  const continued = await continuedSources(fs, job, plan);
  const repeating = readsNewFiles(job.spec) ? await repeatingFiles(fs, job) : [];
  return {
    view,
    plan,
    sinks,
    loaded,
    reloaded,
    repeating,
    ...(continued.length > 0 && { continued }),
    hasFailedRecords: repeating.length > 0 && (await hasOpenLetters(fs, plan)),
    gone: startsOver ? await goneInput(fs, plan) : null,
  };
}

/** The sources of which `job` reads no record whose results `previous` has added to an external sink. */
async function continuedSources(fs: FileSystem, job: Job, previous: JobPlan): Promise<string[]> {
  const sources = job.spec.sources.filter((_, index) => startsAtAcknowledged(job, index));
  if (sources.length === 0) return [];
  const isClean = (await isAcknowledged(fs, previous.id)) || !(await hasAddedRows(fs, previous));
  return isClean ? sources.map(({ file }) => file) : [];
}

/** The jobs that have read the same input as `job`, and added rows to a table to which it would add too. */
async function earlierLoads({ fs, known }: InspectOptions, job: Job): Promise<EarlierLoad[]> {
  const { spec } = job;
  const filled = sinksOf(job)
    .filter((output) => addsToTable(output) && findingsOf(output.sink).hasRows)
    .map(({ sink }) => withoutOptions(sink.file));
  const hasUnrepeatableInput = spec.sources.some(({ file }) => isPipe(file) || isListener(file));
  if (filled.length === 0 || hasUnrepeatableInput) return [];
  const loads: EarlierLoad[] = [];
  for (const earlier of known.plans()) {
    if (!readsAllOf(spec, earlier.spec) && !readsAllOf(earlier.spec, spec)) continue;
    const tables = (await deliveredUrls(fs, earlier)).map(withoutOptions);
    if (!tables.some((table) => filled.includes(table))) continue;
    if (await hasSameInput(fs, earlier, spec)) loads.push({ spec: earlier.spec, tables });
  }
  return loads;
}

/**
 * Whether the input still has the content that `earlier` read. Equal names do not show that: a file may
 * have been replaced, and a database table may have got the next day's rows.
 */
async function hasSameInput(fs: FileSystem, earlier: JobPlan, spec: JobSpec): Promise<boolean> {
  if (earlier.spec.name === spec.name && isFollowed(earlier)) return true;
  if (spec.sources.some(({ file }) => urlScheme(file))) return false;
  const hasLogs = (await positionOf(fs, earlier, 0)) !== null;
  return hasLogs && (await consumedInput(fs, earlier, { comparesAll: true })).gone.length === 0;
}

/**
 * Whether `spec` reads every source of `other`. A subset counts as the same load, because an edit may add
 * or remove a join. A mere overlap does not, because different loads may join the same table.
 */
function readsAllOf(spec: JobSpec, other: JobSpec): boolean {
  const namesOf = ({ sources, baseDir }: JobSpec): string[] =>
    sources.map(({ file }) => (urlScheme(file) ? file : resolve(baseDir, file)));
  const own = new Set(namesOf(spec));
  return namesOf(other).every((name) => own.has(name));
}
