/**
 * Queues the blocks of records that a task has received, and forms the operator's next batch.
 *
 * Each producer (upstream task) has a lane with its blocks, followed by its end. `take` merges the
 * oldest blocks of the open lanes. A lane is closed while it waits for its turn, or while the
 * operator has paused it, as a join does with an input that runs ahead. This file does no I/O.
 *
 * Invariants
 *   Q1  The items of one producer leave in order, and its end leaves last. Among the producers that
 *       may be taken, the oldest item leaves first.
 *   Q2  A producer in one of the `sequences` is taken only after the ends of those before it.
 *   Q3  A block with a split notice or with retried letters is a batch of its own, and so is an end
 *       marker.
 *   Q4  Pausing cannot deadlock the job. A paused producer is left alone only while the operator
 *       waits for another one, and while backpressure on it cannot reach a producer that is
 *       awaited.
 *   Q5  Retried dead letters precede all other input, which could move the watermark past them.
 *       Only the bundles that a reader was sent before the retry come first.
 *   Q6  The readers of a source count as one producer, whose blocks leave in the order of their
 *       bundles (`bundle-order.ts`). A reader's own batch is from one bundle.
 */
import type { SequencedBlock } from '../../kernels/index.ts';
import {
  BLOCK_BYTES,
  BLOCK_TUPLES_MAX,
  type BundleShare,
  isMarker,
  isRangeBlock,
  isRowBlock,
  noticeOf,
  type RecordLayout,
} from '../../tuples/index.ts';
import type { ConsumedInput } from '../commits/staged-batch.ts';
import { BundleOrder, type NextBundles, type Readers } from './bundle-order.ts';

/** Queued blocks are processed and logged together, up to this size. */
const BATCH_BYTES = BLOCK_BYTES;

/** Where the retried dead letters of a block came from. */
export interface RetriedFrom {
  /** The producer that sent them the first time. */
  readonly input: number;
  readonly isPayload: boolean;
  readonly layout?: RecordLayout;
}

/** Blocks that go through the operator together. */
export interface InboxBatch {
  readonly blocks: readonly SequencedBlock[];
  readonly inputs: readonly ConsumedInput[];
  readonly tuples: number;
  readonly bytes: number;
  /** Its records are still in a local file, and `bytes` does not count them. */
  readonly isRange?: boolean;
  /** The batch is only the end of a producer, and the operator is to be notified of it. */
  readonly isEndMarker?: boolean;
  /** The batch is only a marker that ends a bundle or carries a slot table. The operator does not see it. */
  readonly isForEngine?: boolean;
  /** Set only in `CLOSING`: all producers have ended. */
  readonly isClosing?: true;
  /** Set only in `CAUGHT_UP`: all producers have caught up. */
  readonly isCaughtUp?: true;
  readonly retried?: RetriedFrom | undefined;
}

/**
 * An empty batch that lets a query emit the results that it has postponed. After a recovery, no
 * other batch may ever come.
 */
export const RESTORED: InboxBatch = {
  blocks: [],
  inputs: [],
  tuples: 0,
  bytes: 0,
  isEndMarker: true,
};

/** Lets a query emit its final rows while they can still be spread over several commits. */
export const CLOSING: InboxBatch = { ...RESTORED, isClosing: true };

/** Lets a query flush that has held its results for the stages before it. */
export const CAUGHT_UP: InboxBatch = { ...RESTORED, isCaughtUp: true };

export interface QueuedBlock {
  readonly kind: 'block';
  readonly producer: number;
  readonly fromEpoch: number;
  readonly lastSeq: number;
  readonly bytes: Uint8Array;
  readonly retried?: RetriedFrom | undefined;
  readonly firstSeq: number;
  /** Records up to this number are duplicates, or are in an earlier batch. */
  takenSeq: number;
}

export interface QueuedEnd {
  readonly kind: 'end';
  readonly producer: number;
  readonly fromEpoch: number;
  readonly lastSeq: number;
}

type QueuedItem = QueuedBlock | QueuedEnd;

