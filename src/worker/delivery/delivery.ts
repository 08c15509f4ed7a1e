/**
 * Passes a sink's output log to its external destination, exactly once. It runs in the first task of
 * the writing stage and has that task's epoch.
 *
 * Invariants
 *   D1  The delivery log is opened, which fences older attempts, before the destination is.
 *   D2  A batch is logged as pending before it is appended. So the destination is at the logged offset
 *       or at the end of the pending batch; anything else means that it has lost or mixed up data.
 *   D3  A pending batch changes only if nothing of it was written: the destination has rejected it, or its progress
 *       shows that after a timeout. The exception is a destination that `allowsDuplicates`.
 *   D4  Rejected results are logged, then written as dead letters, and only then left out.
 *   D5  The output log is trimmed only behind what the delivery log says has arrived.
 */
import {
  asRetryable,
  type BatchLimits,
  type BoundSink,
  type Connection,
  type ConnectorHost,
  connect,
  type DeliveryBatch,
  type Destination,
  failed,
  Outage,
  REASON_CHARS_MAX,
  RejectedRecords,
  type Rejection,
  type ResultBlock,
} from '../../connectors/index.ts';
import { assert, failpoint, orAborted, sleep, truncate } from '../../core/index.ts';
import type { FileSystem } from '../../hydfs/index.ts';
import { type JobSink, logFormat, outputFileName } from '../../job/index.ts';
import { textOfBytes } from '../../kernels/index.ts';
import { BatchSize } from './batch-size.ts';
import type { DeliveryLog } from './delivery-log.ts';
import { Undelivered } from './undelivered.ts';

/** Rejections that one log entry holds. */
const REJECTIONS_MAX = 2000;
/** A batch that may have arrived is first repeated as it is, so that a receiver can recognize it. */
const TIMEOUTS_BEFORE_DUPLICATES = 3;
const TRIM_BYTES = 4 * 1024 * 1024;

export interface DeliveryOptions {
  readonly output: JobSink;
  readonly bound: BoundSink;
  readonly limits: BatchLimits;
  readonly epoch: number;
  readonly deliveryLog: DeliveryLog;
  readonly fs: FileSystem;
  readonly host: ConnectorHost;
  /** The attempt is over. */
  readonly signal: AbortSignal;
}

export class Delivery {
  readonly #options: DeliveryOptions;
  readonly #log: DeliveryLog;
  readonly #undelivered: Undelivered;
  readonly #letters: RejectedRecords;
  readonly #outage: Outage;
  #mode: 'batching' | 'hurrying' | 'flushing' = 'batching';
  /** Ends the current wait for results. */
  #wake = new AbortController();
  readonly #size: BatchSize;
  /** How often the pending batch has timed out. */
  #timeouts = 0;
  #trimmedTo = 0;

