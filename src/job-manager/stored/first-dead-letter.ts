import { isFault, truncate } from '../../core/index.ts';
import {
  type DeadLetterLine,
  deadLettersFileName,
  openLetterFilter,
  readDeadLetters,
} from '../../job/index.ts';

/** Characters of an input and of a trace that are kept: enough to show, however long they are. */
const TEXT_CHARS_MAX = 16 * 1024;

/** What reads a file of HyDFS from its beginning: a file system, or a service. */
export interface DeadLetterReader {
  read(name: string): AsyncIterable<Uint8Array>;
}

/** The first dead letter of `job`, or of its stage named `stage`, that is open; null for none. */
export async function firstDeadLetter(
  files: DeadLetterReader,
  job: string,
  stage?: string,
): Promise<DeadLetterLine | null> {
  try {
    const isOpen = await openLetterFilter(files, job);
    let number = 0;
    for await (const letter of readDeadLetters(files.read(deadLettersFileName(job)))) {
      number += 1;
      if (!isOpen(number)) continue;
      if (stage !== undefined && letter.stage !== stage) continue;
      const { value, trace } = letter;
      return {
        ...letter,
        value: truncate(value, TEXT_CHARS_MAX),
        trace: trace.slice(-TEXT_CHARS_MAX),
      };
    }
  } catch (error) {
    if (!isFault(error, 'FILE_MISSING')) throw error;
  }
  return null;
}