/** How a task takes from its producers. All numbers are producer indexes. */
export interface InputRules {
  /** Lists of producers that are taken one after the other (Q2). */
  readonly sequences?: readonly (readonly number[])[];
  /** The producer of retried dead letters. It depends on no other task, and always ends (Q5). */
  readonly retryFeed?: number;
  /** By producer, the sequence number up to which its blocks are taken before those letters (Q5). */
  readonly beforeRetry?: ReadonlyMap<number, number>;
  /** Each batch has the records of one producer. */
  readonly separatesProducers?: boolean;
  /** The producers whose ends the operator is notified of, except for the last one to end. */
  readonly marked?: readonly number[];
  /** A group number for each producer. Backpressure can spread within a group (Q4). */
  readonly components?: readonly number[];
  /** For each producer that reads several sources, the inputs of the operator that it feeds. */
  readonly shared?: ReadonlyMap<number, readonly number[]>;
  /** The producers that are tasks of bundled stages, and the bundles that are due first (Q6). */
  readonly readers?: readonly Readers[];
  readonly nextBundles?: NextBundles | undefined;
}

/** The producers that send nothing but the operator's `inputs`. */
export function producersOfInputs(
  inputs: readonly number[],
  { shared }: InputRules,
): readonly number[] {
  if (shared === undefined || shared.size === 0) return inputs;
  const groups = [...shared];
  const single = inputs.filter((input) => groups.every(([, sent]) => !sent.includes(input)));
  const whole = groups.filter(([, sent]) => sent.every((input) => inputs.includes(input)));
  return [...single, ...whole.map(([producer]) => producer)];
}

interface LaneEntry {
  readonly item: QueuedItem;
  readonly arrival: number;
  /** Only for a block from a reader. */
  readonly share: BundleShare | undefined;
}

interface Lane {
  readonly items: LaneEntry[];
  bytes: number;
  /** Its end has been taken, now or in an earlier attempt. */
  hasEnded: boolean;
}

export class InputQueue {
  readonly #rules: InputRules;
  readonly #lanes: readonly Lane[];
  readonly #order: BundleOrder;
  /** What is left of `InputRules.beforeRetry`. */
  readonly #beforeRetry: Map<number, number>;
  #arrivals = 0;
  #paused: readonly number[] = [];
  /** The lanes that may be taken. */
  #open: readonly Lane[];

  constructor(ended: readonly boolean[], rules: InputRules = {}) {
    this.#rules = rules;
    this.#order = new BundleOrder(rules.readers, rules.nextBundles);
    this.#beforeRetry = new Map(rules.beforeRetry);
    this.#lanes = ended.map((hasEnded) => ({ items: [], bytes: 0, hasEnded }));
    this.#open = this.#openLanes();
  }

  /** Nothing can be taken now. */
  get empty(): boolean {
    return !this.#open.some((lane) => this.#isDue(lane));
  }

  /** The end of every producer has been taken. */
  get isExhausted(): boolean {
    return this.#lanes.every(({ hasEnded, items }) => hasEnded && items.length === 0);
  }

  /** The records that have not been taken, and the bytes of their blocks. */
  get queued(): { readonly tuples: number; readonly bytes: number } {
    let [tuples, bytes] = [0, 0];
    for (const lane of this.#open) {
      bytes += lane.bytes;
      for (const { item } of lane.items) {
        if (item.kind === 'block') tuples += item.lastSeq - item.takenSeq;
      }
    }
    return { tuples, bytes };
  }

  /** The most bytes that wait from one producer. */
  get laneBytesMax(): number {
    return Math.max(0, ...this.#open.map(({ bytes }) => bytes));
  }

  /** What can be taken from several readers ends in the middle of a round of their source's splits. */
  get endsMidRound(): boolean {
    return this.#order.endsMidRound((reader) =>
      this.#lanes[reader].items.map(({ share }) => share),
    );
  }

