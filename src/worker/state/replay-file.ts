/**
 * A compacted copy of a stateful task's logged input, in a file beside its log.
 *
 * At a low rate each log record holds only one or two input records, and reading the log record by
 * record takes far longer than the operator needs to process them.
 *
 * G1  The log is the source of truth. Each append here copies, in order, the inputs kept in one
 *     range (part) of the log, and its meta names the range:
 *       meta = from to                     ; f64 little endian: byte offsets in the log
 *       data = a log record with only `keep`
 *     Parts ascend and do not overlap; the gaps between them are read from the log.
 * G2  Only durable log records are copied, so the file is correct even if a replaced attempt wrote
 *     to it. It is fenced like the log, so that parts ascend.
 * G3  Nothing waits for this file: if it lags, a replay reads more of the log.
 * G4  Small blocks are merged as they arrive, so that none pins a much larger message in memory.
 * G5  A part is skipped if merging would barely reduce its number of blocks. At a high rate log
 *     records are large, and writing all input twice would cost more than it saves.
 */
import { assert } from '../../core/index.ts';
import type { FileEntry, FileWriter } from '../../hydfs/index.ts';
import { decodeRecord, encodeRecord, mergeBlocks, type WalKeep } from '../../kernels/index.ts';
import { BLOCK_TUPLES_MAX, decodeBlock } from '../../tuples/index.ts';

/** Log records per part; simulations use fewer. */
export const PART_RECORDS = 1024;
const PART_BYTES = 1024 * 1024;
/** Blocks below this size are merged, up to this size. */
const SMALL_BYTES = 64 * 1024;
/** The most blocks merged at a time (G4). */
const TOGETHER = 64;
/** A part is written only if merging reduces its blocks by at least this factor (G5). */
const WORTH = 4;

/** A byte range of the log, from `from` (inclusive) to `to` (exclusive). */
export interface LogPart {
  readonly from: number;
  readonly to: number;
}

export interface ReplayFileOptions {
  readonly writer: FileWriter;
  /** Records that begin before this byte of the log are not given to `add`. */
  readonly from: number;
  /** A part ends after this many records, or just over `PART_BYTES` of blocks. */
  readonly partRecords: number;
  readonly broken: (error: unknown) => void;
}

export class ReplayFile {
  readonly #writer: FileWriter;
  readonly #broken: (error: unknown) => void;
  readonly #partRecords: number;
  #seq: number;
  #from: number;
  #to: number;
  #records = 0;
  #blocks = 0;
  #bytes = 0;
  #whole: WalKeep[] = [];
  /** Small blocks that follow `#whole`. */
  #small: WalKeep[] = [];
  #smallBytes = 0;
  #smallTuples = 0;

  constructor({ writer, from, partRecords, broken }: ReplayFileOptions) {
    this.#partRecords = partRecords;
    this.#writer = writer;
    this.#broken = broken;
    this.#seq = writer.position.seq;
    this.#from = from;
    this.#to = from;
  }

  /** Adds the inputs of the next log record, which is durable and ends at byte `to` (G2). */
  add(keep: readonly WalKeep[], to: number): void {
    assert(to >= this.#to, 'records are repeated in the order of the log');
    for (const kept of keep) this.#add(kept);
    this.#records += 1;
    this.#to = to;
    if (this.#records >= this.#partRecords || this.#bytes >= PART_BYTES) this.#write();
  }

  #add(kept: WalKeep): void {
    const { block, dead } = kept;
    const { count } = decodeBlock(block);
    this.#blocks += 1;
    this.#bytes += block.length;
    const alone = dead.length > 0 || block.length >= SMALL_BYTES;
    const fits = this.#smallBytes + block.length <= SMALL_BYTES;
    if (alone || !fits || this.#smallTuples + count > BLOCK_TUPLES_MAX) this.#join();
    if (alone) {
      this.#whole.push(kept);
      return;
    }
    this.#small.push(kept);
    this.#smallBytes += block.length;
    this.#smallTuples += count;
    if (this.#small.length === TOGETHER) this.#join();
  }

  #join(): void {
    const small = this.#small;
    if (small.length === 0) return;
    this.#small = [];
    this.#smallBytes = 0;
    this.#smallTuples = 0;
    const blocks = small.map(({ block, skip }) => ({ bytes: block, skip }));
    this.#whole.push({ block: mergeBlocks({ blocks }), skip: 0, dead: [] });
  }

  #write(): void {
    this.#join();
    const [keep, blocks] = [this.#whole, this.#blocks];
    const part = { from: this.#from, to: this.#to };
    this.#whole = [];
    this.#from = this.#to;
    this.#records = this.#blocks = this.#bytes = 0;
    if (keep.length * WORTH > blocks || keep.length === 0) return;
    this.#seq += 1;
    const parts = encodeRecord({ kind: 'batch', inputs: [], outputs: [], dead: [], keep });
    const append = { seq: this.#seq, parts, meta: encodePart(part) };
    this.#writer.append(append).catch(this.#broken);
  }
}

/** The log range that an append copies; empty before the first append. */
export function partOf(meta: Uint8Array): LogPart {
  if (meta.length === 0) return { from: 0, to: 0 };
  assert(meta.length === PART_META_BYTES, 'the meta of a part has one length');
  const view = new DataView(meta.buffer, meta.byteOffset, meta.byteLength);
  return { from: view.getFloat64(0, true), to: view.getFloat64(8, true) };
}

/** The inputs in an append. */
export function inputsOf({ data }: FileEntry): readonly WalKeep[] {
  return decodeRecord(data).keep;
}

const PART_META_BYTES = 16;

function encodePart({ from, to }: LogPart): Uint8Array {
  const bytes = new Uint8Array(PART_META_BYTES);
  const view = new DataView(bytes.buffer);
  view.setFloat64(0, from, true);
  view.setFloat64(8, to, true);
  return bytes;
}
