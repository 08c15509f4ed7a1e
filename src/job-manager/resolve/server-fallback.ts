/**
 * Resolves a job again, with the server computing the views that the engine has refused.
 *
 * Most limits of the engine are known before a job has its sources. Those of the compiler, and of the columns that a
 * plan reads, show only later. Each further try has fewer views in the engine, so the tries end.
 */
import type { FileSystem } from '../../hydfs/index.ts';
import { pipedEndFileName, pipedInputFileName, refusedViewsOf, viewsOf } from '../../job/index.ts';
import { type DescribedJob, describeJob } from '../streams/describe-job.ts';
import { connectorHost } from './external-systems.ts';
import type { ResolveJobOptions } from './resolve-job.ts';

/** What `resolve` returns for `job`, or for the job with other methods. */
export async function withServerFallback<Job extends DescribedJob, Result>(
  id: string,
  job: Job,
  options: ResolveJobOptions,
  resolve: (job: Job) => Promise<Result>,
): Promise<Result> {
  const { fs, clock } = options;
  const chosen = viewsOf(job.streams.filter((stream) => stream !== null));
  const inEngine = chosen.filter(({ server }) => server === undefined);
  if (inEngine.length === 0) return resolve(job);
  const files = await storedFiles(fs, id, job);
  try {
    return await resolve(job);
  } catch (error) {
    const refused = refusedViewsOf(error) ?? {};
    if (!inEngine.some(({ path }) => path in refused)) throw error;
    // Lists of input files are stored by the number of their source, which will change.
    for (const file of await storedFiles(fs, id, job)) {
      if (!files.includes(file)) await fs.remove(file);
    }
    const host = connectorHost(options, id);
    const origin = { kind: 'database', id, host, refused, chosen, followed: chosen } as const;
    const { streams, spec } = await describeJob(job.written, job.commands, { clock }, origin);
    const next = { ...job, streams, spec: { ...job.spec, ...spec } };
    return withServerFallback(id, next, options, resolve);
  }
}

/** The files of the job, except for stdin, which its client may be storing meanwhile. */
async function storedFiles(fs: FileSystem, id: string, job: DescribedJob): Promise<string[]> {
  const piped = job.written.sources.flatMap((_, i) => [
    pipedInputFileName(id, i),
    pipedEndFileName(id, i),
  ]);
  return (await fs.list(`jobs/${id}/`)).filter((file) => !piped.includes(file));
}
