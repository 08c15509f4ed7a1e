/**
 * Distributes the records of a source among the tasks of a bundled stage, its *readers*.
 *
 * Connectors address everything to the first reader. Whatever the source sends at once, with its notices and markers,
 * becomes one numbered *bundle* and goes to one reader. The consumers of the readers restore the order from those
 * numbers (`channels/bundle-order.ts`).
 *
 * Invariants
 * B1  Bundles are numbered without gaps. The source logs each one before it is sent, because the choice of its
 *     reader depends on timing.
 * B2  A bundle goes to the reader with the fewest that are unacknowledged, so a slow reader gets fewer.
 * B3  Bundles start with one record, and grow while they are acknowledged quickly. Even a short input for a slow
 *     step therefore reaches all readers. Those of a query are always large.
 * B4  A new slot table of their consumers reaches all readers between the same two bundles. Otherwise a task that
 *     loses keys could wait for a bundle that is held back until it has handed them over.
 * B5  A consumer that an edit adds starts with the first bundle that is made after the edit. Some readers may already
 *     have processed a later one than others.
 * B6  A stage that starts with one reader gets bundles at no other, whatever its slot table says, until the source has
 *     claimed it (`state/reader-claim.ts`).
 * B7  The first bundle of an attempt goes to the first reader. So no new record overtakes retried dead letters there.
 * B8  A source continues the numbers and positions of those that the stage reads before it (`source-chain.ts`).
 */
import { RANGE_RECORDS_MAX } from '../../connectors/index.ts';
import { present } from '../../core/index.ts';
import { bundledStageOf, isScanned, type JobPlan } from '../../job/index.ts';
import type { RoutedBlock } from '../../kernels/index.ts';
import { decodeSlots, markerBlock, withNotice } from '../../tuples/index.ts';
import type { ChannelPort } from '../channels/output-port.ts';
import type { SlotChange } from '../channels/output-slots.ts';
import { firstSlots, type SlotAssignment } from '../channels/tuple-routes.ts';
import { startsWithOneReader } from '../state/reader-claim.ts';

/** For each reader: one bundle that is being committed, one that is being processed, and the next. */
const UNACKED_MAX = 3;
/** A reader must be able to keep the results of a few bundles while the consumers take those of others. */
const RECORDS_MAX = 16_384;
/**
 * A statement of a query costs much the same for few records as for many, so its bundles may have this many.
 * A range is sized by an estimate, and needs some room below its limit.
 */
const SCANNED_RECORDS = (RANGE_RECORDS_MAX * 7) / 8;
const GROWTH = 4;
/** Bundles grow if one is acknowledged within this time, or within `GROWTH` times that of the quickest. */
const QUICK_MS = 2000;
/** They shrink if one takes so many times longer than that. */
const SLOW_FACTOR = 5;

type ReaderPort = Pick<ChannelPort, 'toStage' | 'toIndex' | 'placedSeq' | 'ackedSeq'>;

interface SentBundle {
  readonly lastSeq: number;
  readonly records: number;
  readonly sentAt: number;
}

interface Reader {
  /** The index of its port among all those of the source. */
  readonly consumer: number;
  readonly port: ReaderPort;
  /** Oldest first. */
  readonly unacked: SentBundle[];
}

/** What the source logs about its bundles. */
export interface BundleCount {
  /** How many have been made, which is the number of the next. */
  readonly made: number;
  /** How many stages the job had for the last one (B5). */
  readonly stages: number;
}

/** What a source has sent to the readers in all. */
export interface BundleTotal extends BundleCount {
  /** Its records and markers. */
  readonly placed: number;
}

export interface BundlesOptions {
  readonly plan: JobPlan;
  /** The index of the source in the job. */
  readonly source: number;
  readonly ports: readonly ReaderPort[];
  /** As earlier attempts have logged it. */
  readonly count: BundleCount | undefined;
  /** Whether the stage reads other sources first, so that `follow` has to be called (B8). */
  readonly hasEarlier?: boolean;
  readonly assigned: readonly SlotAssignment[];
  readonly now: () => number;
  /** Whether the source is in the middle of a round of its splits. */
  readonly isMidRound?: () => boolean;
  /** Called once at most, for a stage that starts with one reader. It calls `granted` if others may be used (B6). */
  readonly claim: (stage: number, granted: () => void) => void;
}

export class Bundles {
  count: BundleCount;
  readonly #options: BundlesOptions;
  readonly #stage: number;
  readonly #isScanned: boolean;
  readonly #readers: readonly Reader[];
  /** The readers that have slots, beginning with the one that has waited longest for a bundle. */
  #active: Reader[] = [];
  #assigned: readonly SlotAssignment[] = [];
  #claim: 'none' | 'made' | 'granted';
  /** The records and markers of earlier sources; null until those have ended (B8). */
  #placedBefore: number | null;
  #isFirstOfAttempt = true;
  #recordsMax = 1;
  #quickestMs = Number.POSITIVE_INFINITY;

  /** Null unless a bundled stage reads the source. */
  static of(options: BundlesOptions): Bundles | null {
    const stage = bundledStageOf(options.plan, options.source);
    return stage === null ? null : new Bundles(options, stage);
  }

  private constructor(options: BundlesOptions, stage: number) {
    this.#options = options;
    this.#stage = stage;
    this.count = options.count ?? { made: 0, stages: 0 };
    this.#placedBefore = options.hasEarlier ? null : 0;
    this.#readers = options.ports.flatMap((port, consumer) =>
      port.toStage === stage ? { consumer, port, unacked: [] } : [],
    );
    this.#claim = startsWithOneReader(options.plan, stage) ? 'none' : 'granted';
    this.#isScanned = isScanned(options.plan.spec, options.source);
    if (this.#isScanned) this.#recordsMax = SCANNED_RECORDS;
    this.repartition(options.assigned);
  }

