/**
 * Holds back a source's records during a rest, and then sends them to the queries together.
 *
 * A rest is a deliberate delay that batches a slow source: with a freshness of 5 s, ten records a
 * second cost one flush every few seconds. `rest.ts` computes its length, and this gate applies it.
 *
 * 1. Most sources are read and logged as usual, and only the delivery to the channels waits. So a
 *    request is still answered at once, a rotated file is not missed, and notices keep their times.
 * 2. A source with an `intake` can safely be left unread, which also saves a log entry and a batch
 *    for each transaction. If it has to send clock ticks, it is read once for each tick, and the
 *    records of that read are held as in (1).
 * 3. The rest ends at once if anything waits for the records: a stop, a pause, a savepoint,
 *    `verify --source`, or a source that needs read hints.
 */
import type { Source } from '../../connectors/index.ts';
import type { Clock, Timer } from '../../core/index.ts';
import type { WalOutput } from '../../kernels/index.ts';
import { isMarker } from '../../tuples/index.ts';
import type { ChannelPort } from '../channels/output-port.ts';
import { Unacked } from '../channels/unacked.ts';
import { Rest } from './rest.ts';

const TICK_MS = 1000;

export interface RestGateOptions {
  readonly clock: Clock;
  readonly source: Pick<Source, 'intake' | 'bytesRead'>;
  /** The ports that lead to a query, by their number. */
  readonly ports: ReadonlyMap<number, ChannelPort>;
  /** The source sends the time, even without records (2). */
  readonly hasTicks: boolean;
  readonly deliver: (output: WalOutput) => void;
  /** Called by a timer when the rest may be over. */
  readonly due: () => void;
}

export class RestGate {
  readonly rest = new Rest();
  readonly #options: RestGateOptions;
  /** When each unacknowledged release was sent, to measure how long the queries take. */
  readonly #rounds: Unacked;
  #held: WalOutput[] = [];
  #heldBytes = 0;
  /** The wall time of the oldest held record, as far as it is known. */
  #heldSince = Number.POSITIVE_INFINITY;
  #isHurried = false;
  /** A read was put off during the rest, and has not been made up for (2). */
  #owesRead = false;
  #readAt = Number.NEGATIVE_INFINITY;
  #timer: { readonly at: number; readonly timer: Timer } | null = null;

  constructor(options: RestGateOptions) {
    this.#options = options;
    this.#rounds = new Unacked([...options.ports.values()]);
  }

  /** Whether the rest has left changes unread in the source. A stop must read them first. */
  get owesRead(): boolean {
    return this.#owesRead;
  }

  /** Whether records are held here. If so, missing acknowledgements do not mean a slow query. */
  get isHolding(): boolean {
    return this.#held.length > 0;
  }

  /**
   * Must be called after every event of the task.
   * @param isHurried something waits for the records, so the rest must end (3)
   */
  progressed(isHurried: boolean): void {
    const now = this.#options.clock.now();
    this.#isHurried = isHurried;
    const sentAt = this.#rounds.takeAcked();
    if (sentAt !== null) this.rest.acknowledged(now - sentAt);
    this.#releaseIfDue();
  }

  /** Whether the source should be read now (2). If so, call `wasRead` once its step has been passed on. */
  allowsRead(): boolean {
    const { clock, source, hasTicks } = this.#options;
    const leftMs = this.#leftMs();
    const untilTickMs = hasTicks ? this.#readAt + TICK_MS - clock.now() : leftMs;
    const waitMs = Math.min(leftMs, untilTickMs);
    const hasDeferrableChanges = source.intake?.oldestCommitAt !== undefined;
    if (!hasDeferrableChanges || waitMs <= 0) return true;
    this.#owesRead = true;
    this.#wakeIn(waitMs);
    return false;
  }

  wasRead(): void {
    this.#owesRead = false;
    this.#readAt = this.#options.clock.now();
  }

  /** Delivers `outputs`, now or when the rest is over. */
  pass(outputs: readonly WalOutput[]): void {
    for (const output of outputs) {
      if (!this.#options.ports.has(output.consumer)) {
        this.#options.deliver(output);
        continue;
      }
      this.#held.push(output);
      this.#heldBytes += output.block.length;
    }
    this.#releaseIfDue();
  }

  /** Notes the wall time of the records last given to `pass`, which may have waited unread. */
  passedRecordsOf(since: number): void {
    if (this.#held.length === 0) return;
    this.#heldSince = Math.min(this.#heldSince, since);
    this.#releaseIfDue();
  }

  close(): void {
    this.#timer?.timer.cancel();
  }

  /** How much longer the rest lasts; 0 if it is over. */
  #leftMs(): number {
    const { clock, source } = this.#options;
    const now = clock.now();
    const { intake } = source;
    this.rest.received(intake?.receivedBytes ?? source.bytesRead, now);
    // Anything that waits for the records ends the rest (3).
    if (this.#isHurried || intake?.isAwaited) return 0;
    const bytes = this.#heldBytes + (intake?.waitingBytes ?? 0);
    const wall = clock.wall();
    const ageMs = wall - Math.min(intake?.oldestCommitAt ?? wall, this.#heldSince);
    return this.rest.leftMs(now, { bytes, since: now - ageMs });
  }

  #releaseIfDue(): void {
    if (this.#held.length === 0) return;
    const leftMs = this.#leftMs();
    if (leftMs > 0) return this.#wakeIn(leftMs);
    const released = this.#held;
    const now = this.#options.clock.now();
    this.#held = [];
    this.#heldBytes = 0;
    this.#heldSince = Number.POSITIVE_INFINITY;
    const lastSeqs = new Map(released.map((out) => [out.consumer, out.firstSeq + out.count - 1]));
    const hasRecords = released.some(({ block }) => !isMarker(block));
    const isTrickle = hasRecords && this.rest.sent(now);
    if (isTrickle) {
      const seqs = [...this.#options.ports.keys()].map((consumer) => lastSeqs.get(consumer) ?? 0);
      this.#rounds.add(now, seqs);
    }
    for (const output of released) this.#options.deliver(output);
  }

  #wakeIn(delayMs: number): void {
    const { clock, due } = this.#options;
    const at = clock.now() + delayMs;
    const firesSoonEnough = this.#timer !== null && this.#timer.at <= at + 1;
    if (firesSoonEnough) return;
    this.#timer?.timer.cancel();
    const timer = clock.timer(Math.ceil(delayMs), () => {
      this.#timer = null;
      due();
    });
    this.#timer = { at, timer };
  }
}
