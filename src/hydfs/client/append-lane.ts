/**
 * The pipeline of this client's appends to one file's primary.
 *
 * L1  A writer's appends reach the file in call order: requests carry them in that order, and
 *     several requests may be in flight.
 * L2  Sent appends are kept until acknowledged. After a transient fault, all unacknowledged appends
 *     are resent in order to the current primary, and the file drops duplicates (same writer, epoch
 *     and sequence number). Replies to the earlier requests are ignored.
 * L3  Replies are processed in request order. A gap caused by a lost or reordered earlier request
 *     is not an error, and everything is resent. A gap is final only if its request was sent alone.
 * L4  New appends are batched while requests are in flight, and within one tick. A large append
 *     gains nothing from batching, so only the limit on bytes in flight delays it.
 * L5  After `patienceMs` without a reply, all pending appends are rejected.
 * L6  A lane without appends is discarded.
 */

import { ringPointOf } from '../../control/index.ts';
import { assert, isFault, type Timer } from '../../core/index.ts';
import type { WriterAppend } from '../replication/index.ts';
import type { Appended } from './access.ts';
import type { Flow } from './flow.ts';
import type { Lease } from './lease.ts';
import { MOMENT_MS } from './options.ts';
import { isPassing } from './passing.ts';
import type { Routes } from './routes.ts';

/** The acknowledgement of an append. */
export interface AppendDone {
  readonly length: number;
  readonly version: number;
}

interface Pending {
  readonly append: WriterAppend;
  /** Its size within a request. */
  readonly bytes: number;
  resolve(done: AppendDone): void;
  reject(reason: unknown): void;
}

type Outcome =
  | { readonly kind: 'answered'; readonly answer: Appended }
  | { readonly kind: 'failed'; readonly reason: unknown };

interface Flight {
  readonly pending: readonly Pending[];
  readonly bytes: number;
  readonly lease: Lease;
  /** No other request of this lane was in flight when it was sent (L3). */
  readonly alone: boolean;
  outcome: Outcome | null;
}

export interface LaneOptions {
  readonly name: string;
  readonly routes: Routes;
  readonly flow: Flow;
  /** Called when nothing is left to do (L6). */
  readonly idle: () => void;
}

export class AppendLane {
  readonly #name: string;
  readonly #routes: Routes;
  readonly #flow: Flow;
  readonly #idle: () => void;
  /** Unsent appends in order, from `#head` on; earlier ones were sent. */
  #queue: Pending[] = [];
  #head = 0;
  #flights: Flight[] = [];
  #flightBytes = 0;
  /** True while backing off before a retry. */
  #resting = false;
  #scheduled = false;
  #tries = 0;
  #trouble: unknown = null;
  #progressAt: number;
  #timer: Timer | null = null;
  readonly #pump = (): void => this.#send();

  constructor({ name, routes, flow, idle }: LaneOptions) {
    this.#name = name;
    this.#routes = routes;
    this.#flow = flow;
    this.#idle = idle;
    this.#progressAt = routes.clock.now();
  }

