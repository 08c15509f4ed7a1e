/**
 * Makes dead letters of the lines of followed files that cannot be records (`BrokenLine`).
 *
 * The letters are logged as part of the source's position, and written once that is durable. The
 * next attempt writes them again, and the file of dead letters drops the repeats.
 */
import { orAborted } from '../../core/index.ts';
import { RejectedRecords } from '../external/rejected-records.ts';
import { routeLines } from '../external/route-lines.ts';
import type {
  RejectedRecord,
  Source,
  SourceEnd,
  SourceOptions,
  SourcePosition,
  SourceRecords,
  SourceStep,
} from '../source.ts';
import { findEnd } from '../source-end.ts';
import type { BrokenLine } from './log-generation.ts';

const PROBLEMS: Readonly<Record<BrokenLine['cause'], string>> = {
  grown: 'was read as a record without its line end, and has grown since',
  truncated: 'had no line end when the file was truncated',
  unended: 'was still incomplete when the job stopped',
  totals:
    'may be a row of totals; skip such rows with `footer` set to 1, or read them as records with 0',
};

interface Rejections {
  /** A job that continues from a savepoint has none of these dead letters. */
  readonly job: string;
  readonly total: number;
  /** Those that may not have been written yet. */
  readonly letters: readonly RejectedRecord[];
}

/** A step that rejects a line. `first` is the number of the next record. */
export async function rejectLine(
  options: SourceOptions,
  first: number,
  { cause, text }: BrokenLine,
): Promise<SourceRecords> {
  const { file } = options.plan.spec.sources[options.index];
  const reason = `the last line of ${file} ${PROBLEMS[cause]}`;
  const id = `${file}:${cause === 'grown' ? first - 1 : first}`;
  return { ...(await routeLines(options, first, [])), rejected: [{ id, value: text, reason }] };
}

/** Wraps a source of followed files, and stores what its steps reject. */
export class RejectingLogs implements Source {
  readonly name: string;
  readonly isReplayable = false;
  readonly splits: Source['splits'];
  readonly #source: Source;
  readonly #writer: RejectedRecords;
  readonly #signal: AbortSignal;
  #rejections: Rejections;
  #durable = Promise.withResolvers<void>();

  private constructor(source: Source, options: SourceOptions, stored: Rejections | undefined) {
    const { fs, clock, plan, index, epoch = 0, signal = new AbortController().signal } = options;
    const job = plan.id;
    this.name = source.name;
    this.splits = source.splits;
    this.#source = source;
    this.#signal = signal;
    const id = `${job}_s${index}`;
    this.#writer = new RejectedRecords({ fs, clock, job, id, epoch, stage: 'source' });
    this.#rejections = stored?.job === job ? stored : { job, total: 0, letters: [] };
    this.#durable.resolve();
  }

  static async open(
    options: SourceOptions,
    open: (options: SourceOptions) => Promise<Source>,
  ): Promise<Source> {
    const { rejections, ...own }: { rejections?: Rejections } = options.from ?? {};
    const source = await open({ ...options, from: options.from && own });
    const isInspected = options.epoch === undefined;
    return isInspected ? source : new RejectingLogs(source, options, rejections);
  }

  get position(): SourcePosition {
    const { position } = this.#source;
    return this.rejected === undefined ? position : { ...position, rejections: this.#rejections };
  }

  get rejected(): number | undefined {
    return this.#rejections.total || undefined;
  }

  committed({ rejections }: { rejections?: Rejections }): void {
    if (rejections?.total === this.#rejections.total) this.#durable.resolve();
  }

  async take(first: number, most: number): Promise<SourceStep> {
    await this.#writeLetters();
    const step = await this.#source.take(first, most);
    if (step.kind === 'records' && step.rejected?.length) {
      const total = this.#rejections.total + step.rejected.length;
      this.#rejections = { ...this.#rejections, total, letters: step.rejected };
      this.#durable = Promise.withResolvers();
    }
    return step;
  }

  async confirm(): Promise<void> {
    await this.#writeLetters();
    await this.#source.confirm();
  }

  async #writeLetters(): Promise<void> {
    const { letters, total } = this.#rejections;
    if (letters.length === 0) return;
    await orAborted(this.#durable.promise, this.#signal);
    this.#signal.throwIfAborted();
    await this.#writer.write(letters, total);
    this.#rejections = { ...this.#rejections, letters: [] };
  }

  get isInTransaction(): boolean {
    return this.#source.isInTransaction === true;
  }

  get isPastFirstEnd(): boolean | undefined {
    return this.#source.isPastFirstEnd;
  }

  get owesLastLine(): boolean {
    return this.#source.owesLastLine === true;
  }

  get checkedAt(): number | undefined {
    return this.#source.checkedAt;
  }

  get warnings(): number {
    return this.#source.warnings ?? 0;
  }

  get bytesRead(): number {
    return this.#source.bytesRead;
  }

  prepareStop(): void {
    this.#source.prepareStop?.();
  }

  unreadBytes(): Promise<number> {
    return this.#source.unreadBytes();
  }

  findEnd(wall: number): Promise<SourceEnd | null> {
    return findEnd(this.#source, wall);
  }

  close(): Promise<void> {
    return this.#source.close();
  }
}
