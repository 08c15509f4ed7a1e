/** Counts the dead letters in a job's files. Asked again, it reads only what has been added. */
import type { Service } from '../api/index.ts';
import { deadLettersFileName, earlierLettersFileName } from '../job/index.ts';
import { closedLetters, openLetters } from './open-letters.ts';

const NEWLINE = 10;

export interface StoredLetters {
  /** All letters that this run has stored. */
  readonly total: number;
  /** Those that were neither retried nor dismissed, with the letters of the runs whose results it continues. */
  readonly open: number;
}

/** How many letters the first `bytes` of a file have. */
interface Counted {
  readonly bytes: number;
  readonly letters: number;
}

export class LetterCounter {
  readonly #job: string;
  #own: Counted = { bytes: 0, letters: 0 };
  #earlier: Counted = { bytes: 0, letters: 0 };

  constructor(job: string) {
    this.#job = job;
  }

  async count(service: Service): Promise<StoredLetters> {
    const [total, earlier] = await Promise.all([
      this.#countOwn(service),
      this.#countEarlier(service),
    ]);
    const closed = total === 0 ? 0 : await closedLetters(service, this.#job);
    return { total, open: Math.max(0, total - closed) + earlier };
  }

  /** This file only grows. */
  async #countOwn(service: Service): Promise<number> {
    const name = deadLettersFileName(this.#job);
    let { bytes, letters } = this.#own;
    if ((await lengthOf(service, name)) <= bytes) return letters;
    for await (const chunk of service.read(name, bytes)) {
      bytes += chunk.length;
      for (let at = chunk.indexOf(NEWLINE); at >= 0; at = chunk.indexOf(NEWLINE, at + 1)) letters++;
    }
    this.#own = { bytes, letters };
    return letters;
  }

  async #countEarlier(service: Service): Promise<number> {
    const bytes = await lengthOf(service, earlierLettersFileName(this.#job));
    if (bytes !== this.#earlier.bytes) {
      this.#earlier = { bytes, letters: (await openLetters(service, this.#job)).earlier };
    }
    return this.#earlier.letters;
  }
}

async function lengthOf(service: Service, name: string): Promise<number> {
  return (await service.list(name)).find((file) => file.name === name)?.length ?? 0;
}
