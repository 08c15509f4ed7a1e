/**
 * Wraps a followed source of files, objects or messages that is read again from its start, to
 * rebuild a query or to replace the rows of a table. It has *caught up* when it reaches its goal,
 * which is usually the end that it had when it was opened.
 *
 * 1. Until it has caught up, its records are one transaction. The query waits for the end of that
 *    transaction in each of its sources, so readers never see a partial result.
 * 2. Where the transaction ends depends on timing, so the task logs the records.
 */
import { routeLines } from './external/route-lines.ts';
import type { Source, SourceEnd, SourceOptions, SourcePosition, SourceStep } from './source.ts';
import { findEnd } from './source-end.ts';

/** Called after each step: whether the source has now caught up. */
export type Goal = (step: SourceStep) => Promise<boolean>;

export interface Rereadable {
  readonly source: Source;
  goal(): Promise<Goal>;
}

/** Whether a source at this position has yet to catch up. */
export function isCatchingUp(position: SourcePosition | null): boolean {
  return position === null || 'isCatchingUp' in position;
}

/** The position of the wrapped source, without the flag that this wrapper adds. */
function ownPosition(position: SourcePosition): SourcePosition {
  const { isCatchingUp: _, ...own }: { isCatchingUp?: true } = position;
  return own;
}

/**
 * The goal of reading what the source has now. It is reached when the source has passed that end,
 * or has nothing more to give.
 */
export async function presentEnd(source: Source): Promise<Goal> {
  if (source.isPastFirstEnd !== undefined) return async () => source.isPastFirstEnd === true;
  const end = source.bytesRead + (await source.unreadBytes());
  return async ({ kind }) => {
    if (kind === 'records') return source.bytesRead > end;
    // A source also waits while it is held back for event time, although it has more.
    return source.splits?.isBlocked !== true;
  };
}

/** Like `presentEnd`, for logs, whose files are known only after the first step. */
export function presentEndOfLogs(source: Source): Goal {
  let goal: Goal | undefined;
  return async (step) => {
    goal ??= await presentEnd(source);
    return goal(step);
  };
}

export class RereadSource implements Source {
  readonly name: string;
  readonly isReplayable = false; // the end of the transaction depends on timing (2)
  readonly splits: Source['splits'];
  readonly #source: Source;
  readonly #options: SourceOptions;
  /** Null once it is reached. */
  #goal: Goal | null;
  /**
   * The source has answered `waiting`, but the task got the end of the transaction instead. The
   * next `take` passes that answer on, unless more has arrived.
   */
  #owesWaiting = false;

  private constructor(source: Source, options: SourceOptions, goal: Goal | null) {
    this.name = source.name;
    this.splits = source.splits;
    this.#source = source;
    this.#options = options;
    this.#goal = goal;
  }

  /** @throws REBUILD_INPUT_GONE, and what `open` throws */
  static async open(
    options: SourceOptions,
    open: (options: SourceOptions) => Promise<Rereadable>,
  ): Promise<Source> {
    let reread: RereadSource | null = null;
    const arrived = (): void => {
      if (reread !== null) reread.#owesWaiting = false;
      options.arrived();
    };
    const from = options.from && ownPosition(options.from);
    const { source, goal } = await open({ ...options, from, arrived });
    try {
      reread = new RereadSource(source, options, isCatchingUp(options.from) ? await goal() : null);
      return reread;
    } catch (error) {
      await source.close();
      throw error;
    }
  }

  get isInTransaction(): boolean {
    return this.#goal !== null;
  }

  get isPastFirstEnd(): boolean {
    return this.#goal === null;
  }

  get position(): SourcePosition {
    const { position } = this.#source;
    return this.isInTransaction ? { ...position, isCatchingUp: true } : position;
  }

  get isReachable(): boolean {
    return this.#source.isReachable !== false;
  }

  get hasGivenAll(): boolean {
    return this.#source.hasGivenAll === true;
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

  get owesLastLine(): boolean {
    return this.#source.owesLastLine === true;
  }

  prepareStop(): void {
    this.#source.prepareStop?.();
  }

  unreadBytes(): Promise<number> {
    return this.#source.unreadBytes();
  }

  async unreadRecords(): Promise<number | undefined> {
    return this.#source.unreadRecords?.();
  }

  findEnd(wall: number): Promise<SourceEnd | null> {
    return findEnd(this.#source, wall);
  }

  committed(position: SourcePosition): void {
    this.#source.committed?.(ownPosition(position));
  }

  delivered(position: SourcePosition): void {
    this.#source.delivered?.(ownPosition(position));
  }

  async take(first: number, most: number): Promise<SourceStep> {
    if (this.#goal !== null) return this.#catchUp(this.#goal, first, most);
    if (!this.#owesWaiting) return this.#source.take(first, most);
    this.#owesWaiting = false;
    return { kind: 'waiting' };
  }

  confirm(): Promise<void> {
    return this.#source.confirm();
  }

  close(): Promise<void> {
    return this.#source.close();
  }

  /**
   * Takes the next records as part of one transaction, which ends when the source has caught up
   * (1).
   */
  async #catchUp(goal: Goal, first: number, most: number): Promise<SourceStep> {
    this.#owesWaiting = true; // unless more arrives meanwhile
    const step = await this.#source.take(first, most);
    if (step.kind === 'end' || step.kind === 'unfinished') return step;
    const hasEnded = await goal(step);
    if (hasEnded) this.#goal = null;
    if (step.kind === 'waiting' && !hasEnded) return step;
    if (step.kind !== 'waiting') this.#owesWaiting = false;
    // If there are no records, an empty step carries the end of the transaction.
    const records = step.kind === 'records' ? step : await routeLines(this.#options, first, []);
    return { ...records, transaction: { hasEnded } };
  }
}
