/** The exit code of a command that leaves a job with dead letters, or with paused tables. */
import type { Service } from '../api/index.ts';
import { fault } from '../core/index.ts';
import { type OpenLetters, openLetters } from '../health/index.ts';
import { pausedTables, readLetterLimit } from '../job/index.ts';
import { listOfTables } from '../job-compiler/index.ts';
import { endedAtSavepoint, type JobView } from '../leader/index.ts';

type CommandFor = (words: readonly string[]) => string;

/** As `missingRecords`. @throws DEAD_LETTERS */
export async function checkDeadLetters(
  service: Service,
  view: JobView,
  commandFor: CommandFor,
): Promise<void> {
  const missing = await missingRecords(service, view, commandFor);
  if (missing !== null) throw missing;
}

/**
 * The error for a job that has more open dead letters than it tolerates, or null.
 * @param commandFor the command line that runs `words` against the same service
 */
export async function missingRecords(
  service: Service,
  view: JobView,
  commandFor: CommandFor,
): Promise<Error | null> {
  const { job, name, state } = view;
  if (state === 'cancelled' && !endedAtSavepoint(view)) return null; // the user has given up its results
  const paused = pausedTables(await service.spec(job));
  if (paused.length > 0) return fault('TABLES_PAUSED', { name, ...listOfTables(paused) });
  const { own, earlier } = await openLetters(service, job);
  const count = own + earlier;
  if (count === 0) return null;
  const limit = (await readLetterLimit(service, job)) ?? (await service.spec(job)).maxDeadLetters;
  if (count <= (limit ?? 0)) return null;
  const list = ['dlq', 'ls', name];
  const lists = [...(own > 0 ? [list] : []), ...(earlier > 0 ? [[...list, '--earlier']] : [])];
  return fault('DEAD_LETTERS', {
    name,
    records: count === 1 ? '1 failed record' : `${count} failed records`,
    count,
    list: lists.map((words) => `\`${commandFor(words)}\``).join(' and '),
    remedy: remedyFor({ own, earlier }),
  });
}

function remedyFor({ own, earlier }: Pick<OpenLetters, 'own' | 'earlier'>): string {
  if (earlier === 0) return 'use `dlq retry` or `dlq dismiss`';
  if (own > 0) return 'use `dlq retry`, which covers only the latest run, or `dlq dismiss`';
  return 'load the corrected records as new input and use `dlq dismiss`, because those of earlier runs cannot be retried';
}
