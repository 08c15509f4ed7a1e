/** The exit code of a command that leaves a job with dead letters. */
import type { Service } from '../api/index.ts';
import { fault } from '../core/index.ts';
import { countLetters, readLetterLimit } from '../job/index.ts';
import type { JobView } from '../leader/index.ts';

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
  { job, name, state }: JobView,
  commandFor: CommandFor,
): Promise<Error | null> {
  if (state === 'cancelled') return null; // the user has given up its results
  const { own, earlier } = await countLetters(service, job);
  const count = own + earlier;
  if (count === 0 || count <= (await readLetterLimit(service, job))) return null;
  const list = ['dlq', 'ls', name];
  const lists = [...(own > 0 ? [list] : []), ...(earlier > 0 ? [[...list, '--earlier']] : [])];
  return fault('DEAD_LETTERS', {
    name,
    records: count === 1 ? '1 failed record' : `${count} failed records`,
    count,
    list: lists.map((words) => `\`${commandFor(words)}\``).join(' and '),
  });
}
