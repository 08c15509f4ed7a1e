/**
 * Where the outputs of a task go: through a channel to another task, or into the sink.
 *
 * Invariants
 * O1  `place` numbers outputs in commit order. `deliver` sends them once they are durable, in the
 *     same order and with the same numbers.
 * O2  A port retains each output until it is durable at the receiver (`ackedSeq`).
 * O3  Redelivery is harmless, because the receiver deduplicates by sequence number.
 */
import type { Sink } from '../../connectors/index.ts';
import { assert, failpoint } from '../../core/index.ts';
import { blockWeight } from '../../tuples/index.ts';
import { ChannelSender } from './channel-sender.ts';

/** A port as commit strategies and tasks see it. Channels number records; sinks number appends. */
export interface OutputPort {
  /** The number of the last output placed. */
  readonly placedSeq: number;
  /** Everything up to this number is durable at the receiver. */
  readonly ackedSeq: number;
  readonly keptBytes: number;
  readonly resent: number;
  /** Every output is acknowledged, and the end too if `end` was called. */
  readonly isFlushed: boolean;
  /** Resolves when outputs can leave for the first time, or the port has been closed. */
  readonly ready: Promise<void>;
  /** How many sequence numbers an output of `count` records takes: `count`, or 1 for a sink. */
  numbersFor(count: number): number;
  /** Numbers the next output of `count` records; returns its first sequence number. */
  place(count: number): number;
  deliver(firstSeq: number, count: number, bytes: Uint8Array): void;
  /** No more outputs. */
  end(): void;
  /** Stops at once and drops the retained outputs, which are in the log. */
  close(): void;
}

/** Called by a port when its receiver acknowledges something, and when it fails. */
export interface PortEvents {
  progressed(): void;
  broken(error: unknown): void;
}

/** The point at which a channel switches to a new slot table. */
export interface ChannelTurn {
  readonly version: number;
  /** the last sequence number routed by an earlier table */
  readonly after: number;
}

/** A channel to a task; the hub moves what `sender` offers whenever `wake` is called. */
export class ChannelPort implements OutputPort {
  readonly sender: ChannelSender;
  readonly toStage: number;
  readonly toIndex: number;
  readonly #events: PortEvents;
  readonly #ready = Promise.withResolvers<void>();
  #placedSeq: number;
  #turned: ChannelTurn | null = null;
  #turnedTo = 1;
  #caughtUpSeq: number | null = null;
  /** Set by the hub that carries this channel. */
  wake: () => void = () => {};
  /** Set by the hub: sends `turned` to the consumer. */
  sendTurn: () => void = () => {};
  /** Set by the hub: sends `caughtUpSeq` to the consumer. */
  sendCaughtUp: () => void = () => {};
  detach: () => void = () => {};
  /** Set by the hub while the channel is open: asks the consumer to fetch a range. Null if that fails. */
  askForRange: ((wanted: Uint8Array) => Promise<Uint8Array | null>) | null = null;
  /** Set by the hub: the consumer needs no further record, so a source may end early. */
  isSatisfied = false;
  /** Set by a source that has splits: receives the consumer's read hints. */
  hinted: (newest: readonly (readonly [split: string, time: number])[]) => void = () => {};

  /**
   * @param options.deliveredSeq everything up to this number is at the consumer
   * @param options.placedSeq the last number that earlier attempts placed
   * @param options.consumerRemembers false with at-least-once
   * @param options.replayable the producer is a source
   * @param options.done receives the buffers of outputs that no longer have readers
   */
  constructor(options: {
    toStage: number;
    toIndex: number;
    deliveredSeq: number;
    placedSeq: number;
    consumerRemembers: boolean;
    replayable?: boolean;
    done?: ((bytes: Uint8Array) => void) | undefined;
    events: PortEvents;
  }) {
    this.toStage = options.toStage;
    this.toIndex = options.toIndex;
    const { deliveredSeq: lastSeq, consumerRemembers, replayable = false, done } = options;
    this.sender = new ChannelSender({ lastSeq, consumerRemembers, replayable, done });
    this.#placedSeq = options.placedSeq;
    this.#events = options.events;
  }

  get ready(): Promise<void> {
    return this.#ready.promise;
  }

  get placedSeq(): number {
    return this.#placedSeq;
  }

  get ackedSeq(): number {
    return this.sender.ackedSeq;
  }

  /** Everything up to this number has arrived, durably or not, from whichever attempt. */
  get takenSeq(): number {
    return this.sender.takenSeq;
  }

