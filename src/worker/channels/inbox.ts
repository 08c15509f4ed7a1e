/**
 * The receiving side of a task: the channels from all its producers, and the blocks that wait.
 *
 * Invariants
 *   I1  Blocks of one producer leave in the order of their numbers; between producers, in the order
 *       of arrival.
 *   I2  What waits is bounded by the credit granted to the producers: a fixed share of
 *       `INBOX_BYTES` each, counted from sending to durability.
 *   I3  An end leaves after the last block of its producer.
 *   I4  Acks say only what `committed` was told. Several in one turn of the event loop go as one.
 *   I5  Where order decides results, all of a producer leaves before anything of the next one.
 */
import type { MergePart } from '../../kernels/index.ts';
import { BLOCK_BYTES, BLOCK_TUPLES_MAX } from '../../tuples/index.ts';
import type { ConsumedInput } from '../commits/staged-batch.ts';
import { ChannelReceiver } from './channel-receiver.ts';
import type { ChannelTurn } from './output-port.ts';

/** Bytes on the way to one task, over all its producers. */
export const INBOX_BYTES = 8 * 1024 * 1024;
/** What waits goes through the operator and into the log together, up to this much. */
const BATCH_BYTES = BLOCK_BYTES;
/** The least that one producer may have on the way: a block. */
const CREDIT_BYTES_MIN = BLOCK_BYTES;

/** How the inbox answers one producer; made by the hub for each opening of the channel. */
export interface InboundLink {
  /** `taken`: what was taken in, durable or not. */
  ready(committedSeq: number, credit: number, taken: number): void;
  ack(seq: number, credit: number): void;
  endAck(): void;
  /** All that came by slot tables before `version` has taken effect. */
  turned(version: number): void;
  /** The newest event time of some splits, in microseconds. Only for a producer that sends split notices. */
  hint?(newest: Readonly<Record<string, number>>): void;
  fenced(newest: number): void;
  /** The numbers do not continue: the producer must open the channel again. */
  reset(): void;
}

/** Blocks that go through the operator together. */
export interface InputBatch {
  readonly blocks: readonly MergePart[];
  readonly inputs: readonly ConsumedInput[];
  readonly tuples: number;
  readonly bytes: number;
}

interface QueuedBlock {
  readonly kind: 'block';
  readonly producer: number;
  readonly fromEpoch: number;
  readonly lastSeq: number;
  readonly bytes: Uint8Array;
  /** leading tuples that are not to be taken (any more) */
  skip: number;
  /** tuples that are left */
  tuples: number;
}

interface QueuedEnd {
  readonly kind: 'end';
  readonly producer: number;
  readonly fromEpoch: number;
  readonly lastSeq: number;
}

type QueuedItem = QueuedBlock | QueuedEnd;

/** In the place of what was taken, whose bytes may be many: the list is shortened only at times. */
const TAKEN: QueuedEnd = { kind: 'end', producer: 0, fromEpoch: 0, lastSeq: 0 };

interface Producer {
  readonly receiver: ChannelReceiver;
  link: InboundLink | null;
  ackDue: boolean;
}

export interface InboxOptions {
  readonly committedSeqs: readonly number[];
  readonly ended: readonly boolean[];
  /** at-least-once: a new producer attempt numbers from 1 again */
  readonly restartOnNewEpoch: boolean;
  /** per producer the first attempt that may be heard; default: any */
  readonly leastEpochs?: readonly number[];
  /** all of a producer before anything of the next one (I5) */
  readonly inOrder?: boolean;
  /** called when there may be something to take */
  readonly arrived: () => void;
  /** the first `count` tuples of a block had been taken before */
  readonly rejected?: (block: Uint8Array, count: number) => void;
  /** a producer deals by another slot table, from the tuple behind `after` on */
  readonly turned?: (producer: number, turn: ChannelTurn) => void;
  /** called when a producer says what cannot be true */
  readonly broken: (error: unknown) => void;
}

export class Inbox {
  readonly #producers: Producer[];
  readonly #credit: number;
  readonly #arrived: () => void;
  readonly broken: (error: unknown) => void;
  readonly #rejected: (block: Uint8Array, count: number) => void;
  readonly #turned: NonNullable<InboxOptions['turned']>;
  #turnedTo = 1;
  #queue: QueuedItem[] = [];
  #head = 0;
  /** of the blocks in `#queue` that were not taken whole */
  #queuedBytes = 0;
  /** The producer whose blocks are taken, and what waits of later ones (I5); null: all at once. */
  #turn: { producer: number; readonly waiting: QueuedItem[][] } | null = null;
  #flushScheduled = false;
  #firstBlockSeen = false;

