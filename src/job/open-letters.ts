/**
 * The *open* dead letters of a job are those that were neither retried nor dismissed. They decide its exit code.
 *
 *   jobs/<id>/dismissed        = *( number LF )     ; the letters up to the last number are dismissed
 *   jobs/<id>/max-dead-letters = *( count LF )      ; the last line says how many open letters are tolerated
 *
 * Neither changes a result, so neither is part of the stored spec or of the control log.
 */
import { isFault } from '../core/index.ts';
import { type DeadLetterLine, jsonLines, readDeadLetters } from './dead-letter.ts';
import { deadLettersFileName, earlierLettersFileName, retriesFileName } from './job-file-names.ts';
import { isRetried, readRetries } from './retries.ts';

interface Reader {
  read(name: string): AsyncIterable<Uint8Array>;
}

interface Writer extends Reader {
  create(name: string): Promise<unknown>;
  append(name: string, data: Buffer): Promise<unknown>;
}

export interface LetterCounts {
  /** The job's own letters, including the retried and dismissed ones. */
  readonly total: number;
  /** Its own open letters. */
  readonly own: number;
  /** The letters that it has inherited from earlier runs. */
  readonly earlier: number;
}

function dismissedFileName(job: string): string {
  return `jobs/${job}/dismissed`;
}

function limitFileName(job: string): string {
  return `jobs/${job}/max-dead-letters`;
}

export async function countLetters(files: Reader, job: string): Promise<LetterCounts> {
  const isOpen = await openLetterFilter(files, job);
  const counts = { total: 0, own: 0, earlier: 0 };
  for await (const _ of lettersIn(files, deadLettersFileName(job))) {
    counts.total += 1;
    if (isOpen(counts.total)) counts.own += 1;
  }
  for await (const _ of lettersIn(files, earlierLettersFileName(job))) counts.earlier += 1;
  return counts;
}

/** Tells by its number whether one of the job's own letters is open. */
export async function openLetterFilter(
  files: Reader,
  job: string,
): Promise<(number: number) => boolean> {
  const retries = await readRetries(readIfPresent(files, retriesFileName(job)));
  const dismissed = await readDismissed(files, job);
  return (number) => number > dismissed && !isRetried(retries, number);
}

/** The number of the last letter that was dismissed, or 0. */
export function readDismissed(files: Reader, job: string): Promise<number> {
  return readNumber(files, dismissedFileName(job));
}

/** Dismisses the letters up to the one with this number. */
export function storeDismissed(files: Writer, job: string, number: number): Promise<void> {
  return storeNumber(files, dismissedFileName(job), number);
}

/** How many open letters the last command that started or resumed the job has tolerated. */
export function readLetterLimit(files: Reader, job: string): Promise<number> {
  return readNumber(files, limitFileName(job));
}

export function storeLetterLimit(files: Writer, job: string, limit: number): Promise<void> {
  return storeNumber(files, limitFileName(job), limit);
}

async function readNumber(files: Reader, name: string): Promise<number> {
  let last = 0;
  for await (const number of jsonLines<number>(readIfPresent(files, name))) last = number;
  return last;
}

async function storeNumber(files: Writer, name: string, number: number): Promise<void> {
  if (number === (await readNumber(files, name))) return;
  await files.create(name).catch((error: unknown) => {
    if (!isFault(error, 'FILE_EXISTS')) throw error;
  });
  await files.append(name, Buffer.from(`${number}\n`));
}

function lettersIn(files: Reader, name: string): AsyncGenerator<DeadLetterLine> {
  return readDeadLetters(readIfPresent(files, name));
}

async function* readIfPresent(files: Reader, name: string): AsyncGenerator<Uint8Array> {
  try {
    yield* files.read(name);
  } catch (error) {
    if (!isFault(error, 'FILE_MISSING')) throw error;
  }
}
