/**
 * The log of a source that cannot be re-read, such as a file that is rotated or truncated. It holds
 * the records that were sent; each batch is written atomically with the position after it.
 *
 * Invariants
 * O1  A batch is sent only once it is durable. So any later attempt can resend it, whatever has
 *     happened to the source, and nothing is read from the source twice.
 * O2  A log record holds the source's whole state, unless its position is partial. A successor
 *     starts at the newest complete record that every consumer has acknowledged (`log-meta.ts`),
 *     and resends everything after it.
 */
import { failpoint } from '../../core/index.ts';
import type { FileSystem, FileWriter } from '../../hydfs/index.ts';
import { frameRecord, type KernelPool, recordBytes, type WalOutput } from '../../kernels/index.ts';
import type { SlotAssignment } from '../channels/tuple-routes.ts';
import { encodeLogMeta } from '../commits/log-meta.ts';
import { WalWriter } from '../commits/wal-writer.ts';
import type { SourceBatch, SourceLog } from './source-log.ts';
import {
  encodeSourceState,
  isPartial,
  type SourceLogState,
  type SourceProgress,
} from './source-state.ts';

/** The log is trimmed to the newest acknowledged record once that frees this many bytes. */
const TRIM_BYTES = 4 * 1024 * 1024;

interface LoggedBatch {
  readonly placed: readonly number[];
  /** the offset of its record in the log */
  readonly offset: number;
}

export interface OutputLogOptions {
  readonly fs: FileSystem;
  readonly writer: FileWriter;
  readonly kernels: KernelPool;
  /** the length of the log in bytes */
  readonly length: number;
  /** where its newest acknowledged record begins */
  readonly from: number;
  readonly state: SourceLogState;
}

export class OutputLog implements SourceLog {
  current: SourceProgress;
  isStopping = false;
  isOver: boolean;
  readonly isLogging = false;
  readonly hasRepeatedAll = true;
  pendingBytes = 0;
  readonly #fs: FileSystem;
  readonly #writer: FileWriter;
  readonly #wal: WalWriter;
  #stopAt: SourceProgress | null;
  #slots: readonly SlotAssignment[];
  /** Not acknowledged, oldest first. */
  #sent: LoggedBatch[] = [];
  #from: number;
  /** Unknown at first. Starting at `from` would let the log grow while attempts are short. */
  #trimmedTo = 0;
  #seq: number;
  #length: number;

  constructor({ fs, writer, kernels, length, from, state }: OutputLogOptions) {
    this.#fs = fs;
    this.#writer = writer;
    this.#wal = new WalWriter(writer, kernels);
    this.#stopAt = state.stopAt;
    this.#slots = state.slots;
    this.isOver = state.isOver;
    this.#from = from;
    this.#seq = writer.position.seq;
    this.#length = length;
    this.current = state.progress;
  }

  get stopAt(): SourceProgress | null {
    return this.#stopAt;
  }

  begin(): Promise<void> {
    return this.#append([]);
  }

  async reserved(): Promise<number> {
    return Number.MAX_SAFE_INTEGER;
  }

  async record({ outputs, progress, bytes }: SourceBatch): Promise<void> {
    this.current = progress;
    if (!isPartial(progress.position)) {
      this.#sent.push({ placed: progress.placed, offset: this.#length });
    }
    this.pendingBytes += bytes;
    failpoint('source.before-log');
    await this.#append(outputs);
    this.pendingBytes -= bytes;
    failpoint('source.logged-not-sent');
  }

  acknowledged(acked: readonly number[]): Promise<void> | null {
    const owed = this.#sent.findIndex(({ placed }) => !placed.every((seq, i) => acked[i] >= seq));
    const passed = owed < 0 ? this.#sent.length : owed;
    if (passed === 0) return null;
    this.#from = this.#sent[passed - 1].offset;
    this.#sent.splice(0, passed);
    if (this.#from - this.#trimmedTo < TRIM_BYTES) return null;
    this.#trimmedTo = this.#from;
    return this.#fs.trim(this.#writer.name, this.#from);
  }

  async stopHere(): Promise<void> {
    this.#stopAt = this.current;
    this.isStopping = true;
    await this.#append([]);
    this.isStopping = false;
  }

  /** Always possible: earlier records are in the log, with the tasks they were routed to. */
  turn(slots: readonly SlotAssignment[]): Promise<void> {
    this.#slots = slots;
    return this.#append([]);
  }

  finish(): Promise<void> {
    this.isOver = true;
    return this.#append([]);
  }

  #append(outputs: readonly WalOutput[]): Promise<void> {
    this.#seq += 1;
    const state: SourceLogState = {
      progress: this.current,
      stopAt: this.#stopAt,
      reach: 0,
      slots: this.#slots,
      isOver: this.isOver,
    };
    const record = frameRecord({
      kind: 'source',
      inputs: [],
      outputs,
      dead: [],
      keep: [],
      state: encodeSourceState(state),
    });
    this.#length += recordBytes(record);
    const meta = encodeLogMeta(this.#from);
    return this.#wal.append({ seq: this.#seq, record, meta });
  }
}
