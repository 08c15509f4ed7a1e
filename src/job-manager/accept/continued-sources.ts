/**
 * Prepares a scheduled load: a job whose sources start at the position that its last run has
 * acknowledged, as with Kafka's `start=group`.
 */
import {
  type ConnectorHost,
  continuedSource,
  startsAtAcknowledged,
} from '../../connectors/index.ts';
import type { FileSystem } from '../../hydfs/index.ts';
import {
  isUpsert,
  type JobPlan,
  type JobSpec,
  readsNewFiles,
  type SinkSpec,
  sinkSpecs,
} from '../../job/index.ts';
import { readAcknowledgement } from '../../worker/index.ts';
import type { KnownJobs } from '../runs/known-jobs.ts';

type Job = Pick<JobPlan, 'id' | 'spec'>;

export function isScheduledLoad(job: Job): boolean {
  return job.spec.sources.some((_, index) => startsAtAcknowledged(job, index));
}

/** Whether repeating the command adds the input that has arrived since. An export needs a new file for that. */
export function loadsNewInput(job: Job): boolean {
  const { spec } = job;
  if (readsNewFiles(spec)) return true;
  if (!isScheduledLoad(job) || spec.sources.some(({ follow }) => follow)) return false;
  const takesMore = (sink: SinkSpec): boolean =>
    sink.again === 'append' || (sink.connector !== undefined && isUpsert(sink));
  return sinkSpecs(spec).every(takesMore);
}

/** Those of a scheduled load's previous run. Retention may have left no record from which to infer their columns. */
export function previousQueries(known: KnownJobs, name: string): JobSpec['queries'] {
  const previous = known.newest(name);
  return previous !== null && isScheduledLoad(previous) ? previous.spec.queries : undefined;
}

/** Whether a run has delivered all results, so that no scheduled load reads its records again. */
export async function isAcknowledged(fs: FileSystem, job: string): Promise<boolean> {
  const stored = await readAcknowledgement(fs, job);
  return stored !== null && stored.kind !== 'due';
}

/** The checked spec of `job`, whose sources continue after the previous run even if their system has forgotten it. */
export async function withContinuedSources(
  { fs, known }: { readonly fs: FileSystem; readonly known: KnownJobs },
  job: Job,
  host: ConnectorHost & { note(text: string): void },
): Promise<JobSpec> {
  const previous = isScheduledLoad(job) ? known.newest(job.spec.name) : null;
  if (previous === null) return job.spec;
  const stored = await readAcknowledgement(fs, previous.id);
  const positions = stored === null || stored.kind === 'due' ? {} : stored.positions;
  const sources = job.spec.sources.map((_, index) =>
    continuedSource(job, index, { job: previous, positions }, host),
  );
  return { ...job.spec, sources: await Promise.all(sources) };
}
