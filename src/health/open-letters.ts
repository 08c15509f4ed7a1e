/** The dead letters that a job's results lack. */
import type { Service } from '../api/index.ts';
import {
  countLetters,
  earlierLettersFileName,
  type JobSpec,
  type RetryEntry,
  readDeadLetters,
  readDismissed,
  readRetries,
  readsNewFiles,
  retriesFileName,
} from '../job/index.ts';
import { isScheduledLoad } from '../job-manager/index.ts';

export interface OpenLetters {
  readonly own: number;
  /** Those of a savepoint or of the earlier runs of a load, whose results the job continues. */
  readonly earlier: number;
  /** Those of earlier runs over other input. The job only stores them, and its own results do not lack them. */
  readonly kept: number;
}

export async function openLetters(service: Service, job: string): Promise<OpenLetters> {
  const { own, earlier } = await countLetters(service, job);
  if (earlier === 0) return { own, earlier, kept: 0 };
  const spec = await service.spec(job);
  const isLoad = readsNewFiles(spec) || isScheduledLoad({ id: job, spec });
  const continued = isLoad ? earlier : await countRestored(service, job, spec);
  return { own, earlier: continued, kept: earlier - continued };
}

async function countRestored(
  service: Service,
  job: string,
  { savepoint }: JobSpec,
): Promise<number> {
  if (savepoint === undefined) return 0;
  let count = 0;
  for await (const letter of readDeadLetters(service.read(earlierLettersFileName(job)))) {
    if (letter.savepoint === savepoint.id) count += 1;
  }
  return count;
}

/** How many dead letters of the job with this id were retried or dismissed. */
export async function closedLetters(service: Service, job: string): Promise<number> {
  let count = await readDismissed(service, job);
  const dismissed = count;
  for (const [first, last] of (await retriesOf(service, job)).flatMap(({ letters }) => letters))
    count += Math.max(0, last - Math.max(first - 1, dismissed));
  return count;
}

async function retriesOf(service: Service, job: string): Promise<readonly RetryEntry[]> {
  const [file] = await service.list(retriesFileName(job));
  return file === undefined ? [] : readRetries(service.read(file.name));
}
