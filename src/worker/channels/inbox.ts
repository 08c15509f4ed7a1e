/**
 * The receiving side of a task: the channels from all its producers, and the queued blocks.
 *
 * A producer is an upstream task, and numbers its records 1, 2, 3, ... The network side calls
 * `open`, `data` and `end`, which drop duplicates and reject superseded attempts. The task calls
 * `take` for the next batch, and `committed` once that is durable, which acknowledges it. A "turn"
 * is a producer's switch to a new slot table, the assignment of keys to tasks, during a rescale.
 *
 * Invariants
 * I1  The blocks of one producer are dequeued in sequence order. `input-queue.ts` chooses among
 *     producers.
 * I2  The queue is bounded by the producers' credit: a fixed share of `INBOX_BYTES` each, counted
 *     from when a block is sent until it is durable.
 * I3  A producer's end is dequeued after its last block.
 * I4  Acks cover only what was passed to `committed`. Those of one event loop turn are merged.
 * I5  A source that the task does not read counts as ended, so the task never waits for it.
 * I6  A range is queued as the blocks that it stands for. Its producer's later items wait for that.
 *     A range of a local file is queued as it is, because the operator reads it.
 */

import { present } from '../../core/index.ts';
import type { InputFeedback } from '../../operator/index.ts';
import { isRangeBlock, localRangeOf } from '../../tuples/index.ts';
import type { ConsumedInput } from '../commits/staged-batch.ts';
import { ChannelReceiver } from './channel-receiver.ts';
import {
  type InboxBatch,
  InputQueue,
  type InputRules,
  producersOfInputs,
  type QueuedBlock,
  type QueuedEnd,
  type RetriedFrom,
} from './input-queue.ts';
import type { ChannelTurn } from './output-port.ts';

/** Bytes in flight to one task, across all its producers. */
export const INBOX_BYTES = 8 * 1024 * 1024;
/** The minimum credit of a producer. A larger block is sent alone. */
const CREDIT_BYTES_MIN = 256 * 1024;

/** How the inbox answers one producer; made by the hub for each opening of the channel. */
export interface InboundLink {
  /** `taken` is the highest accepted sequence number, durable or not. */
  ready(committedSeq: number, credit: number, taken: number): void;
  ack(seq: number, credit: number): void;
  endAck(): void;
  /** All input routed by slot tables before `version` has taken effect. */
  turned(version: number): void;
  /**
   * The newest event time of some splits, in microseconds. Only for a producer that sends split
   * notices.
   */
  hint?(newest: Readonly<Record<string, number>>): void;
  /** The consumer needs no further record. */
  satisfied?(): void;
  fenced(newest: number): void;
  /** There is a sequence gap: the producer must reopen the channel. */
  reset(): void;
}

/** Fetches the ranges of the sources among the producers (`tasks/range-inputs.ts`). */
export interface InboxRanges {
  /** Fetches records that a later range block will stand for. Returns the reply, or null after a failure. */
  fetch(producer: number, wanted: Uint8Array): Promise<Uint8Array | null>;
  /** The blocks that `item`, a range, stands for. */
  resolve(item: QueuedBlock): Promise<readonly QueuedBlock[]>;
}

interface Producer {
  readonly receiver: ChannelReceiver;
  link: InboundLink | null;
  ackDue: boolean;
  /** See `ChannelPort.caughtUpSeq`; infinite until the producer reports it. */
  caughtUpSeq: number;
  /** Resolves when its items so far are queued; null if they are (I6). */
  resolving: Promise<void> | null;
}