  constructor(options: DeliveryOptions) {
    const { output, bound, limits, epoch, deliveryLog, fs, host, signal } = options;
    const { clock } = host;
    this.#options = options;
    this.#log = deliveryLog;
    this.#undelivered = new Undelivered(
      fs,
      { name: outputFileName(output), format: logFormat(output) },
      { ...deliveryLog.state, offset: deliveryLog.state.delivered },
      signal,
    );
    const writer = { job: output.id, id: bound.id, epoch };
    this.#letters = new RejectedRecords({ fs, clock, stage: 'sink', ...writer });
    this.#outage = new Outage({ ...host, url: bound.endpoint.url, signal });
    this.#size = new BatchSize(limits.records);
  }

  /** Makes `run` resolve once the output log, as it is by then, has been delivered. */
  flush(): void {
    this.#mode = 'flushing';
    this.#wake.abort();
  }

  /** From now on, no batch waits for more results. */
  hurry(): void {
    if (this.#mode !== 'batching') return;
    this.#mode = 'hurrying';
    this.#wake.abort();
  }

  /** Delivers until it is flushed, through any outage. @throws FENCED, CONNECTOR_FAILED, CONNECTOR_STALLED */
  async run(): Promise<void> {
    try {
      await this.#undelivered.reach(this.#log.state.pending ?? 0);
      await this.#writeLetters();
      await this.#deliverThroughOutages();
    } finally {
      await this.#undelivered.close();
    }
  }

  async #deliverThroughOutages(): Promise<void> {
    for (;;) {
      let connection: Connection<Destination> | null = null;
      try {
        connection = await this.#connect();
        return await this.#deliverTo(connection.opened);
      } catch (error) {
        await connection?.close();
        await this.#outage.wait(error);
      } finally {
        await connection?.close();
      }
    }
  }

  async #connect(): Promise<Connection<Destination>> {
    const { bound, epoch, host, signal } = this.#options;
    // A zombie learns here that it was replaced, before it disturbs its successor at the destination.
    await this.#log.write({});
    const { remembered, delivered: acknowledged } = this.#log.state;
    const remember = (value: unknown): Promise<void> => this.#log.write({ remembered: value });
    return connect({ signal, log: host.log }, (own) =>
      bound.side.open(bound.context(host, own), { epoch, acknowledged, remembered, remember }),
    );
  }

  async #deliverTo(destination: Destination): Promise<void> {
    await this.#recover(destination.delivered);
    const { pending } = this.#log.state;
    if (pending === null) this.#outage.end();
    else if (this.#shouldSplit(destination)) await this.#split(pending, 'timeout');
    for (;;) {
      const to = this.#log.state.pending ?? (await this.#nextBatch());
      if (to === null) return destination.confirm?.(this.#log.state.delivered);
      await this.#append(destination, to);
      this.#outage.end();
    }
  }

  /** D2. */
  async #recover(held: number | null): Promise<void> {
    const { delivered, pending } = this.#log.state;
    if (held === null || held === delivered) return;
    if (held === pending) return this.#arrived(pending);
    await this.#log.write({}); // a successor may have got further: then this throws FENCED
    throw failed(
      this.#options.bound.endpoint,
      `it records ${held} bytes of this job's results, but ${delivered} were delivered, so it was restored, replaced or edited; restore it, or remove the job's results from it and start over with --restart`,
    );
  }

  /** D3. */
  #shouldSplit({ delivered, allowsDuplicates = false }: Destination): boolean {
    if (delivered !== null) return this.#timeouts > 0;
    return allowsDuplicates && this.#timeouts >= TIMEOUTS_BEFORE_DUPLICATES;
  }

  /** Replaces the pending batch, which ends at `to`, with its first half. A single record stays. */
  async #split(to: number, why: 'rejection' | 'timeout'): Promise<void> {
    const count = this.#undelivered.countBefore(to);
    this.#timeouts = 0;
    if (count === 1) return;
    this.#size.halve(count, why);
    const bytes = to - this.#log.state.delivered;
    await this.#log.write({
      pending: this.#undelivered.cutAnywhere({ bytes, records: this.#size.records }),
    });
  }

  /** Waits for results, and logs the next batch; null when delivery is flushed. */
  async #nextBatch(): Promise<number | null> {
    const { limits, host, signal } = this.#options;
    let deadline: number | null = null;
    for (;;) {
      signal.throwIfAborted();
      const mode = this.#mode;
      this.#wake = new AbortController();
      const wanted = { bytes: limits.bytes, records: this.#size.records };
      await this.#undelivered.fill(wanted);
      const isFull = this.#undelivered.isFull(wanted);
      const isEmpty = this.#undelivered.cut(wanted) === null;
      if (!isEmpty) deadline ??= host.clock.now() + limits.waitMs;
      const left = deadline === null ? null : deadline - host.clock.now();
      const isDue = left !== null && (left <= 0 || mode === 'hurrying');
      if (isFull || isDue || mode === 'flushing') {
        const pending = this.#undelivered.cut(wanted) ?? this.#undelivered.cutAnywhere(wanted);
        if (pending !== null) await this.#log.write({ pending });
        return pending;
      }
      await this.#moreOutput(left);
    }
  }

  /** Resolves when the output log grows, when the mode changes, at the end of the attempt, or after `ms`. */
  async #moreOutput(ms: number | null): Promise<void> {
    const { host, signal: attempt } = this.#options;
    const done = new AbortController();
    const late = ms === null ? [] : [sleep(host.clock, ms, done.signal)];
    const event = Promise.race([this.#undelivered.more(), ...late]);
    try {
      await orAborted(orAborted(event, this.#wake.signal), attempt);
    } finally {
      done.abort();
    }
  }

  async #append(destination: Destination, to: number): Promise<void> {
    const from = this.#log.state.delivered;
    const lines = this.#undelivered.before(to);
    const batch = this.#batchOf(lines, from, to);
    this.#options.signal.throwIfAborted();
    failpoint('delivery.before-append');
    const rejections = await destination.append(batch).catch((error: unknown) => {
      if (asRetryable(error)?.kind === 'timeout') this.#timeouts += 1;
      // The next try is smaller, and a batch can be halved only so often.
      if (lines.count > 1 && this.#shouldSplit(destination)) this.#outage.restart();
      throw error;
    });
    failpoint('delivery.appended-not-logged');
    if (rejections.length === 0) return this.#arrived(to);
    const numbers = this.#numbersIn(lines);
    assert(numbers.length > 0, 'a destination accepts an empty batch');
    const known = numbers.length === 1 ? rejections : rejections.filter((r) => r.index !== null);
    return known.length > 0 ? this.#reject(known, numbers) : this.#split(to, 'rejection');
  }

  #batchOf(lines: ResultBlock, from: number, to: number): DeliveryBatch {
    const { skipped, results } = this.#log.state;
    const block = lines.without(new Set(skipped.map((number) => number - results)));
    let records: Buffer[] | null = null;
    return {
      from,
      to,
      block,
      get records() {
        records ??= block.records();
        return records;
      },
    };
  }

  /** The numbers of the results in the pending batch that were not rejected. */
  #numbersIn({ count }: ResultBlock): number[] {
    const { results } = this.#log.state;
    const skipped = new Set(this.#log.state.skipped);
    return Array.from({ length: count }, (_, i) => results + i).filter((n) => !skipped.has(n));
  }

  /** D4. */
  async #reject(rejections: readonly Rejection[], numbers: readonly number[]): Promise<void> {
    const reasons = new Map(rejections.map(({ index, reason }) => [numbers[index ?? 0], reason]));
    const all = [...reasons].map(([result, reason]) => {
      assert(result !== undefined, 'a rejection names a record of its batch');
      return { result, reason: truncate(reason, REASON_CHARS_MAX) };
    });
    for (let first = 0; first < all.length; first += REJECTIONS_MAX) {
      const letters = all.slice(first, first + REJECTIONS_MAX);
      const { skipped, rejected } = this.#log.state;
      await this.#log.write({
        skipped: [...skipped, ...letters.map(({ result }) => result)],
        rejected: rejected + letters.length,
        letters,
      });
      failpoint('delivery.rejected-not-written');
      await this.#writeLetters();
    }
  }

  async #writeLetters(): Promise<void> {
    const { letters, rejected, pending, results } = this.#log.state;
    if (letters.length === 0 || pending === null) return;
    const lines = this.#undelivered.before(pending);
    const { url } = this.#options.bound.endpoint;
    const records = letters.map(({ result, reason }) => {
      const value = textOfBytes(lines.at(result - results));
      return { id: `${url}:${result}`, value, reason };
    });
    await this.#letters.write(records, rejected);
    await this.#log.write({ letters: [] });
  }

  async #arrived(to: number): Promise<void> {
    const { fs, output } = this.#options;
    const count = this.#undelivered.countBefore(to);
    const results = this.#log.state.results + count;
    const skipped = this.#log.state.skipped.filter((number) => number >= results);
    const { types, inTransaction } = this.#undelivered.drop(to);
    await this.#log.write({ delivered: to, results, types, inTransaction, pending: null, skipped });
    this.#size.arrived();
    this.#timeouts = 0;
    if (to - this.#trimmedTo < TRIM_BYTES) return;
    this.#trimmedTo = to;
    await fs.trim(outputFileName(output), to); // D5
  }
}
