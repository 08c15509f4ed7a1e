/**
 * Attaches split notices and clock ticks to the blocks of a source that is read for event time.
 *
 * A split is one file or partition of a source. The consumer's watermark depends on all open
 * splits, so a notice says which split a block is from, and which have opened, closed or been
 * drained (read to their present end). A tick carries the wall clock, by which the consumer finds
 * idle splits. A marker is a block with a notice and no data. In return, consumers send hints with
 * the event time of each split, so that the source can read the one that is furthest behind.
 *
 * Invariants
 *   N1  A change of a split is logged in the same entry as the position that includes it.
 *   N2  `now` is the time at which the source was asked, and a split counts as drained only if the
 *       source still said so afterwards. Time spent in backpressure or recovery therefore never
 *       looks like silence. Nor does the wait for a server or for the next listing: such a source
 *       adds the time of its last answer, `checkedAt`.
 *   N3  Only Python parts that keep order get notices and markers. Other consumers see plain
 *       blocks.
 *   N4  The rows of a snapshot wait in the consumer to be sorted. What one marker releases commits
 *       in one log entry, so a snapshot is followed by a number of markers that grows with its
 *       size.
 *   N5  After a pause, such as that of a suspended process, a source knows only what it had heard
 *       before. It gets `PAUSE_MS` to hear the rest before the next tick, which would otherwise
 *       make that input late.
 */
import { type Source, type SourceRecords, Splits } from '../../connectors/index.ts';
import { type JobPlan, sourceReaders, stageSpecOf } from '../../job/index.ts';
import type { RoutedBlock } from '../../kernels/index.ts';
import { markerBlock, type SplitNotice, withNotice } from '../../tuples/index.ts';
import type { ChannelPort } from '../channels/output-port.ts';

const TICK_MS = 1000;
/**
 * A waiting source is asked at every tick. Within this time, Kafka's source has an answer or says
 * that it has none.
 */