  /** The slot table of the readers says only which of them are in use. */
  repartition(assigned: readonly SlotAssignment[]): void {
    const newest = assigned.find(({ stage }) => stage === this.#stage);
    const table = newest ? decodeSlots(newest.table) : firstSlots(this.#options.plan, this.#stage);
    const inUse = this.#readers.filter(({ port }) => table.includes(port.toIndex));
    this.#assigned = assigned;
    this.#active = this.#claim === 'granted' ? inUse : [this.#readers[0]];
    if (this.#claim !== 'none' || inUse.every(({ consumer }) => consumer === this.first)) return;
    this.#claim = 'made';
    this.#options.claim(this.#stage, () => {
      this.#claim = 'granted';
      this.repartition(this.#assigned);
    });
  }

  /** Whether it may send bundles and slot tables. */
  get hasBegun(): boolean {
    return this.#placedBefore !== null;
  }

  /** The earlier sources of the stage have ended (B8). */
  follow(totals: readonly BundleTotal[]): void {
    this.#placedBefore = totals.reduce((sum, { placed }) => sum + placed, 0);
    for (const { made, stages } of totals)
      if (made > this.count.made) this.count = { made, stages };
  }

  get total(): BundleTotal {
    const placed = this.#readers.reduce((sum, { port }) => sum + port.placedSeq, 0);
    return { ...this.count, placed };
  }

  /** The port of the first reader. */
  get first(): number {
    return this.#readers[0].consumer;
  }

  /** The ports of the readers that are in use, beginning with the one that has waited longest for a bundle. */
  get active(): number[] {
    return this.#active.map(({ consumer }) => consumer);
  }

  /**
   * How many records the next bundle may have; 0 while all readers have enough.
   * @param isResting the source holds its bundles back (`rest-gate.ts`), so they do not show that a reader is busy
   */
  room(isResting = false): number {
    if (!this.hasBegun) return 0;
    const hasRoom = this.#leastBusy().unacked.length < UNACKED_MAX;
    return hasRoom || isResting ? this.#recordsMax : 0;
  }

  /**
   * Makes a bundle of the blocks for the first reader. The copies of markers for the other readers are dropped. The
   * caller must place the result next.
   * @param holder the port of a reader that has fetched the records already, and gets them if it is still in use
   */
  address(blocks: readonly RoutedBlock[], records: number, holder?: number): RoutedBlock[] {
    const bundled = blocks.filter(({ consumer }) => consumer === this.first);
    if (bundled.length === 0) return [];
    const wanted = this.#isFirstOfAttempt ? this.first : holder;
    this.#isFirstOfAttempt = false;
    const reader = this.#active.find(({ consumer }) => consumer === wanted) ?? this.#leastBusy();
    this.#active = [...this.#active.filter((other) => other !== reader), reader];

    const placedInAll =
      present(this.#placedBefore, 'earlier sources have ended') + this.total.placed;
    const { placedSeq } = reader.port;
    const lastSeq = bundled.reduce((seq, { count }) => seq + count, placedSeq);
    const { made: number, stages: before } = this.count;
    const stages = [before, this.#options.plan.spec.stages.length] as const;
    const round = this.#options.isMidRound?.() === true && { isMidRound: true as const };
    const bundle = { number, shift: placedInAll - placedSeq, lastSeq, stages, ...round };
    this.count = { made: number + 1, stages: stages[1] };
    reader.unacked.push({ lastSeq, records, sentAt: this.#options.now() });
    return bundled.map(({ count, bytes }) => {
      return { consumer: reader.consumer, count, bytes: withNotice(bytes, { bundle }) };
    });
  }

  /** The markers that make every reader route its results by a new slot table (B4). */
  slotMarkers({ stage, version, table }: SlotChange, line: number): RoutedBlock[] {
    const slots = { stage, version, table: [...table] };
    return this.#readers.map(({ consumer }) => {
      const bytes = markerBlock({ slots }, { source: this.#options.source, line });
      return { consumer, count: 1, bytes };
    });
  }

  #leastBusy(): Reader {
    for (const { port, unacked } of this.#readers) {
      const waiting = unacked.findIndex(({ lastSeq }) => lastSeq > port.ackedSeq);
      const acked = unacked.splice(0, waiting < 0 ? unacked.length : waiting);
      for (const bundle of acked) this.#resize(bundle);
    }
    return this.#active.reduce((best, reader) =>
      reader.unacked.length < best.unacked.length ? reader : best,
    );
  }

  /** Adapts the size of bundles to the time that an acknowledged one has taken (B3). */
  #resize({ records, sentAt }: SentBundle): void {
    if (records === 0 || this.#isScanned) return;
    const tookMs = this.#options.now() - sentAt;
    this.#quickestMs = Math.min(this.#quickestMs, tookMs);
    const quickMs = Math.max(QUICK_MS, GROWTH * this.#quickestMs);
    if (tookMs <= quickMs) {
      this.#recordsMax = Math.max(this.#recordsMax, Math.min(RECORDS_MAX, GROWTH * records));
    } else if (tookMs > SLOW_FACTOR * quickMs) {
      this.#recordsMax = Math.min(this.#recordsMax, Math.ceil(records / 2));
    }
  }
}