  constructor(options: InboxOptions) {
    this.#producers = options.committedSeqs.map((committedSeq, i) => ({
      receiver: new ChannelReceiver({
        committedSeq,
        ended: options.ended[i],
        restartOnNewEpoch: options.restartOnNewEpoch,
        leastEpoch: options.leastEpochs?.[i] ?? 0,
      }),
      link: null,
      ackDue: false,
    }));
    this.#credit = Math.max(
      CREDIT_BYTES_MIN,
      Math.floor(INBOX_BYTES / Math.max(1, this.#producers.length)),
    );
    this.#arrived = options.arrived;
    this.broken = options.broken;
    this.#rejected = options.rejected ?? (() => undefined);
    this.#turned = options.turned ?? (() => undefined);
    if (options.inOrder !== true) return;
    const first = options.ended.indexOf(false);
    const producer = first < 0 ? options.ended.length : first;
    this.#turn = { producer, waiting: options.ended.map(() => []) };
  }

  /** Every producer has ended and all of that is durable. */
  get finished(): boolean {
    return this.#producers.every(({ receiver }) => receiver.endRecorded);
  }

  /** Nothing waits to be taken. */
  get empty(): boolean {
    return this.#head === this.#queue.length;
  }

  /** What waits is a batch of the largest size. */
  get hasLargeBatch(): boolean {
    return this.#queuedBytes >= BATCH_BYTES;
  }

  /** Everything up to this number is durable of producer `producer`. */
  committedSeq(producer: number): number {
    return this.#producers[producer].receiver.committedSeq;
  }

  /** The end of producer `producer` is durable. */
  hasEnded(producer: number): boolean {
    return this.#producers[producer].receiver.endRecorded;
  }

  get duplicates(): number {
    let sum = 0;
    for (const { receiver } of this.#producers) sum += receiver.duplicates;
    return sum;
  }

  /** True once any block has been taken in. */
  get started(): boolean {
    return this.#firstBlockSeen;
  }

  /**
   * A producer attempt opens its channel over `link`; false when a newer one has taken over, whose
   * channel then stays as it is.
   */
  open(producer: number, fromEpoch: number, link: InboundLink): boolean {
    const entry = this.#producers[producer];
    if (entry.receiver.open(fromEpoch) === 'fenced') {
      link.fenced(entry.receiver.fromEpoch);
      return false;
    }
    entry.link = link;
    link.ready(entry.receiver.committedSeq, this.#credit, entry.receiver.accepted);
    if (this.#turnedTo > 1) link.turned(this.#turnedTo);
    return true;
  }

  /** A block arrived over `link`. */
  data(
    producer: number,
    link: InboundLink,
    frame: { fromEpoch: number; firstSeq: number; count: number; block: Uint8Array },
  ): void {
    const { receiver } = this.#producers[producer];
    const admission = receiver.admit(frame.fromEpoch, frame.firstSeq, frame.count);
    if (admission.kind === 'fenced') return link.fenced(admission.newest);
    if (admission.kind === 'gap') return link.reset();
    if (admission.kind === 'repeat') return this.#rejected(frame.block, frame.count);
    if (admission.skip > 0) this.#rejected(frame.block, admission.skip);
    this.#firstBlockSeen = true;
    this.#add({
      kind: 'block',
      producer,
      fromEpoch: frame.fromEpoch,
      lastSeq: frame.firstSeq + frame.count - 1,
      bytes: frame.block,
      skip: admission.skip,
      tuples: frame.count - admission.skip,
    });
  }

  /** A producer says over `link` that `lastSeq` was its last tuple. */
  end(producer: number, link: InboundLink, fromEpoch: number, lastSeq: number): void {
    const { receiver } = this.#producers[producer];
    if (receiver.endRecorded) return link.endAck();
    const alreadyComplete = receiver.complete;
    const outcome = receiver.end(fromEpoch, lastSeq);
    if (outcome === 'fenced') return link.fenced(receiver.fromEpoch);
    if (outcome === 'gap') return link.reset();
    if (alreadyComplete) return; // it waits in the queue or in a commit, and is acked from there
    this.#add({ kind: 'end', producer, fromEpoch, lastSeq });
  }

  #add(item: QueuedItem): void {
    const turn = this.#turn;
    if (turn !== null && item.producer > turn.producer) {
      turn.waiting[item.producer].push(item);
      return;
    }
    this.#enqueue(item);
    if (turn !== null && item.kind === 'end' && item.producer === turn.producer) this.#next(turn);
    this.#arrived();
  }

  #enqueue(item: QueuedItem): void {
    this.#queue.push(item);
    if (item.kind === 'block') this.#queuedBytes += item.bytes.length;
  }

  /** I5. */
  #next(turn: { producer: number; readonly waiting: QueuedItem[][] }): void {
    do {
      turn.producer += 1;
      const waiting = turn.waiting[turn.producer] ?? [];
      for (const item of waiting.splice(0)) this.#enqueue(item);
    } while (turn.producer < this.#producers.length && this.#hasEndOf(turn.producer));
  }

  /** The end of producer `producer` has come, now or in an earlier attempt. */
  #hasEndOf(producer: number): boolean {
    const { receiver } = this.#producers[producer];
    return receiver.complete || receiver.endRecorded;
  }

  /** A producer deals by another slot table. */
  turn(producer: number, { fromEpoch, version, after }: ChannelTurn & { fromEpoch: number }): void {
    if (fromEpoch !== this.#producers[producer].receiver.fromEpoch) return;
    this.#turned(producer, { version, after });
    this.#arrived();
  }

  /** All that came by slot tables before `version` has taken effect: producers are told, also later ones. */
  sendTurned(version: number): void {
    this.#turnedTo = version;
    for (const { link } of this.#producers) link?.turned(version);
  }

  /** Passes a read hint to a source. Call it before `committed` for the batch that it came from. */
  hint(producer: number, newest: Readonly<Record<string, number>>): void {
    this.#producers[producer].link?.hint?.(newest);
  }

  /** The connection under `link` is gone. */
  lost(producer: number, link: InboundLink): void {
    const entry = this.#producers[producer];
    if (entry.link === link) entry.link = null;
  }

  /**
   * The next blocks to run, up to `BATCH_BYTES` and `tuplesMax` tuples together; a block with more
   * tuples than that is taken piece by piece (I1, I3). One of text is taken alone, if it can be taken whole.
   */
  take(tuplesMax: number): InputBatch | null {
    if (this.empty) return null;
    const batch = new GrowingBatch(tuplesMax);
    while (this.#head < this.#queue.length) {
      const item = this.#queue[this.#head];
      if (item.kind === 'block' && !batch.add(item)) break;
      if (item.kind === 'end') batch.end(item);
      else this.#queuedBytes -= item.bytes.length;
      this.#queue[this.#head] = TAKEN;
      this.#head += 1;
    }
    this.#forget();
    return batch;
  }

  /** The batch with these inputs is durable: producers may be told (R2, I4). */
  committed(inputs: readonly ConsumedInput[]): void {
    for (const { producer, fromEpoch, lastSeq, ended } of inputs) {
      const entry = this.#producers[producer];
      entry.receiver.committed(fromEpoch, lastSeq);
      if (ended) entry.receiver.endCommitted(fromEpoch);
      entry.ackDue = true;
    }
    if (this.#flushScheduled) return;
    this.#flushScheduled = true;
    queueMicrotask(() => this.#flushAcks());
  }

  #flushAcks(): void {
    this.#flushScheduled = false;
    for (const entry of this.#producers) {
      if (!entry.ackDue) continue;
      entry.ackDue = false;
      entry.link?.ack(entry.receiver.committedSeq, this.#credit);
      if (entry.receiver.endRecorded) entry.link?.endAck();
    }
  }

  #forget(): void {
    if (this.empty) {
      this.#queue = [];
      this.#head = 0;
    } else if (this.#head > 256 && this.#head * 2 > this.#queue.length) {
      this.#queue.splice(0, this.#head);
      this.#head = 0;
    }
  }
}

/** A batch while it is put together. */
class GrowingBatch implements InputBatch {
  readonly blocks: MergePart[] = [];
  readonly inputs: ConsumedInput[] = [];
  tuples = 0;
  bytes = 0;
  readonly #wanted: number;
  /** So many can be joined. */
  readonly #tuplesMax: number;

  constructor(wanted: number) {
    this.#wanted = wanted;
    this.#tuplesMax = Math.min(wanted, BLOCK_TUPLES_MAX);
  }

  /** Adds what fits of `item`; false when something of it stays behind. */
  add(item: QueuedBlock): boolean {
    const full = this.bytes > 0 && this.bytes + item.bytes.length > BATCH_BYTES;
    const isWhole = this.tuples === 0 && item.skip === 0 && item.tuples <= this.#wanted;
    const room = isWhole ? item.tuples : this.#tuplesMax - this.tuples;
    const taken = full ? 0 : Math.min(item.tuples, room);
    if (taken <= 0) return false;
    const left = item.tuples - taken;
    const until = item.skip + taken;
    this.blocks.push({ bytes: item.bytes, skip: item.skip, ...(left > 0 ? { until } : {}) });
    this.#consumed(item, { lastSeq: item.lastSeq - left, tuples: taken, ended: false });
    this.tuples += taken;
    this.bytes += Math.ceil((item.bytes.length * taken) / until);
    item.skip += taken;
    item.tuples = left;
    return left === 0;
  }

  end(item: QueuedEnd): void {
    this.#consumed(item, { lastSeq: item.lastSeq, tuples: 0, ended: true });
  }

  #consumed(
    { producer, fromEpoch }: QueuedBlock | QueuedEnd,
    what: Pick<ConsumedInput, 'lastSeq' | 'tuples' | 'ended'>,
  ): void {
    this.inputs.push({ producer, fromEpoch, ...what });
  }
}
