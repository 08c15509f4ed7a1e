/**
 * Keeps a source's records from its queries while they rest (`rest.ts`), in one of two ways.
 *
 * 1. Usually the source is read and logged as ever, and only the delivery waits. So a request is still answered at once,
 *    a rotated file is not missed, and notices have the times that they would have had without a rest.
 * 2. A source that reports its `intake` is not read, which also saves a log entry and a batch for each transaction.
 *    If it has to send clock ticks, it is read once for each, and (1) applies to what it gives.
 * 3. Whatever waits for the records ends the rest: a stop, a pause, a savepoint, `verify --source`, or a source that
 *    needs read hints.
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
  /** The rest may be over. */
  readonly due: () => void;
}

export class RestGate {
  readonly rest = new Rest();
  readonly #options: RestGateOptions;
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

  /** Whether the source has changes that it would have given by now, but for the rest. A stop reads them first. */
  get owesRead(): boolean {
    return this.#owesRead;
  }

  /** Whether unacknowledged records are merely waiting here, so that the source must not wait for their query. */
  get isHolding(): boolean {
    return this.#held.length > 0;
  }

  /** Call it after every event. @param isHurried see (3) */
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
    if (source.intake?.oldestCommitAt === undefined || waitMs <= 0) return true;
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

  /** The records that were last passed date from `since`. They may already have waited for a whole rest, unread. */
  passedRecordsOf(since: number): void {
    if (this.#held.length === 0) return;
    this.#heldSince = Math.min(this.#heldSince, since);
    this.#releaseIfDue();
  }

  close(): void {
    this.#timer?.timer.cancel();
  }

  #leftMs(): number {
    const { clock, source } = this.#options;
    const [now, { intake }] = [clock.now(), source];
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
    const [released, now] = [this.#held, this.#options.clock.now()];
    [this.#held, this.#heldBytes] = [[], 0];
    this.#heldSince = Number.POSITIVE_INFINITY;
    const lastSeqs = new Map(released.map((out) => [out.consumer, out.firstSeq + out.count - 1]));
    const hasRecords = released.some(({ block }) => !isMarker(block));
    if (hasRecords && this.rest.sent(now)) {
      const seqs = [...this.#options.ports.keys()].map((consumer) => lastSeqs.get(consumer) ?? 0);
      this.#rounds.add(now, seqs);
    }
    for (const output of released) this.#options.deliver(output);
  }

  #wakeIn(delayMs: number): void {
    const { clock, due } = this.#options;
    const at = clock.now() + delayMs;
    if (this.#timer !== null && this.#timer.at <= at + 1) return;
    this.#timer?.timer.cancel();
    const timer = clock.timer(Math.ceil(delayMs), () => {
      this.#timer = null;
      due();
    });
    this.#timer = { at, timer };
  }
}