  /** Waiting longer would not make the next batch larger. */
  get hasLargeBatch(): boolean {
    const next = this.#oldest()?.items[0].item;
    if (next?.kind === 'block' && isAlone(next)) return true;
    if (this.#open.every(isComplete)) return true;
    return this.#open.reduce((sum, { bytes }) => sum + bytes, 0) >= BATCH_BYTES;
  }

  add(item: QueuedItem): void {
    const lane = this.#lanes[item.producer];
    const isOfReader = item.kind === 'block' && this.#order.peersOf(item.producer).length > 1;
    const share = isOfReader ? noticeOf(item.bytes)?.ofBundle : undefined;
    lane.items.push({ item, arrival: this.#arrivals++, share });
    if (item.kind === 'block') lane.bytes += item.bytes.length;
  }

  /** The operator wants nothing from these producers until the next call (Q4). */
  pause(producers: readonly number[]): void {
    if (producers.length === 0 && this.#paused.length === 0) return;
    const paused = producersOfInputs(producers, this.#rules);
    this.#paused = paused.flatMap((producer) => this.#order.peersOf(producer));
    this.#open = this.#openLanes();
  }

  /** Whether backpressure on `producer` could keep any of `others` from sending (Q4). */
  canStall(producer: number, others: readonly number[]): boolean {
    const { components = [] } = this.#rules;
    return others.some((other) => components[other] === components[producer]);
  }

  /**
   * The next blocks to process, up to `BATCH_BYTES` and `tuplesMax` records in total. A block with
   * more records is split evenly across batches. A large part of a text block is taken alone.
   */
  take(tuplesMax: number): InboxBatch | null {
    let lane = this.#oldest();
    if (lane === undefined) return null;
    const batch = new GrowingBatch(tuplesMax);
    const peers = this.#order.peersOf(lane.items[0].item.producer);
    const own = this.#rules.separatesProducers ? peers.map((peer) => this.#lanes[peer]) : null;
    while (lane !== undefined && this.#moveHead(lane, batch))
      lane = this.#oldest(own ?? this.#open);
    return batch;
  }

  /** Moves what fits of the lane's first item into `batch`; true if more may follow. */
  #moveHead(lane: Lane, batch: GrowingBatch): boolean {
    const [{ item, share }] = lane.items;
    const alone = this.#isAlone(lane.items[0]);
    if (alone && batch.inputs.length > 0) return false;
    if (item.kind === 'block') {
      if (!batch.add(item)) return false;
      lane.bytes -= item.bytes.length;
      batch.isForEngine = isForEngine(item);
      const nextBundles = this.#order.taken(item.producer, share);
      if (nextBundles !== undefined) batch.completeBundle(nextBundles);
    } else {
      batch.end(item, alone);
      lane.hasEnded = true;
      this.#open = this.#openLanes();
    }
    lane.items.shift();
    return !this.#reachesRetry(item) && !alone;
  }

  /** Notes that `item` has been taken. True if retried letters may now be next (Q5). */
  #reachesRetry({ producer, lastSeq }: QueuedItem): boolean {
    if (lastSeq < (this.#beforeRetry.get(producer) ?? Number.POSITIVE_INFINITY)) return false;
    this.#beforeRetry.delete(producer);
    this.#open = this.#openLanes();
    return true;
  }

  /** What a reader makes of retried letters has no position in the source, so it is not joined with bundles. */
  #isAlone({ item, share }: LaneEntry): boolean {
    if (item.kind === 'end') return this.#needsMarker(item.producer);
    const isRetriedByReader = typeof share === 'object' && share.isRetry === true;
    return isRetriedByReader || isAlone(item);
  }

  #needsMarker(producer: number): boolean {
    const { marked = [] } = this.#rules;
    const isOtherOpen = (other: number): boolean =>
      other !== producer && !this.#lanes[other].hasEnded;
    if (this.#order.peersOf(producer).some(isOtherOpen)) return false;
    return marked.includes(producer) && marked.some(isOtherOpen);
  }

  /** Whether the lane has an item that need not wait for another reader (Q6). */
  #isDue({ items }: Lane): boolean {
    if (items.length === 0) return false;
    const [{ item, share }] = items;
    return this.#order.isDue(item.producer, share, (peer) => isPastBundles(this.#lanes[peer]));
  }

  #oldest(lanes = this.#open): Lane | undefined {
    let oldest: Lane | undefined;
    for (const lane of lanes) {
      if (!this.#isDue(lane)) continue;
      if (oldest === undefined || lane.items[0].arrival < oldest.items[0].arrival) oldest = lane;
    }
    return oldest;
  }

  /** Applies the order of retries (Q5) and of sequences (Q2), and the pauses (Q4). */
  #openLanes(): readonly Lane[] {
    const { sequences = [], retryFeed } = this.#rules;
    const isLive = (producer: number): boolean => !this.#lanes[producer].hasEnded;
    const later = new Set(sequences.flatMap((sequence) => sequence.filter(isLive).slice(1)));
    if (retryFeed !== undefined && isLive(retryFeed)) {
      if (this.#beforeRetry.size === 0) return [this.#lanes[retryFeed]];
      later.add(retryFeed);
    }
    const due = [...this.#lanes.keys()].filter((producer) => !later.has(producer));
    const paused = new Set(this.#paused);
    const awaited = due.filter((producer) => isLive(producer) && !paused.has(producer));
    const isHeld = (producer: number): boolean =>
      paused.has(producer) && awaited.length > 0 && !this.canStall(producer, awaited);
    return due.filter((producer) => !isHeld(producer)).map((producer) => this.#lanes[producer]);
  }
}

/** Whether the producer's end has arrived. */
function isComplete({ hasEnded, items }: Lane): boolean {
  return items.length === 0 ? hasEnded : items.at(-1)?.item.kind === 'end';
}

function isForEngine({ bytes }: QueuedBlock): boolean {
  const notice = isMarker(bytes) ? noticeOf(bytes) : null;
  return (notice?.ofBundle ?? notice?.slots) !== undefined;
}

function isPastBundles({ hasEnded, items }: Lane): boolean {
  return hasEnded || items.at(0)?.share === 'final';
}

/** Whether a block must be a batch of its own (Q3). A layout, offsets and bundles do not count as a notice. */
function isAlone({ bytes, retried }: QueuedBlock): boolean {
  const { layout, offsets, bundle, ofBundle, ...notice } = noticeOf(bytes) ?? {};
  const hasNotice = Object.keys(notice).length > 0;
  const cannotMerge = isRowBlock(bytes) || isRangeBlock(bytes);
  return retried !== undefined || cannotMerge || isMarker(bytes) || hasNotice;
}

/** A batch has one layout, and is from one bundle of its source. */
function canShareBatch(a: Uint8Array, b: Uint8Array): boolean {
  const [first, second] = [noticeOf(a), noticeOf(b)];
  if (first?.bundle?.number !== second?.bundle?.number) return false;
  return JSON.stringify(first?.layout) === JSON.stringify(second?.layout);
}

/**
 * The size that divides `count` records into equal batches of at most `most`: 110 with a limit of
 * 100 gives 55. Batches of 100 and 10 would give alternating processes unequal work.
 */
function evenPart(count: number, most: number): number {
  if (count <= most) return most;
  const batches = Math.ceil(count / most);
  return Math.ceil(count / batches);
}

/** A batch under construction. */
class GrowingBatch implements InboxBatch {
  readonly blocks: SequencedBlock[] = [];
  readonly inputs: ConsumedInput[] = [];
  tuples = 0;
  bytes = 0;
  isRange = false;
  isEndMarker = false;
  isForEngine = false;
  retried: RetriedFrom | undefined;
  readonly #wanted: number;
  /** The most records that can be merged into one block. */
  readonly #tuplesMax: number;

  constructor(wanted: number) {
    this.#wanted = wanted;
    this.#tuplesMax = Math.min(wanted, BLOCK_TUPLES_MAX);
  }

  /** Adds what fits of `item`; false if part of it remains queued. */
  add(item: QueuedBlock): boolean {
    const full = this.bytes > 0 && this.bytes + item.bytes.length > BATCH_BYTES;
    const { bytes, firstSeq, takenSeq, lastSeq } = item;
    if (this.blocks.length > 0 && !canShareBatch(this.blocks[0].bytes, bytes)) return false;
    const left = lastSeq - takenSeq;
    const room = this.tuples === 0 ? evenPart(left, this.#wanted) : this.#tuplesMax - this.tuples;
    const taken = full ? 0 : Math.min(left, room);
    if (taken <= 0) return false;
    const untilSeq = takenSeq + taken;
    this.blocks.push({ bytes, firstSeq, takenSeq, ...(untilSeq < lastSeq && { untilSeq }) });
    this.#consumed(item, { lastSeq: untilSeq, tuples: taken, ended: false });
    this.retried = item.retried;
    this.isRange = isRangeBlock(bytes);
    this.tuples += taken;
    this.bytes += Math.ceil((bytes.length * taken) / (untilSeq + 1 - firstSeq));
    item.takenSeq = untilSeq;
    return untilSeq === lastSeq;
  }

  /** The block that was added last is the last of its bundle. */
  completeBundle(nextBundles: NextBundles): void {
    const last = this.inputs.length - 1;
    this.inputs[last] = { ...this.inputs[last], nextBundles };
  }

  end(item: QueuedEnd, isMarker: boolean): void {
    this.isEndMarker = isMarker;
    this.#consumed(item, { lastSeq: item.lastSeq, tuples: 0, ended: true });
  }

  #consumed(
    { producer, fromEpoch }: QueuedBlock | QueuedEnd,
    what: Pick<ConsumedInput, 'lastSeq' | 'tuples' | 'ended'>,
  ): void {
    this.inputs.push({ producer, fromEpoch, ...what });
  }
}