const PAUSE_MS = 3500;
/** Far below the limit of a log entry, because steps may enlarge the rows. */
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
  /** For a source that has no `splits` of its own, and so is a single split. */
  readonly #sole = new Splits();
  readonly #soleSplit: string;
  readonly #ticks: boolean;
  readonly #ports: readonly ChannelPort[];
  /** For each port that gets notices (N3), the sequence number of its last record. */
  readonly #lastSeqs = new Map<number, number>();
  /** The wall clock when the source was last read. */
  #askedAt = 0;
  /** The value of `#askedAt` in the last notice. */
  #stampedAt = Number.NEGATIVE_INFINITY;
  /** When the source was first asked after the last pause (N5). */
  #resumedAt = Number.NEGATIVE_INFINITY;

  constructor({ plan, index, source, ports }: SourceNoticesOptions) {
    this.#source = source;
    this.#index = index;
    this.#ports = ports;
    this.#ticks = plan.spec.sources[index].splits?.ticks === true;
    this.#soleSplit = plan.spec.sources[index].file;
    const readers = sourceReaders(plan.spec.stages, index);
    for (const [consumer, port] of ports.entries()) {
      const mode = stageSpecOf(plan, port.toStage).part?.mode ?? 'stateless';
      if (mode === 'stateless' || !readers.includes(port.toStage)) continue;
      this.#lastSeqs.set(consumer, 0);
      port.hinted = (newest) => {
        for (const [split, time] of newest) this.#splits.hint(split, time);
      };
    }
  }

  /** The source has records, but needs the consumers' hints to choose among them. */
  get isBlocked(): boolean {
    const isAllAcked = [...this.#lastSeqs].every(
      ([consumer, seq]) => this.#ports[consumer].ackedSeq >= seq,
    );
    if (isAllAcked) this.#splits.acknowledged();
    return this.#splits.isBlocked;
  }

  /** When to ask a waiting source again for the next tick; null without ticks. */
  get tickInMs(): number | null {
    if (!this.#ticks) return null;
    const left = this.#stampedAt + TICK_MS - this.#askedAt;
    return left > 0 ? Math.min(left, TICK_MS) : TICK_MS;
  }

  /** Call before each `take` (N2). */
  asking(wall: number): void {
    const hasPaused = this.#ticks && this.#askedAt > 0 && wall - this.#askedAt > PAUSE_MS;
    this.#askedAt = Math.floor(wall);
    if (hasPaused) this.#resumedAt = this.#askedAt;
  }

  /** The blocks of `step` with their notices, and the markers that follow them. They must be sent next. */
  withRecords(step: SourceRecords, line: number): RoutedBlock[] {
    const { blocks, split = this.#soleSplit, isUnordered } = step;
    const order = isUnordered ? { unordered: true } : {};
    if (this.#source.splits === undefined) this.#sole.open(split);
    // New splits are announced in a consumer's first block, and other changes after its last.
    const { opened, ...closing } = this.#splits.takeChanges(split);
    const stamp = this.#stamp();
    const seqs = new Map<number, number>();
    const noticed = blocks.map((block) => {
      const { consumer, count, bytes } = block;
      if (!this.#lastSeqs.has(consumer)) return block;
      const before = seqs.get(consumer);
      seqs.set(consumer, (before ?? this.#ports[consumer].placedSeq) + count);
      const notice = {
        split,
        ...order,
        ...(before === undefined && opened && { opened }),
        ...stamp,
      };
      return { ...block, bytes: withNotice(bytes, notice) };
    });
    for (const [consumer, seq] of seqs) this.#lastSeqs.set(consumer, seq);
    this.#splits.sent();
    const markers = [...this.#lastSeqs.keys()].flatMap((consumer) => {
      // A consumer that got no block, as when only a header was read, learns of new splits here.
      const notice = { ...(!seqs.has(consumer) && opened && { opened }), ...closing };
      return isEmpty(notice) ? [] : [this.#marker(consumer, { ...notice, ...stamp }, line)];
    });
    return [...noticed, ...markers, ...this.#releases(split, step.snapshotBytes ?? 0, line)];
  }

  /** The markers that follow a snapshot, each of which releases a share of its rows (N4). */
  #releases(split: string, snapshotBytes: number, line: number): RoutedBlock[] {
    const count = Math.ceil(snapshotBytes / RELEASE_BYTES);
    const notices = Array.from({ length: count }, (_, i) => ({ split, releases: count - i }));
    return [...this.#lastSeqs.keys()].flatMap((consumer) =>
      notices.map((notice) => this.#marker(consumer, { ...notice, ...this.#stamp() }, line)),
    );
  }

  /** The markers to send after the source answered `waiting`: for changes of splits, or as a tick. */
  whileWaiting(line: number): RoutedBlock[] {
    // After a pause, the source gets time to catch up before a tick makes its input late (N5).
    const isResuming = Math.abs(this.#askedAt - this.#resumedAt) < PAUSE_MS;
    if (isResuming || this.#source.isReachable === false) return [];
    if (this.#source.splits === undefined) {
      this.#sole.open(this.#soleSplit);
      this.#sole.drain(this.#soleSplit);
    }
    const changes = this.#splits.takeChanges();
    const isDue = this.#ticks && Math.abs(this.#askedAt - this.#stampedAt) >= TICK_MS;
    const needsTick = isDue && this.#splits.mayBeIdle;
    if (isEmpty(changes) && !needsTick) return [];
    const notice = { ...changes, ...this.#stamp() };
    return [...this.#lastSeqs.keys()].map((consumer) => this.#marker(consumer, notice, line));
  }

  /** Not cached, because a connector may replace its `splits` when it reconnects. */
  get #splits(): Splits {
    return this.#source.splits ?? this.#sole;
  }

  /** The times for a notice (N2). Any notice counts as a tick. */
  #stamp(): Pick<SplitNotice, 'now' | 'checkedAt'> {
    this.#stampedAt = this.#askedAt;
    if (!this.#ticks) return {};
    const now = this.#askedAt;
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
