/**
 * The source task's side of ranges (`connectors/ranges.ts`): chooses the reader that fetches each one, and turns its
 * reply into a step with a range block.
 *
 * A reader that has failed, perhaps because its node cannot reach the source, is not asked for a while, and for
 * twice as long after each further failure.
 */
import type { OfferedRange, RangeReaders, SourceRecords } from '../../connectors/index.ts';
import type { Clock } from '../../core/index.ts';
import { encodeRangeBlock } from '../../tuples/index.ts';
import type { ChannelPort } from '../channels/output-port.ts';
import type { RangeReply } from '../tasks/range-inputs.ts';

/** One range is being fetched while another waits to be taken. */
const RANGES_PER_READER = 2;
/** What a range that has not been sent yet adds to its reader's load. */
const RANGE_BYTES = 1024 * 1024;
const RANGE_BYTES_MIN = 64 * 1024;
const REST_MS = 10_000;
const REST_MS_MAX = 600_000;

export type ReaderPort = Pick<ChannelPort, 'askForRange' | 'keptBytes'>;

/** The readers, by the indexes of their ports (`bundles.ts`). */
export interface Readers {
  /** Those that get records now, beginning with the one that has waited longest. */
  readonly active: readonly number[];
  /** The one to which a source addresses all blocks. */
  readonly first: number;
}

/** A range that a reader was asked for, and that the source has not taken. */
interface Request {
  readonly holder: number;
  readonly signal: AbortSignal;
}

export class ReaderPool implements RangeReaders {
  readonly rangeBytesMin: number;
  readonly largeRangeBytes: number | undefined;
  readonly #clock: Clock;
  readonly #source: number;
  readonly #requests = new Set<Request>();
  /** By port, for the readers whose last read has failed. */
  readonly #rests = new Map<number, { readonly ms: number; readonly until: number }>();
  #ports: readonly ReaderPort[] = [];
  #readers: Readers = { active: [], first: 0 };

  constructor(
    clock: Clock,
    source: number,
    rangeBytesMin = RANGE_BYTES_MIN,
    largeRangeBytes?: number,
  ) {
    this.largeRangeBytes = largeRangeBytes;
    this.rangeBytesMin = rangeBytesMin;
    this.#clock = clock;
    this.#source = source;
  }

  /** The source is opened before the task's `ports`. */
  use(readers: Readers, ports: readonly ReaderPort[]): void {
    this.#readers = readers;
    this.#ports = ports;
  }

  get capacity(): number {
    return RANGES_PER_READER * this.#available().length;
  }

  async read(wanted: object, signal: AbortSignal): Promise<OfferedRange | null> {
    for (const request of this.#requests) {
      if (request.signal.aborted) this.#requests.delete(request);
    }
    const [holder] = this.#available().sort((a, b) => this.#loadOf(a) - this.#loadOf(b));
    if (holder === undefined) return null;
    const request = { holder, signal };
    this.#requests.add(request);
    const found = await this.#ports[holder].askForRange?.(Buffer.from(JSON.stringify(wanted)));
    if (!found) {
      this.#requests.delete(request);
      this.#rest(holder);
      return null;
    }
    this.#rests.delete(holder);
    const reply: RangeReply = JSON.parse(new TextDecoder().decode(found));
    const step: OfferedRange['step'] = (first, source = this.#source) =>
      this.#step(request, reply, { source, first });
    return { report: reply.report, step };
  }

  #step(
    request: Request,
    { count, bytes, range }: RangeReply,
    id: { source: number; first: number },
  ): SourceRecords {
    this.#requests.delete(request);
    const { holder } = request;
    const block = encodeRangeBlock({ ...id, count, bytes, range });
    const blocks = count === 0 ? [] : [{ consumer: this.#readers.first, count, bytes: block }];
    return { kind: 'records', count, bytes, blocks, missing: [], holder };
  }

  #rest(port: number): void {
    if (this.#isResting(port)) return; // its requests fail together
    const last = this.#rests.get(port);
    const ms = last === undefined ? REST_MS : Math.min(REST_MS_MAX, 2 * last.ms);
    this.#rests.set(port, { ms, until: this.#clock.now() + ms });
  }

  #isResting(port: number): boolean {
    const rest = this.#rests.get(port);
    return rest !== undefined && this.#clock.now() < rest.until;
  }

  #available(): number[] {
    return this.#readers.active.filter(
      (port) => !this.#isResting(port) && this.#ports[port].askForRange !== null,
    );
  }

  #loadOf(port: number): number {
    const requests = [...this.#requests].filter(({ holder }) => holder === port);
    return this.#ports[port].keptBytes + requests.length * (this.largeRangeBytes ?? RANGE_BYTES);
  }
}
