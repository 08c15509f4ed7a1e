/**
 * A reader's side of ranges (`connectors/ranges.ts`): fetches the records that a source asks for, keeps them, and
 * gives them to the inbox when their range block arrives.
 *
 * Invariants
 * G1  The kept records are only a cache. A range that is not among them, as after a restart, is read again.
 * G2  Each record has the number and the sequence number of its place in the range, whatever was lost before it. So a
 *     range can commit in parts, like any block.
 * G3  Lost records become one marker, at the last of their sequence numbers. Its commit acknowledges them all.
 */
import {
  type FetchedRange,
  type LostRecords,
  openRangeReader,
  type RangeReader,
  type RangeRecords,
} from '../../connectors/index.ts';
import { assert, reasonOf } from '../../core/index.ts';
import {
  decodeRangeBlock,
  evenSlots,
  markerBlock,
  noticeOf,
  withNotice,
} from '../../tuples/index.ts';
import { CONTROL_FRAME_BYTES_MAX } from '../../wire/index.ts';
import type { InboxRanges } from '../channels/inbox.ts';
import type { QueuedBlock } from '../channels/input-queue.ts';
import type { StagedBatch } from '../commits/staged-batch.ts';
import { storeWarnings } from './store-warnings.ts';
import type { TaskContext } from './task-context.ts';

/** Far more than a source has in flight to one reader. Beyond it, the oldest ranges were abandoned. */
const KEPT_BYTES_MAX = 48 * 1024 * 1024;
/** A reply is larger only if it has many dead letters. The source then reads those records itself. */
const REPLY_BYTES_MAX = CONTROL_FRAME_BYTES_MAX - 1024;

/** What a source learns of the records that a reader has fetched. */
export interface RangeReply extends Omit<FetchedRange, 'records'> {
  readonly count: number;
}

export class RangeInputs implements InboxRanges {
  readonly #context: Pick<TaskContext, 'log'>;
  readonly #open: (source: number) => RangeReader;
  /** By source, whose number is also its index among the producers. */
  readonly #readers = new Map<number, RangeReader>();
  /** Oldest first. */
  readonly #kept = new Map<string, FetchedRange>();
  #keptBytes = 0;
  #isClosed = false;

  constructor(context: Pick<TaskContext, 'log'>, open: (source: number) => RangeReader) {
    this.#context = context;
    this.#open = open;
  }

  async fetch(source: number, wanted: Uint8Array): Promise<Uint8Array | null> {
    let fetched: FetchedRange;
    try {
      const request: object = JSON.parse(new TextDecoder().decode(wanted));
      fetched = await this.#readerOf(source).read(request);
    } catch (error) {
      const reason = reasonOf(error);
      if (!this.#isClosed) this.#context.log.warn('left a range to the source task', { reason });
      return null;
    }
    const { records, bytes, range, report } = fetched;
    const reply: RangeReply = { count: records.count, bytes, range, report };
    const encoded = Buffer.from(JSON.stringify(reply));
    if (encoded.length > REPLY_BYTES_MAX) return null;
    if (records.count > 0) this.#keep(keyOf(source, range), fetched);
    return encoded;
  }

  async resolve(item: QueuedBlock): Promise<QueuedBlock[]> {
    const { source, first, range } = decodeRangeBlock(item.bytes);
    const notice = noticeOf(item.bytes) ?? {};
    const committed = item.takenSeq + 1 - item.firstSeq;
    const kept = this.#remove(keyOf(item.producer, range));
    const parts: readonly (RangeRecords | LostRecords)[] =
      kept !== undefined && committed === 0
        ? [kept.records]
        : await this.#readerOf(item.producer).reread(range, committed);
    const items: QueuedBlock[] = [];
    let seq = item.takenSeq;
    const add = (bytes: Uint8Array, count: number): void => {
      items.push({ ...item, bytes, firstSeq: seq + 1, takenSeq: seq, lastSeq: seq + count });
      seq += count;
    };
    for (const part of parts) {
      const line = first + seq + 1 - item.firstSeq;
      if (part.kind === 'lost') {
        seq += part.count - 1;
        add(markerBlock({ ...notice, lost: part.count }, { source, line }), 1);
        continue;
      }
      for (const { bytes, count } of await part.blocks(line)) add(withNotice(bytes, notice), count);
    }
    assert(seq === item.lastSeq, 'a range yields or loses each of its records');
    return items;
  }

  async close(): Promise<void> {
    this.#isClosed = true;
    this.#kept.clear();
    await Promise.all([...this.#readers.values()].map((reader) => reader.close()));
  }

  #readerOf(source: number): RangeReader {
    assert(!this.#isClosed, 'an attempt that is over opens no source');
    const reader = this.#readers.get(source) ?? this.#open(source);
    this.#readers.set(source, reader);
    return reader;
  }

  #keep(key: string, fetched: FetchedRange): void {
    this.#remove(key);
    for (const oldest of this.#kept.keys()) {
      if (this.#keptBytes + fetched.bytes <= KEPT_BYTES_MAX) break;
      this.#remove(oldest);
    }
    this.#kept.set(key, fetched);
    this.#keptBytes += fetched.bytes;
  }

  #remove(key: string): FetchedRange | undefined {
    const kept = this.#kept.get(key);
    this.#kept.delete(key);
    this.#keptBytes -= kept?.bytes ?? 0;
    return kept;
  }
}

/**
 * `staged`, counted with the sequence numbers that its marker of `lost` records has passed over (G3). Like the marker,
 * they are inputs but no records. The warning is stored already, and its count makes a running command print it.
 */
export function withLostRecords(staged: StagedBatch, lost: number | undefined): StagedBatch {
  if (lost === undefined) return staged;
  const passed = lost - 1;
  return {
    ...staged,
    tuplesIn: staged.tuplesIn + passed,
    filtered: staged.filtered + passed,
    counted: [...(staged.counted ?? []), ['marks', passed], ['lost', lost], ['warnings', 1]],
  };
}

function keyOf(source: number, range: object): string {
  return JSON.stringify([source, range]);
}

/** The task's own access to source number `index`. It connects on first use. */
export function openRanges(context: TaskContext, index: number): RangeReader {
  const { plan, services, log, waitsFor } = context;
  const { fs, kernels, clock } = services;
  return openRangeReader({
    plan,
    fs,
    index,
    kernels,
    routes: { consumers: 1, slots: evenSlots(1, 1).tasks, keyBy: [] },
    clock,
    log,
    waitsFor,
    env: services.environmentOf?.(plan.id),
    warn: (warning) => storeWarnings(fs, plan.id, [warning]),
  });
}
