/**
 * A source whose records are posted to it.
 *
 * Invariants
 *   L1  A request is answered with 200 only when its records are durable.
 *   L2  All records of a request are in one step, so a crash keeps all of them or none.
 *   L3  A request with a known `Idempotency-Key` adds nothing, and is answered like the first one.
 *   L4  A request that the job does not take in time is refused with 429, and leaves no trace.
 */

import type { Timer } from '../../core/index.ts';
import { requestKeysFileName } from '../../job/index.ts';
import type { ConnectorContext } from '../connector.ts';
import { routeLines } from '../external/route-lines.ts';
import type { Source, SourceOptions, SourcePosition, SourceStep } from '../source.ts';
import { type KeyedBody, KeyLog, keyedBody } from './key-log.ts';
import type { HttpSourceOptions } from './options.ts';
import { type Answer, BUSY, type Post, PostServer, refusal } from './post-server.ts';
import { recordsOf } from './request-body.ts';

const WAIT_MS = 2000;
const STEP_BYTES = 2 * 1024 * 1024;

const CLOSING = refusal(
  503,
  'the job is stopping; send the request again with the same Idempotency-Key',
);
const KEY_REUSED = refusal(422, 'this Idempotency-Key was already used with another body');

interface ListenerPosition {
  /** How many requests, and how many of their keys, were ever taken. */
  readonly requests: number;
  readonly keys: number;
}

interface Pending {
  readonly records: readonly Buffer[];
  readonly bytes: number;
  readonly keyed: KeyedBody | null;
  readonly answer: PromiseWithResolvers<Answer>;
  readonly impatience: Timer;
}

type Context = ConnectorContext<HttpSourceOptions, unknown>;

export class Listener implements Source {
  readonly name: string;
  readonly isReplayable = false;
  position: ListenerPosition;
  bytesRead = 0;
  readonly #task: SourceOptions;
  readonly #keys: KeyLog;
  #server: PostServer | null = null;
  /** Not taken yet, oldest first. */
  readonly #waiting = new Set<Pending>();
  /** Taken and not durable, oldest first. */
  #taken: Pending[] = [];
  /** Both kinds, by key. */
  readonly #unanswered = new Map<string, Pending>();
  #committed: number;
  #isClosed = false;

  private constructor(context: Context, task: SourceOptions, from: ListenerPosition, keys: KeyLog) {
    this.name = context.url;
    this.position = from;
    this.#task = task;
    this.#keys = keys;
    this.#committed = from.requests;
  }

  static async open(context: Context, task: SourceOptions): Promise<Listener> {
    const { fs, plan, index, epoch = 0 } = task;
    const from = (task.from as ListenerPosition | null) ?? { requests: 0, keys: 0 };
    const name = requestKeysFileName(plan.id, index);
    const keys = await KeyLog.open({ fs, name, epoch, count: from.keys });
    const listener = new Listener(context, task, from, keys);
    listener.#server = await PostServer.create(context, (post) => listener.#accept(post));
    await listener.#server.listen();
    return listener;
  }

  async unreadBytes(): Promise<number> {
    return [...this.#waiting].reduce((sum, { bytes }) => sum + bytes, 0);
  }

  /** The last request may go beyond `most` (L2). */
  async take(first: number, most: number): Promise<SourceStep> {
    const step: Pending[] = [];
    let [records, bytes] = [0, 0];
    for (const pending of this.#waiting) {
      if (records >= most || bytes >= STEP_BYTES) break;
      this.#waiting.delete(pending);
      pending.impatience.cancel();
      this.#taken.push(pending);
      step.push(pending);
      records += pending.records.length;
      bytes += pending.bytes;
    }
    if (step.length === 0) return { kind: 'waiting' };
    await this.#keys.add(step.flatMap(({ keyed }) => (keyed === null ? [] : [keyed])));
    const lines = step.flatMap((pending) => pending.records);
    const routed = await routeLines(this.#task, first, lines);
    this.position = { requests: this.position.requests + step.length, keys: this.#keys.count };
    this.bytesRead += bytes;
    return routed;
  }

  /** Answers the requests whose records are now durable (L1). */
  committed(position: SourcePosition): void {
    const { requests } = position as ListenerPosition;
    for (const pending of this.#taken.splice(0, requests - this.#committed)) {
      this.#answer(pending, accepted(pending.records));
    }
    this.#committed = requests;
  }

  async confirm(): Promise<void> {}

  async close(): Promise<void> {
    this.#isClosed = true;
    for (const pending of [...this.#taken.splice(0), ...this.#waiting])
      this.#answer(pending, CLOSING);
    await this.#server?.close();
  }

  async #accept({ body, contentType, key }: Post): Promise<Answer> {
    if (this.#isClosed) return CLOSING;
    const records = recordsOf(body, contentType);
    if (!Array.isArray(records)) return records;
    const keyed = key === undefined ? null : keyedBody(key, body);
    const repeat = keyed === null ? null : this.#answerToRepeat(keyed, records);
    if (repeat !== null) return repeat;
    const pending: Pending = {
      records,
      keyed,
      bytes: body.length,
      answer: Promise.withResolvers(),
      impatience: this.#task.clock.timer(WAIT_MS, () => this.#answer(pending, BUSY)), // 429 after a wait (L4)
    };
    this.#waiting.add(pending);
    if (keyed !== null) this.#unanswered.set(keyed[0], pending);
    this.#task.arrived();
    return pending.answer.promise;
  }

  /** L3. Null for a new key. */
  #answerToRepeat(
    [key, body]: KeyedBody,
    records: readonly Buffer[],
  ): Answer | Promise<Answer> | null {
    const first = this.#unanswered.get(key);
    const known = first?.keyed?.[1] ?? this.#keys.bodyOf(key);
    if (known === undefined) return null;
    if (known !== body) return KEY_REUSED;
    return first?.answer.promise ?? accepted(records);
  }

  #answer(pending: Pending, answer: Answer): void {
    pending.impatience.cancel();
    this.#waiting.delete(pending);
    if (pending.keyed !== null) this.#unanswered.delete(pending.keyed[0]);
    pending.answer.resolve(answer);
  }
}

function accepted({ length: records }: readonly Buffer[]): Answer {
  return { status: 200, body: { records } };
}
