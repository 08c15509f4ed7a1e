/** Takes the records of a Python generator, which runs ahead in its process. */
import * as z from 'zod';
import type { Timer } from '../../core/index.ts';
import { routeOrReject } from '../external/route-lines.ts';
import type { Source, SourceOptions, SourceStep } from '../source.ts';
import type { PythonFunction } from './python-function.ts';

const POLL_MS = 20;
const LINE_FEED = 10;

/** `position` is that of the last record, in a form that only the package reads. */
const taken = z.object({ position: z.string().nullable(), ended: z.boolean(), idle: z.boolean() });

interface GeneratorPosition {
  readonly saved: string | null;
}

export class GeneratorSource implements Source {
  readonly name: string;
  readonly isReplayable = false;
  readonly bytesRead = 0;
  position: GeneratorPosition;
  /** A generator that has not yielded None may be waiting for a slow server, not for new records. */
  isReachable = false;
  readonly #fn: PythonFunction;
  readonly #task: SourceOptions;
  #timer: Timer | null = null;

  constructor(fn: PythonFunction, task: SourceOptions) {
    this.name = fn.url;
    this.position = (task.from as GeneratorPosition | null) ?? { saved: null };
    this.#fn = fn;
    this.#task = task;
  }

  async take(first: number, most: number): Promise<SourceStep> {
    const { head, data } = await this.#fn.call({ kind: 'take', most, from: this.position.saved });
    const { position, ended, idle } = taken.parse(head);
    this.isReachable = idle || position !== null;
    if (position !== null) {
      const idOf = (index: number): string => `${this.name}@${first + index}`;
      const records = await routeOrReject(this.#task, first, { lines: linesOf(data), idOf });
      this.position = { saved: position };
      return records;
    }
    if (ended) return { kind: 'end' };
    this.#timer = this.#task.clock.timer(POLL_MS, this.#task.arrived);
    return { kind: 'waiting' };
  }

  async unreadBytes(): Promise<number> {
    return 0;
  }

  async confirm(): Promise<void> {}

  close(): Promise<void> {
    this.#timer?.cancel();
    return this.#fn.close();
  }
}

function linesOf(data: Buffer): Buffer[] {
  const lines: Buffer[] = [];
  for (let at = 0, end = data.indexOf(LINE_FEED); end >= 0; end = data.indexOf(LINE_FEED, at)) {
    lines.push(data.subarray(at, end));
    at = end + 1;
  }
  return lines;
}