export interface InboxOptions {
  readonly committedSeqs: readonly number[];
  readonly ended: readonly boolean[];
  /** at-least-once: a new producer attempt numbers from 1 again */
  readonly restartOnNewEpoch: boolean;
  /** per producer, the lowest epoch that is accepted; default: any */
  readonly leastEpochs?: readonly number[];
  readonly rules?: InputRules;
  /** multiplies `INBOX_BYTES`; see `window-scale.ts` */
  readonly windowScale?: number;
  /** producers that send nothing (I5) */
  readonly unread?: readonly number[];
  readonly ranges?: InboxRanges;
  /** called when there may be something to take */
  readonly arrived: () => void;
  /** the first `count` records of a block were duplicates */
  readonly rejected?: (block: Uint8Array, count: number) => void;
  /** a producer routes the records that follow `after` by a new slot table */
  readonly turned?: (producer: number, turn: ChannelTurn) => void;
  /** called when a producer violates the protocol */
  readonly broken: (error: unknown) => void;
}

export class Inbox {
  readonly #producers: Producer[];
  /** The bytes that each producer may have in flight (I2). */
  readonly credit: number;
  readonly #arrived: () => void;
  readonly broken: (error: unknown) => void;
  readonly #rejected: (block: Uint8Array, count: number) => void;
  readonly #turned: NonNullable<InboxOptions['turned']>;
  #turnedTo = 1;
  readonly #rules: InputRules;
  readonly #queue: InputQueue;
  readonly #unread: readonly number[];
  readonly #ranges: InboxRanges | undefined;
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
      caughtUpSeq: Number.POSITIVE_INFINITY,
      resolving: null,
    }));
    this.#ranges = options.ranges;
    const bytes = (options.windowScale ?? 1) * INBOX_BYTES;
    const senders = Math.max(1, this.#producers.length - this.#unread.length);
    this.credit = Math.max(CREDIT_BYTES_MIN, Math.floor(bytes / senders));
    this.#arrived = options.arrived;
    this.broken = options.broken;
    this.#rejected = options.rejected ?? (() => undefined);
    this.#turned = options.turned ?? (() => undefined);
    this.#rules = options.rules ?? {};
    this.#queue = new InputQueue(options.ended, this.#rules);
    for (const producer of this.#unread) this.#endUnread(producer);
  }

  /** Every producer has ended and all of that is durable. */
  get finished(): boolean {
    return this.#producers.every(({ receiver }) => receiver.endRecorded);
  }

  /** The end of every producer has been taken, but may not be durable yet. */
  get isExhausted(): boolean {
    return this.#queue.isExhausted;
  }

  /** Nothing can be taken now. */
  get empty(): boolean {
    return this.#queue.empty;
  }

  get queued(): InputQueue['queued'] {
    return this.#queue.queued;
  }

  /** The rest of a round of splits will follow the queued blocks, and no producer is short of credit for it. */
  get awaitsRound(): boolean {
    return this.#queue.endsMidRound && this.#queue.laneBytesMax < this.credit / 2;
  }

  /** Waiting longer would not make the next batch larger. */
  get hasLargeBatch(): boolean {
    return this.#queue.hasLargeBatch;
  }

  /** The highest sequence number from `producer` whose effects are durable. */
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

  /** True once any block has been accepted. */
  get started(): boolean {
    return this.#firstBlockSeen;
  }

  /**
   * A producer attempt opens its channel over `link`. Returns false if a newer attempt has taken
   * over; that attempt's channel is left unchanged.
   */
  open(producer: number, fromEpoch: number, link: InboundLink): boolean {
    const entry = this.#producers[producer];
    if (entry.receiver.open(fromEpoch) === 'fenced') {
      link.fenced(entry.receiver.fromEpoch);
      return false;
    }
    entry.link = link;
    entry.caughtUpSeq = Number.POSITIVE_INFINITY; // a new attempt may number its records differently
    link.ready(entry.receiver.committedSeq, this.credit, entry.receiver.accepted);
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

  /** A producer reports over `link` that `lastSeq` was its last record. */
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

  /** A source asks the task to fetch some of its records. */
  async fetchRange(producer: number, wanted: Uint8Array): Promise<Uint8Array | null> {
    return (await this.#ranges?.fetch(producer, wanted)) ?? null;
  }

  #add(item: QueuedBlock | QueuedEnd): void {
    const entry = this.#producers[item.producer];
    const isRange = item.kind === 'block' && isRangeBlock(item.bytes) && !localRangeOf(item.bytes);
    if (!isRange && entry.resolving === null) return this.#enqueue([item]);
    const enqueueInTurn = async (): Promise<void> => {
      const items = isRange
        ? await present(this.#ranges, 'it reads a source').resolve(item)
        : [item];
      if (entry.resolving === resolving) entry.resolving = null;
      this.#enqueue(items);
    };
    // After a failure the chain stays rejected, so nothing can overtake the range (I6).
    const resolving: Promise<void> = Promise.resolve(entry.resolving).then(enqueueInTurn);
    entry.resolving = resolving;
    resolving.catch(this.broken);
  }

  #enqueue(items: readonly (QueuedBlock | QueuedEnd)[]): void {
    for (const item of items) this.#queue.add(item);
    this.#arrived();
  }

  /** Queues the end of a producer that will never send anything (I5). */
  #endUnread(producer: number): void {
    const { receiver } = this.#producers[producer];
    if (receiver.endRecorded) return;
    const { fromEpoch, committedSeq: lastSeq } = receiver; // 0, unless an edit has removed the source
    receiver.end(fromEpoch, lastSeq);
    this.#queue.add({ kind: 'end', producer, fromEpoch, lastSeq });
  }

  /** A producer has switched to a new slot table. */
  turn(producer: number, { fromEpoch, version, after }: ChannelTurn & { fromEpoch: number }): void {
    if (fromEpoch !== this.#producers[producer].receiver.fromEpoch) return;
    if (this.#unread.includes(producer)) return;
    this.#turned(producer, { version, after });
    this.#arrived();
  }

  /** A producer reports its `ChannelPort.caughtUpSeq`. */
  caughtUp(producer: number, { fromEpoch, seq }: { fromEpoch: number; seq: number }): void {
    const entry = this.#producers[producer];
    if (fromEpoch !== entry.receiver.fromEpoch) return;
    entry.caughtUpSeq = seq;
    this.#arrived();
  }

  /** The producer has ended, or all that it had placed when it caught up is durable. */
  hasCaughtUp(producer: number): boolean {
    const { receiver, caughtUpSeq } = this.#producers[producer];
    return receiver.endRecorded || receiver.committedSeq >= caughtUpSeq;
  }

  /**
   * Notifies producers, including those that connect later, that all input routed by slot tables
   * before `version` has taken effect.
   */
  sendTurned(version: number): void {
    this.#turnedTo = version;
    for (const { link } of this.#producers) link?.turned(version);
  }

  /** Passes read hints to the sources. Call it before `committed` for the batch that they came from. */
  hint({ newest, satisfied = [] }: Pick<InputFeedback, 'newest' | 'satisfied'>): void {
    for (const [producer, splits] of Object.entries(newest)) {
      this.#producers[Number(producer)].link?.hint?.(splits);
    }
    for (const producer of producersOfInputs(satisfied, this.#rules))
      this.#producers[producer].link?.satisfied?.();
  }

  /** The connection under `link` is gone. */
  lost(producer: number, link: InboundLink): void {
    const entry = this.#producers[producer];
    if (entry.link === link) entry.link = null;
  }

  /** The next batch, of at most `tuplesMax` records; null if nothing can be taken now. */
  take(tuplesMax: number): InboxBatch | null {
    return this.#queue.take(tuplesMax);
  }

  /** The operator wants nothing from these producers until the next call. */
  pause(producers: readonly number[]): void {
    this.#queue.pause(producers);
  }

  /** Acknowledges the inputs of a batch that has become durable (I4). */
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
      entry.link?.ack(entry.receiver.committedSeq, this.credit);
      if (entry.receiver.endRecorded) entry.link?.endAck();
    }
  }
}