  get keptBytes(): number {
    return this.sender.keptBytes;
  }

  get resent(): number {
    return this.sender.resent;
  }

  get isFlushed(): boolean {
    return this.sender.isFlushed && this.sender.nextSeq === this.#placedSeq + 1;
  }

  numbersFor(count: number): number {
    return count;
  }

  place(count: number): number {
    const firstSeq = this.#placedSeq + 1;
    this.#placedSeq += count;
    return firstSeq;
  }

  deliver(firstSeq: number, count: number, bytes: Uint8Array): void {
    const given = this.sender.push(bytes, count, blockWeight(bytes));
    assert(given === firstSeq, 'outputs are delivered in the order they were placed');
    this.wake();
  }

  end(): void {
    this.sender.end();
    this.wake();
  }

  /** Sent to the consumer each time the channel opens; null under the initial slot table. */
  get turned(): ChannelTurn | null {
    return this.#turned;
  }

  /** Switches to a new slot table. */
  turn(turned: ChannelTurn): void {
    this.#turned = turned;
    this.sendTurn();
  }

  /** Sent to the consumer each time the channel opens; null until `catchUp`. */
  get caughtUpSeq(): number | null {
    return this.#caughtUpSeq;
  }

  /** The outputs placed so far cover all that the sources had when the job began. Only the first call counts. */
  catchUp(): void {
    if (this.#caughtUpSeq !== null) return;
    this.#caughtUpSeq = this.#placedSeq;
    this.sendCaughtUp();
  }

  /** All input that the consumer received under tables before this version has taken effect. */
  get turnedTo(): number {
    return this.sender.consumerDone ? Number.POSITIVE_INFINITY : this.#turnedTo;
  }

  /** The hub reports that the consumer has drained the slot tables before `version`. */
  heardTurned(version: number): void {
    this.#turnedTo = Math.max(this.#turnedTo, version);
  }

  /** The hub reports that the consumer takes blocks, or needs none any more. */
  opened(): void {
    this.#ready.resolve();
  }

  /** The hub reports that the consumer has acknowledged. */
  progressed(): void {
    this.#events.progressed();
  }

  /** The hub reports that this attempt must fail. */
  broken(error: unknown): void {
    this.#events.broken(error);
  }

  close(): void {
    this.detach();
    this.sender.closed();
    this.#ready.resolve();
  }
}

/** Appends to the sink as one writer; every delivery is one append. */
export class SinkPort implements OutputPort {
  readonly #sink: Sink;
  readonly #events: PortEvents;
  readonly #perAppend: string | null;
  readonly ready: Promise<void> = Promise.resolve();
  #placedSeq: number;
  #ackedSeq: number;
  #keptBytes = 0;
  #resent = 0;
  #closed = false;

  /**
   * @param placedSeq the last number ever placed, which may be above what the sink holds
   * @param failpointName the failpoint to pass before each append
   */
  constructor(options: {
    sink: Sink;
    placedSeq: number;
    events: PortEvents;
    failpointName: string | null;
  }) {
    this.#sink = options.sink;
    this.#events = options.events;
    this.#perAppend = options.failpointName;
    this.#placedSeq = options.placedSeq;
    this.#ackedSeq = options.sink.held.seq;
  }

  get placedSeq(): number {
    return this.#placedSeq;
  }

  get ackedSeq(): number {
    return this.#ackedSeq;
  }

  get keptBytes(): number {
    return this.#keptBytes;
  }

  get resent(): number {
    return this.#resent;
  }

  get isFlushed(): boolean {
    return this.#closed || this.#ackedSeq >= this.#placedSeq;
  }

  numbersFor(_count: number): number {
    return 1;
  }

  place(_count: number): number {
    this.#placedSeq += 1;
    return this.#placedSeq;
  }

  deliver(seq: number, _count: number, bytes: Uint8Array): void {
    if (seq <= this.#ackedSeq) {
      this.#resent += 1;
      return;
    }
    this.#keptBytes += bytes.length;
    if (this.#perAppend !== null) failpoint(this.#perAppend);
    this.#sink.append({ seq, lines: [bytes] }).then(
      () => {
        this.#keptBytes -= bytes.length;
        this.#ackedSeq = seq;
        if (!this.#closed) this.#events.progressed();
      },
      (error: unknown) => {
        if (!this.#closed) this.#events.broken(error);
      },
    );
  }

  end(): void {}

  close(): void {
    this.#closed = true;
  }
}
