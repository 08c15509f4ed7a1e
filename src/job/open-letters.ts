/**
 * The *open* dead letters of a job are those that were neither retried nor dismissed. They decide its exit code.
 *
 *   jobs/<id>/dismissed        = *( number LF )     ; the letters up to the last number are dismissed
 *   jobs/<id>/max-dead-letters = *( count LF )      ; how many open letters the last command tolerates, or null
 *
 * Neither changes a result, so neither is part of the stored spec or of the control log.
 */
import { isFault } from '../core/index.ts';
import { jsonLines } from './dead-letter.ts';
import { deadLettersFileName, earlierLettersFileName, retriesFileName } from './job-file-names.ts';
import { isRetried, readRetries } from './retries.ts';

const NEWLINE = 0x0a;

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

/** The files that say which dead letters a job has, and which of them are open or tolerated. */
export function letterFileNames(job: string): string[] {
  const names = [
    deadLettersFileName,
    earlierLettersFileName,
    retriesFileName,
    dismissedFileName,
    limitFileName,
  ];
  return names.map((nameOf) => nameOf(job));
}

function dismissedFileName(job: string): string {
  return `jobs/${job}/dismissed`;
}

function limitFileName(job: string): string {
  return `jobs/${job}/max-dead-letters`;
}

export async function countLetters(files: Reader, job: string): Promise<LetterCounts> {
  const isOpen = await openLetterFilter(files, job);
  const total = await countLines(files, deadLettersFileName(job));
  let own = 0;
  for (let number = 1; number <= total; number++) if (isOpen(number)) own += 1;
  return { total, own, earlier: await countLines(files, earlierLettersFileName(job)) };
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
export async function readDismissed(files: Reader, job: string): Promise<number> {
  return (await readNumber(files, dismissedFileName(job))) ?? 0;
}

/** Dismisses the letters up to the one with this number. */
export function storeDismissed(files: Writer, job: string, number: number): Promise<void> {
  return storeNumber(files, dismissedFileName(job), number);
}

/** How many open letters the last command that started or resumed the job has tolerated; null if it has not said. */
export function readLetterLimit(files: Reader, job: string): Promise<number | null> {
  return readNumber(files, limitFileName(job));
}

export function storeLetterLimit(files: Writer, job: string, limit: number | null): Promise<void> {
  return storeNumber(files, limitFileName(job), limit);
}

async function readNumber(files: Reader, name: string): Promise<number | null> {
  let last: number | null = null;
  for await (const number of jsonLines<number | null>(readIfPresent(files, name))) last = number;
  return last;
}

async function storeNumber(files: Writer, name: string, number: number | null): Promise<void> {
  if (number === (await readNumber(files, name))) return;
  await files.create(name).catch((error: unknown) => {
    if (!isFault(error, 'FILE_EXISTS')) throw error;
  });
  await files.append(name, Buffer.from(`${number}\n`));
}

async function countLines(files: Reader, name: string): Promise<number> {
  let lines = 0;
  for await (const piece of readIfPresent(files, name)) {
    for (let end = piece.indexOf(NEWLINE); end >= 0; end = piece.indexOf(NEWLINE, end + 1))
      lines += 1;
  }
  return lines;
}

async function* readIfPresent(files: Reader, name: string): AsyncGenerator<Uint8Array> {
  try {
    yield* files.read(name);
  } catch (error) {
    if (!isFault(error, 'FILE_MISSING')) throw error;
  }
}
