/**
 * Gives the consumers of a source what they need to compute event-time watermarks.
 *
 * A *split* is one file or partition of the source. A watermark must wait for the slowest split, so each
 * block of records gets a *notice* that names its split. Notices also report splits that have opened, ended
 * or been *drained* (read to their present end). A *marker* is a block with a notice and no records:
 *
 *   records  { split: 'a.log', opened: ['a.log', 'b.log'], now: 1000 }
 *   marker   { drained: ['a.log'], now: 1000 }
 *   marker   { now: 2000 }
 *
 * The last one is a *tick*: it carries the wall clock, by which the consumer finds idle splits. In return,
 * consumers send *hints* with each split's event time, so that the source can read the one furthest behind.
 *
 * Invariants
 *   N1  A change of a split is logged in the same entry as the position that includes it.
 *   N2  A delay in the engine never makes a split look idle. So `now` is taken before the source is
 *       polled, and a split is drained only if the source says so afterwards. A source whose knowledge
 *       is older than the poll adds `checkedAt`, the time of its server's last answer or its last listing.
 *   N3  Only Python stages that keep records in order get notices and markers.
 *   N4  A consumer buffers the rows of a table's snapshot to sort them. All of them might not fit in one
 *       log entry, so several markers follow the snapshot, and each releases a share of the rows.
 *   N5  After a pause, as when the process was suspended, the source gets `PAUSE_MS` to fetch what it
 *       has missed. An earlier tick would advance the watermark and make those records late.
 */
import { type Source, type SourceRecords, Splits } from '../../connectors/index.ts';
import { isBundled, type JobPlan, sourceReaders, stageSpecOf } from '../../job/index.ts';
import type { RoutedBlock } from '../../kernels/index.ts';
import { markerBlock, type SplitNotice, withNotice } from '../../tuples/index.ts';
import type { ChannelPort } from '../channels/output-port.ts';

const TICK_MS = 1000;
/**
 * A longer gap between two polls counts as a pause (N5). It is also long enough for a Kafka source to
 * hear from its broker, or to report that it cannot.
 */
const PAUSE_MS = 3500;
/** What one marker releases (N4). It is far below the limit of a log entry, since steps may enlarge rows. */
const RELEASE_BYTES = 16 * 1024 * 1024;

export interface SourceNoticesOptions {
  readonly plan: JobPlan;
  /** The index of the source in the job. */
  readonly index: number;
  readonly source: Source;
  readonly ports: readonly ChannelPort[];
}

export class SourceNotices {
  readonly #source: Source;
  readonly #index: number;
  /** A source that has no `splits` of its own is tracked here, as a single split. */
  readonly #defaultSplits = new Splits();
  readonly #defaultSplitName: string;
  readonly #sendsTicks: boolean;
  readonly #ports: readonly ChannelPort[];
  /** The consumers that get notices (N3), each with the sequence number of the last record sent to it. */
  readonly #lastSeqs = new Map<number, number>();
  /** Those of them that are readers, any of which may get the records that are addressed to the first. */
  readonly #readers = new Set<number>();
  /** The wall clock when the source was last polled. */
  #polledAt = 0;
  /** The value of `#polledAt` in the last notice. */
  #lastNoticeAt = Number.NEGATIVE_INFINITY;
  /** When the source was first polled after the last pause (N5). */
  #resumedAt = Number.NEGATIVE_INFINITY;

  constructor({ plan, index, source, ports }: SourceNoticesOptions) {
    this.#source = source;
    this.#index = index;
    this.#ports = ports;
    this.#sendsTicks = plan.spec.sources[index].splits?.ticks === true;
    this.#defaultSplitName = plan.spec.sources[index].file;
    const readers = sourceReaders(plan.spec.stages, index);
    for (const [consumer, port] of ports.entries()) {
      const mode = stageSpecOf(plan, port.toStage).part?.mode ?? 'stateless';
      const getsNotices = mode !== 'stateless' && readers.includes(port.toStage);
      if (!getsNotices) continue;
      this.#lastSeqs.set(consumer, 0);
      if (isBundled(plan, port.toStage)) this.#readers.add(consumer);
      port.hinted = (eventTimes) => {
        for (const [split, time] of eventTimes) this.#splits.hint(split, time);
      };
    }
  }

  /** The source has records, but needs the consumers' hints to choose among them. */
  get isBlocked(): boolean {
    // Once every record is acknowledged, there are no more hints to wait for.
    const isAllAcked = [...this.#lastSeqs].every(([consumer, seq]) => {
      const { ackedSeq, placedSeq } = this.#ports[consumer];
      return ackedSeq >= (this.#readers.has(consumer) ? placedSeq : seq);
    });
    if (isAllAcked) this.#splits.acknowledged();
    return this.#splits.isBlocked;
  }

