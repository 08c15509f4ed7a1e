/**
 * The receiving side of a task: the channels from all its producers, and the blocks that wait.
 *
 * Invariants
 *   I1  Blocks of one producer leave in the order of their numbers. `input-queue.ts` chooses
 *       among producers.
 *   I2  What waits is bounded by the credit granted to the producers: a fixed share of
 *       `INBOX_BYTES` each, counted from sending to durability.
 *   I3  An end leaves after the last block of its producer.
 *   I4  Acks say only what `committed` was told. Several in one turn of the event loop go as one.
 *   I5  A source that the task does not read has ended from the start, so the task never waits for it.
 */
import type { ConsumedInput } from '../commits/staged-batch.ts';
import { ChannelReceiver } from './channel-receiver.ts';
import {
  type InboxBatch,
  InputQueue,
  type InputRules,
  type QueuedBlock,
  type QueuedEnd,
  type RetriedFrom,
} from './input-queue.ts';
import type { ChannelTurn } from './output-port.ts';

/** Bytes on the way to one task, over all its producers. */
export const INBOX_BYTES = 8 * 1024 * 1024;
/** The least that one producer may have on the way. A larger block travels alone. */
const CREDIT_BYTES_MIN = 256 * 1024;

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
  readonly rules?: InputRules;
  /** producers that send nothing (I5) */
  readonly unread?: readonly number[];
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
  readonly #queue: InputQueue;
  readonly #unread: readonly number[];
  #flushScheduled = false;
  #firstBlockSeen = false;

  constructor(options: InboxOptions) {
    this.#unread = options.unread ?? [];
    this.#producers = options.committedSeqs.map((committedSeq, i) => ({
      receiver: new ChannelReceiver({
        committedSeq,
        ended: options.ended[i],
        restartOnNewEpoch: options.restartOnNewEpoch && !this.#unread.includes(i),
        leastEpoch: options.leastEpochs?.[i] ?? 0,
      }),
      link: null,
      ackDue: false,
    }));
    this.#credit = Math.max(
      CREDIT_BYTES_MIN,
      Math.floor(INBOX_BYTES / Math.max(1, this.#producers.length - this.#unread.length)),
    );
    this.#arrived = options.arrived;
    this.broken = options.broken;
    this.#rejected = options.rejected ?? (() => undefined);
    this.#turned = options.turned ?? (() => undefined);
    this.#queue = new InputQueue(options.ended, options.rules);
    for (const producer of this.#unread) this.#endUnread(producer);
  }

  /** Every producer has ended and all of that is durable. */
  get finished(): boolean {
    return this.#producers.every(({ receiver }) => receiver.endRecorded);
  }

  /** Nothing can be taken now. */
  get empty(): boolean {
    return this.#queue.empty;
  }

  /** Waiting longer would not make the next batch larger. */
  get hasLargeBatch(): boolean {
    return this.#queue.hasLargeBatch;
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
    retried?: RetriedFrom,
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
      retried,
      firstSeq: frame.firstSeq,
      takenSeq: frame.firstSeq - 1 + admission.skip,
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

  #add(item: QueuedBlock | QueuedEnd): void {
    this.#queue.add(item);
    this.#arrived();
  }

  /** Queues the end of a producer that will never send anything (I5). */
  #endUnread(producer: number): void {
    const { receiver } = this.#producers[producer];
    if (receiver.endRecorded) return;
    const { fromEpoch } = receiver;
    receiver.end(fromEpoch, 0);
    this.#queue.add({ kind: 'end', producer, fromEpoch, lastSeq: 0 });
  }

  /** A producer deals by another slot table. */
  turn(producer: number, { fromEpoch, version, after }: ChannelTurn & { fromEpoch: number }): void {
    if (fromEpoch !== this.#producers[producer].receiver.fromEpoch) return;
    if (this.#unread.includes(producer)) return;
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

  /** The next batch, of at most `tuplesMax` tuples; null if nothing can be taken now. */
  take(tuplesMax: number): InboxBatch | null {
    return this.#queue.take(tuplesMax);
  }

  /** The operator wants nothing from these producers until the next call. */
  pause(producers: readonly number[]): void {
    this.#queue.pause(producers);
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
}
