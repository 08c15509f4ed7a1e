/**
 * The committed prefix of a file, which clients may see: its number of entries and data bytes.
 *
 * T1 The committed position never moves back.
 * T2 The file's length after each uncommitted entry is kept, so the position can advance to any of
 *    them.
 */
export interface LogPosition {
  /** The index after the last included entry. */
  readonly index: number;
  /** The data bytes before `index`. */
  readonly length: number;
}

export class CommittedPosition {
  #place: LogPosition = { index: 0, length: 0 };
  /** Future positions (T2), in order; those before `#start` have been passed. */
  #marks: LogPosition[] = [];
  #start = 0;

  /** The current committed position. */
  get now(): LogPosition {
    return this.#place;
  }

  /** Records the position at which the file ends after a newly placed entry. */
  mark(place: LogPosition): void {
    this.#marks.push(place);
  }

  /** Commits the entries before `index`; the position never moves back (T1). */
  upTo(index: number): LogPosition {
    const from = this.#start;
    while (this.#start < this.#marks.length && this.#marks[this.#start].index <= index) {
      this.#start += 1;
    }
    if (this.#start > from) this.#place = this.#marks[this.#start - 1];
    this.#drop();
    return this.#place;
  }

  /** Keeps only the last mark up to `index`: those entries commit together or not at all. */
  join(index: number): void {
    let last = this.#start - 1;
    while (last + 1 < this.#marks.length && this.#marks[last + 1].index <= index) last += 1;
    if (last > this.#start) this.#start = last;
    this.#drop();
  }

  /** Removing marks shifts the rest, so it waits until half of them have been passed. */
  #drop(): void {
    if (2 * this.#start < this.#marks.length) return;
    this.#marks.splice(0, this.#start);
    this.#start = 0;
  }
}
