/**
 * Reads small files whole and ahead, several side by side: opening thousands of them one after the other takes
 * far longer than what is in them.
 */
import type { JobSpec } from '../../job/index.ts';
import { readSmallFile } from '../local-input.ts';
import { fileLocation } from '../locations.ts';
import type { SourceInput } from '../source-input.ts';
import type { SetFile } from '../text/text-source.ts';

const FILES_AHEAD = 16;
/** A file of more is read where it is. */
const SMALL_BYTES = 1024 * 1024;

export class ReadAhead {
  readonly #spec: Pick<JobSpec, 'baseDir' | 'names'>;
  readonly #read = new Map<number, Promise<SourceInput | null>>();

  constructor(spec: Pick<JobSpec, 'baseDir' | 'names'>) {
    this.#spec = spec;
  }

  /**
   * The content of file number `number`; null when that is to be read where it is.
   * @throws SOURCE_MISSING, SOURCE_UNREADABLE
   */
  async take(files: readonly SetFile[], number: number): Promise<SourceInput | null> {
    for (const file of files.slice(number, number + FILES_AHEAD)) {
      const location = fileLocation(this.#spec, file.name);
      const isSmall =
        location.kind === 'local' && file.identity.size <= SMALL_BYTES && file.isSeen !== true;
      if (!isSmall || this.#read.has(file.number)) continue;
      const reading = readSmallFile(location.path, SMALL_BYTES);
      reading.catch(() => undefined); // told when it is taken
      this.#read.set(file.number, reading);
    }
    const content = this.#read.get(number) ?? null;
    this.#read.delete(number);
    return content;
  }
}
