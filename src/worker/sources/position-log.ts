/**
 * The log of a source that can be re-read. It holds the positions that every consumer has
 * acknowledged, and upholds invariants F1, F3 and F5 of `source-task.ts`.
 */
import { failpoint } from '../../core/index.ts';
import type { FileSystem, FileWriter } from '../../hydfs/index.ts';
import { encodeRecord } from '../../kernels/index.ts';
import type { SlotAssignment } from '../channels/tuple-routes.ts';
import type { SourceBatch, SourceLog } from './source-log.ts';
import { encodeSourceState, type SourceLogState, type SourceProgress } from './source-state.ts';

/** Least number of source bytes between two logged positions. */
const POSITION_BYTES = 4 * 1024 * 1024;
/** Most milliseconds between two logged positions while acks come in. */
const POSITION_MS = 1000;
/** Records in the first reservation (F5): few, so that a slow source has little to resend. */
const RESERVED_MIN = 16;
/** A reservation lasts about this long: the next one is larger or smaller by `RESERVED_STEP`. */
const RESERVED_MS = 1000;
const RESERVED_STEP = 4;

/** A position that has been sent but not yet acknowledged by every consumer. */
interface Mark {
  readonly progress: SourceProgress;
  /** source bytes that this attempt had sent at this position */
  readonly bytes: number;
}

export interface PositionLogOptions {
  readonly fs: FileSystem;
  readonly writer: FileWriter;
  /** the length of the log in bytes */
  readonly length: number;
  /** the logged state, or the start of the source */
  readonly state: SourceLogState;
}

export class PositionLog implements SourceLog {
  current: SourceProgress;
  isStopping = false;
  isOver: boolean;
  readonly pendingBytes = 0;
  readonly #fs: FileSystem;
  readonly #writer: FileWriter;
  #stopAt: SourceProgress | null;
  #slots: readonly SlotAssignment[];
  /** Oldest first. */
  #marks: Mark[] = [];
  #sentBytes = 0;
  #logged: Mark;
  /** The progress in the newest log record, durable or not. */
  #newest: SourceProgress;
  readonly #reachBefore: number;
  #reach: number;
  #reserved = RESERVED_MIN;
  #reservedAt: number | null = null;
  #loggedAt = 0;
  #isLogging = false;
  #seq: number;
  #length: number;

  constructor({ fs, writer, length, state }: PositionLogOptions) {
    this.#fs = fs;
    this.#writer = writer;
    this.#stopAt = state.stopAt;
    this.#slots = state.slots;
    this.isOver = state.isOver;
    this.#seq = writer.position.seq;
    this.#length = length;
    this.current = state.progress;
    this.#logged = { progress: state.progress, bytes: 0 };
    this.#newest = state.progress;
    this.#reachBefore = state.reach;
    this.#reach = state.reach;
  }

  get stopAt(): SourceProgress | null {
    return this.#stopAt;
  }

  get isLogging(): boolean {
    return this.#isLogging;
  }

  /** All that earlier attempts may have sent has been sent again (F5). */
  get hasRepeatedAll(): boolean {
    return this.current.line >= this.#reachBefore;
  }

  /** How many records may be sent now; logs a new reservation when there is none left (F5). */
  async reserved(now: number): Promise<number> {
    if (this.current.line >= this.#reach) {
      const lasted = this.#reservedAt === null ? RESERVED_MS : now - this.#reservedAt;
      if (lasted * RESERVED_STEP < RESERVED_MS) this.#reserved *= RESERVED_STEP;
      else if (lasted > RESERVED_MS * RESERVED_STEP) this.#reserved /= RESERVED_STEP;
      this.#reserved = Math.max(RESERVED_MIN, this.#reserved);
      this.#reservedAt = now;
      this.#reach = this.current.line + this.#reserved;
      await this.#log(this.#newest);
    }
    return this.#reach - this.current.line;
  }

  begin(): Promise<void> {
    return this.#log(this.current);
  }

  /** The records can be re-read from the source, so they may be sent at once. */
  record({ progress, bytes }: SourceBatch): null {
    this.current = progress;
    this.#sentBytes += bytes;
    this.#marks.push({ progress, bytes: this.#sentBytes });
    return null;
  }

  /**
   * Logs the newest position that every consumer has acknowledged, at a limited rate (F1). Returns
   * null if there is nothing to log now.
   */
  acknowledged(acked: readonly number[], now: number, isUrgent = false): Promise<void> | null {
    const mark = this.#newestAcked(acked);
    if (mark === null || this.#isLogging) return null;
    const early = !isUrgent && now - this.#loggedAt < POSITION_MS;
    if (early && mark.bytes - this.#logged.bytes < POSITION_BYTES) return null;
    this.#marks.shift();
    this.#loggedAt = now;
    failpoint('source.before-position');
    return this.#pass(mark);
  }

  /** The newest fully acknowledged mark; older marks are dropped. */
  #newestAcked(acked: readonly number[]): Mark | null {
    const isOwed = ({ progress: { placed } }: Mark): boolean =>
      !placed.every((seq, i) => acked[i] >= seq);
    // Sequence numbers increase, so all marks after an unacknowledged one are unacknowledged too.
    const owed = this.#marks.findIndex(isOwed);
    const passed = (owed < 0 ? this.#marks.length : owed) - 1;
    if (passed > 0) this.#marks.splice(0, passed);
    return passed < 0 ? null : this.#marks[0];
  }

  async #pass(mark: Mark): Promise<void> {
    this.#isLogging = true;
    await this.#log(mark.progress);
    this.#isLogging = false;
    this.#logged = mark;
  }

  /** Ends the stream at the present record (F3). */
  async stopHere(): Promise<void> {
    this.#stopAt = this.current;
    this.isStopping = true;
    await this.#log(this.#logged.progress);
    this.isStopping = false;
  }

  /** A successor reads from the logged position on, and knows two tables for each stage. */
  turn(slots: readonly SlotAssignment[], acked: readonly number[]): Promise<void> | null {
    const mark = this.#newestAcked(acked) ?? this.#logged;
    const last = Math.max(0, ...this.#slots.map(({ line = 0 }) => line));
    if (mark.progress.line < last) return null;
    this.#slots = slots;
    return this.#pass(mark);
  }

  finish(): Promise<void> {
    this.isOver = true;
    return this.#log(this.#newest);
  }

  /** Each record holds the whole state, so the log is trimmed to the newest durable one. */
  async #log(progress: SourceProgress): Promise<void> {
    this.#seq += 1;
    this.#newest = progress;
    const parts = encodeRecord({
      kind: 'source',
      inputs: [],
      outputs: [],
      dead: [],
      keep: [],
      state: encodeSourceState({
        progress,
        stopAt: this.#stopAt,
        reach: this.#reach,
        slots: this.#slots,
        isOver: this.isOver,
      }),
    });
    const offset = this.#length;
    for (const part of parts) this.#length += part.length;
    await this.#writer.append({ seq: this.#seq, parts });
    await this.#fs.trim(this.#writer.name, offset);
  }
}