  /** Like `FileWriter.append`. @throws FILES_UNREACHABLE */
  append(append: WriterAppend): Promise<AppendDone> {
    return new Promise((resolve, reject) => {
      this.#queue.push({ append, bytes: costOf(append), resolve, reject });
      this.#timer ??= this.#watch();
      if (this.#scheduled) return;
      this.#scheduled = true;
      queueMicrotask(this.#pump);
    });
  }

  /** Rejects all pending appends. */
  fail(reason: unknown): void {
    const waiting = this.#takeBack();
    this.#queue = [];
    for (const { reject } of waiting) reject(reason);
    this.#checkIdle();
  }

  /** Sends as much as the limits allow; nothing else sends. */
  #send(): void {
    this.#scheduled = false;
    const { fileRequests, fileBytes, batchBytes } = this.#routes.limits;
    while (!this.#resting && this.#head < this.#queue.length) {
      const large = this.#queue[this.#head].bytes >= batchBytes / 2;
      if (this.#flightBytes >= fileBytes) return;
      if (this.#flights.length >= fileRequests && !large) return;
      if (!this.#sendOne()) return;
    }
  }

  /** False when no more can be sent at the moment. */
  #sendOne(): boolean {
    const { pending, bytes } = this.#nextBatch();
    let lease: Lease;
    try {
      lease = this.#routes.begin(this.#name, {});
    } catch (error) {
      this.#meet(error);
      return false;
    }
    const { address } = lease.primary;
    if (address !== null && !this.#flow.take(address, bytes, this.#pump)) {
      lease.end();
      return false;
    }
    this.#forward(pending.length);
    const flight = { pending, bytes, lease, alone: this.#flights.length === 0, outcome: null };
    this.#flights.push(flight);
    this.#flightBytes += bytes;
    void this.#fly(flight);
    return true;
  }

  /** Never rejects. */
  async #fly(flight: Flight): Promise<void> {
    const { lease, pending, bytes } = flight;
    const { address } = lease.primary;
    try {
      const work = async (): Promise<Appended> => {
        const access = await this.#routes.accessTo(address, lease.signal);
        const appends = pending.map(({ append }) => append);
        return access.append(lease.asked, appends, lease.signal);
      };
      flight.outcome = { kind: 'answered', answer: await lease.within(work()) };
    } catch (reason) {
      flight.outcome = { kind: 'failed', reason };
    }
    lease.end();
    this.#land();
    if (address !== null) this.#flow.release(address, bytes);
    this.#send();
  }

  /** Processes the outcomes of the oldest requests, in order (L3). */
  #land(): void {
    for (;;) {
      const [flight] = this.#flights;
      if (flight === undefined || flight.outcome === null) break;
      const { outcome } = flight;
      if (outcome.kind === 'failed') {
        this.#meet(outcome.reason);
        break;
      }
      if (!flight.alone && hasGap(outcome.answer)) {
        this.#takeBack();
        break;
      }
      this.#flights.shift();
      this.#flightBytes -= flight.bytes;
      this.#progress();
      this.#answer(flight.pending, outcome.answer);
    }
    this.#checkIdle();
  }

  #answer(pending: readonly Pending[], { length, version, refused }: Appended): void {
    this.#routes.heard(this.#name, version);
    const reasons = new Map(refused.map(({ at, reason }) => [at, reason]));
    for (const [at, { resolve, reject }] of pending.entries()) {
      if (reasons.has(at)) reject(reasons.get(at));
      else resolve({ length, version });
    }
  }

  /** Handles a failed request or route: backs off and retries if the fault is transient. */
  #meet(reason: unknown): void {
    if (!isPassing(reason) || this.#routes.isClosed) return this.fail(reason);
    this.#takeBack();
    this.#trouble = reason;
    if (this.#resting) return;
    this.#resting = true;
    void this.#rest();
  }

  async #rest(): Promise<void> {
    await this.#routes.pause(ringPointOf(this.#name), this.#tries, {});
    this.#tries += 1;
    this.#resting = false;
    this.#send();
  }

  /** Requeues all unacknowledged appends at the front (L2) and cancels the requests in flight. */
  #takeBack(): Pending[] {
    const flights = this.#flights;
    this.#flights = [];
    this.#flightBytes = 0;
    this.#queue = [...flights.flatMap(({ pending }) => pending), ...this.#queue.slice(this.#head)];
    this.#head = 0;
    for (const { lease } of flights) lease.recall('its appends are being resent');
    return this.#queue;
  }

  #progress(): void {
    this.#progressAt = this.#routes.clock.now();
    this.#tries = 0;
  }

  /** Rejects all pending appends after `patienceMs` without a reply (L5). */
  #watch(): Timer {
    const { clock, limits } = this.#routes;
    const left = Math.max(MOMENT_MS, this.#progressAt + limits.patienceMs - clock.now());
    return clock.timer(left, () => {
      this.#timer = null;
      if (clock.now() < this.#progressAt + limits.patienceMs) this.#timer = this.#watch();
      else this.fail(this.#late());
    });
  }

  #late(): Error {
    const { patienceMs } = this.#routes.limits;
    const trouble = this.#trouble ?? new Error('its primary does not answer');
    return this.#routes.unreachable(this.#name, patienceMs, trouble);
  }

  #nextBatch(): { readonly pending: readonly Pending[]; readonly bytes: number } {
    const { batchBytes, batchAppends } = this.#routes.limits;
    const end = Math.min(this.#queue.length, this.#head + batchAppends);
    let { bytes } = this.#queue[this.#head];
    let at = this.#head + 1;
    for (; at < end && bytes + this.#queue[at].bytes <= batchBytes; at++) {
      bytes += this.#queue[at].bytes;
    }
    return { pending: this.#queue.slice(this.#head, at), bytes };
  }

  /** Marks the next `count` queued appends as sent. */
  #forward(count: number): void {
    // frees the bytes now; the array is compacted later
    this.#queue.fill(SENT, this.#head, this.#head + count);
    this.#head += count;
    assert(this.#head <= this.#queue.length, 'what is sent was in the queue');
    if (this.#head < this.#queue.length && this.#head < KEPT_SENT) return;
    this.#queue = this.#queue.slice(this.#head);
    this.#head = 0;
  }

  /** Discards the lane once it has no appends (L6). */
  #checkIdle(): void {
    if (this.#flights.length > 0 || this.#head < this.#queue.length) return;
    this.#timer?.cancel();
    this.#timer = null;
    this.#idle();
  }
}

/** Sent appends at the front of the queue before it is compacted. */
const KEPT_SENT = 4096;
/** The placeholder for a sent append, which its flight now holds. */
const SENT: Pending = {
  append: { writer: '', epoch: 0, seq: 0, parts: [] },
  bytes: 0,
  resolve() {},
  reject() {},
};
/** The most bytes that an append's numbers take in a request. */
const NUMBERS_BYTES = 40;
/** The most UTF-8 bytes per UTF-16 code unit. */
const UNIT_BYTES = 3;

function costOf({ writer, meta, parts }: WriterAppend): number {
  let bytes = NUMBERS_BYTES + writer.length * UNIT_BYTES + (meta?.length ?? 0);
  for (const part of parts) bytes += part.length;
  return bytes;
}

function hasGap({ refused }: Appended): boolean {
  return refused.some(({ reason }) => isFault(reason, 'WRITER_GAP'));
}