  /** How soon to poll a waiting source again for the next tick; null without ticks. */
  get tickInMs(): number | null {
    if (!this.#sendsTicks) return null;
    const left = this.#lastNoticeAt + TICK_MS - this.#polledAt;
    return left > 0 ? Math.min(left, TICK_MS) : TICK_MS;
  }

  /** Records the wall clock. Call it before each poll of the source (N2). */
  asking(wall: number): void {
    const sinceLastPollMs = this.#polledAt > 0 ? wall - this.#polledAt : 0;
    const hasPaused = this.#sendsTicks && sinceLastPollMs > PAUSE_MS;
    this.#polledAt = Math.floor(wall);
    if (hasPaused) this.#resumedAt = this.#polledAt;
  }

  /**
   * The blocks of `step` with their notices, followed by markers. The caller must send them next.
   * @param line the number of records that the source has read before
   */
  withRecords(step: SourceRecords, line: number): RoutedBlock[] {
    const { split = this.#defaultSplitName, isUnordered, snapshotBytes = 0 } = step;
    if (this.#source.splits === undefined) this.#defaultSplits.open(split);
    // New splits are announced in a consumer's first block, and other changes after its last.
    const { opened, ...closing } = this.#splits.takeChanges(split);
    const opening = opened ? { opened } : {};
    const origin = isUnordered ? { split, unordered: true } : { split };
    const times = this.#stamp();

    const blocks: RoutedBlock[] = [];
    const recordsByConsumer = new Map<number, number>();
    for (const block of step.blocks) {
      const { consumer, count, bytes } = block;
      if (!this.#lastSeqs.has(consumer)) {
        blocks.push(block);
        continue;
      }
      const isFirstBlock = !recordsByConsumer.has(consumer);
      const notice = { ...origin, ...(isFirstBlock && opening), ...times };
      blocks.push({ ...block, bytes: withNotice(bytes, notice) });
      recordsByConsumer.set(consumer, (recordsByConsumer.get(consumer) ?? 0) + count);
    }
    for (const [consumer, count] of recordsByConsumer)
      this.#lastSeqs.set(consumer, this.#ports[consumer].placedSeq + count);
    this.#splits.sent();

    for (const consumer of this.#lastSeqs.keys()) {
      // A consumer that got no block, as when only a header was read, learns of new splits here.
      const changes = recordsByConsumer.has(consumer) ? closing : { ...opening, ...closing };
      if (!isEmpty(changes)) blocks.push(this.#marker(consumer, { ...changes, ...times }, line));
    }
    return [...blocks, ...this.#releaseMarkers(split, snapshotBytes, line)];
  }

  /** The markers that follow a snapshot (N4). Their `releases` count down to 1. */
  #releaseMarkers(split: string, snapshotBytes: number, line: number): RoutedBlock[] {
    const count = Math.ceil(snapshotBytes / RELEASE_BYTES);
    const markers: RoutedBlock[] = [];
    for (const consumer of this.#lastSeqs.keys()) {
      for (let releases = count; releases > 0; releases--)
        markers.push(this.#marker(consumer, { split, releases, ...this.#stamp() }, line));
    }
    return markers;
  }

  /** The markers to send after a poll without records, if splits have changed or a tick is due. */
  whileWaiting(line: number): RoutedBlock[] {
    // After a pause, the source gets time to catch up before a tick makes its input late (N5).
    // Differences are absolute here, because the wall clock may be set back.
    const isResuming = Math.abs(this.#polledAt - this.#resumedAt) < PAUSE_MS;
    if (isResuming || this.#source.isReachable === false) return [];
    if (this.#source.splits === undefined) {
      this.#defaultSplits.open(this.#defaultSplitName);
      this.#defaultSplits.drain(this.#defaultSplitName);
    }
    const changes = this.#splits.takeChanges();
    const isDue = this.#sendsTicks && Math.abs(this.#polledAt - this.#lastNoticeAt) >= TICK_MS;
    const needsTick = isDue && this.#splits.mayBeIdle;
    if (isEmpty(changes) && !needsTick) return [];
    const notice = { ...changes, ...this.#stamp() };
    return [...this.#lastSeqs.keys()].map((consumer) => this.#marker(consumer, notice, line));
  }

  /** Not cached, because a connector may replace its `splits` when it reconnects. */
  get #splits(): Splits {
    return this.#source.splits ?? this.#defaultSplits;
  }

  /** Returns the times to put in a notice (N2). That notice counts as a tick, so the next one is postponed. */
  #stamp(): Pick<SplitNotice, 'now' | 'checkedAt'> {
    this.#lastNoticeAt = this.#polledAt;
    if (!this.#sendsTicks) return {};
    const now = this.#polledAt;
    const checkedAt = Math.floor(this.#source.checkedAt ?? now);
    return checkedAt < now ? { now, checkedAt } : { now };
  }

  #marker(consumer: number, notice: SplitNotice, line: number): RoutedBlock {
    return { consumer, count: 1, bytes: markerBlock(notice, { source: this.#index, line }) };
  }
}

function isEmpty(notice: SplitNotice): boolean {
  return Object.keys(notice).length === 0;
}
