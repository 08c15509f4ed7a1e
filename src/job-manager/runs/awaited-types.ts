import type { FileSystem } from '../../hydfs/index.ts';
import { type JobPlan, readWiderTypes, type WiderTypes } from '../../job/index.ts';
import { type EndedJob, jobCause } from '../../leader/index.ts';
import { quotesRequest } from '../../old-formats/index.ts';

/** The request for wider types with which a job has failed; null if it has another cause, or none. */
export async function awaitedTypes(
  fs: Pick<FileSystem, 'read'>,
  { id, spec }: Pick<JobPlan, 'id' | 'spec'>,
  job: EndedJob,
): Promise<WiderTypes | null> {
  const cause = jobCause(job);
  if (cause?.kind !== 'task-failed' || spec.queries === undefined) return null;
  const last = (await readWiderTypes(fs, id)).at(-1);
  if (last?.job !== id || last.code !== spec.code?.id) return null;
  return (cause.needsTypes ?? quotesRequest(job.reason, last)) ? last : null;
}
