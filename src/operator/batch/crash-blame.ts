/**
 * Decides whether the input that a process dies on may become a dead letter.
 *
 * 1. Dropping a marker or a watermark would change the results, and so would dropping the only record that announces
 *    new splits. A record from another part has no text for a dead letter.
 * 2. With event time, a record also releases earlier ones from a buffer, and one of those may be the cause. The
 *    watermark cannot pass such a record, so only a few inputs are blamed while the watermark stands still.
 * 3. A mirror or a table that left out a change would differ from its source from then on.
 */
import type { Watermark } from '../batch-tags.ts';
import type { InputBatch } from '../types.ts';
import type { StreamDescription } from './description.ts';
import { isOpaque, type PartOpening } from './part-opening.ts';

/** Inputs that are blamed while the watermark stands still (2). */
const BLAMED_MAX = 2;

export class CrashBlame {
  readonly #opening: PartOpening;
  #hasEventTime = false;
  #hasMirror = false;
  #hasTable = false;
  #watermark = Number.NEGATIVE_INFINITY;
  #blamed = 0;

  constructor(opening: PartOpening) {
    this.#opening = opening;
  }

  described({ steps, sinks }: Pick<StreamDescription, 'steps' | 'sinks'>): void {
    this.#hasMirror = sinks.some(({ options }) => options.apply === true);
    this.#hasTable = steps.some(({ overTable }) => overTable);
    this.#hasEventTime = steps.some(({ kind, window }) => kind === 'timed' || window);
  }

  advanced({ at }: Watermark): void {
    if (at === null || at <= this.#watermark) return;
    this.#watermark = at;
    this.#blamed = 0;
  }

  /** Null if an input of `batch` may be blamed; otherwise what the process was handling, and why not. */
  objection(batch: Pick<InputBatch, 'tags' | 'count'>): string | null {
    // A mirror that left out a change would differ from its source from then on (3).
    if (this.#hasMirror) return 'a record, and a mirror leaves out no change';
    if (this.#hasTable) return 'a record, and a table leaves out no change';
    const input = this.#untraced(batch);
    return (
      input &&
      `${input}, which was not skipped because the cause may be a timer, a window or an earlier record`
    );
  }

  #untraced({ tags = {}, count }: Pick<InputBatch, 'tags' | 'count'>): string | null {
    if (tags.ended === true) return 'the end of one of its inputs';
    if (tags.restored === true) return 'its postponed results';
    if (tags.marker === true) return 'a change of its watermark';
    if (tags.retry === true) return 'a retried dead letter';
    if (isOpaque(this.#opening, tags)) return 'a record or watermark from an earlier step';
    if (count === 1 && tags.notice?.opened !== undefined) return 'the first record of a new file';
    this.#blamed += 1;
    const isStuck = this.#hasEventTime && this.#blamed > BLAMED_MAX;
    return isStuck ? 'records that were waiting for the watermark' : null;
  }
}
