/**
 * Batches small files for a store that is being filled. Files read at the same time share a
 * request: a ring point has about a thousandth of all files, and a request per file costs more than
 * its bytes.
 */
import type { ReplicaContext } from './context.ts';
import {
  copiesReplySchema,
  type FileCopy,
  METHODS,
  type Reply,
  replySchema,
  type Stamp,
} from './messages.ts';

export interface SmallCopy {
  readonly copy: FileCopy;
  readonly data: readonly Uint8Array[];
}

interface Waiting extends SmallCopy {
  /** Null: the session has failed. */
  readonly answer: (reply: Reply | null) => void;
}

/** A primary's session with one replica. */
export interface ReplicaSession {
  readonly store: string;
  /** Aborts when the session ends. */
  readonly signal: AbortSignal;
  stamp(): Stamp;
  /** The replica does not respond, or cannot carry out a request. */
  failed(error: unknown): void;
}

export class GatheredCopies {
  readonly #context: ReplicaContext;
  readonly #session: ReplicaSession;
  /** Files still being read; the batch waits for them. */
  #reading = 0;
  #waiting: Waiting[] = [];
  #bytes = 0;

  constructor(context: ReplicaContext, session: ReplicaSession) {
    this.#context = context;
    this.#session = session;
  }

  /**
   * Sends the copy that `read` returns; null when the session has failed.
   * @throws what `read` throws
   */
  async send(read: () => Promise<SmallCopy | null>): Promise<Reply | null> {
    this.#reading += 1;
    let small: SmallCopy | null = null;
    const { promise, resolve } = Promise.withResolvers<Reply | null>();
    try {
      small = await read();
    } finally {
      this.#reading -= 1;
      if (small === null) resolve(null);
      else this.#add({ ...small, answer: resolve });
      const isFull = this.#bytes >= this.#context.limits.batchBytes;
      if (this.#waiting.length > 0 && (isFull || this.#reading === 0)) void this.#sendAll();
    }
    return promise;
  }

  #add(waiting: Waiting): void {
    this.#waiting.push(waiting);
    for (const { length } of waiting.data) this.#bytes += length;
  }

  /** Never rejects. */
  async #sendAll(): Promise<void> {
    const waiting = this.#waiting;
    this.#waiting = [];
    this.#bytes = 0;
    try {
      const replies = await this.#ask(waiting);
      for (const [i, { answer }] of waiting.entries()) answer(replies.at(i) ?? null);
    } catch (error) {
      this.#session.failed(error);
      for (const { answer } of waiting) answer(null);
    }
  }

  async #ask(waiting: readonly Waiting[]): Promise<readonly Reply[]> {
    const { store, signal, stamp } = this.#session;
    const data = waiting.flatMap((each) => each.data);
    const { peers } = this.#context;
    if (waiting.length === 1) {
      const params = { ...stamp(), ...waiting[0].copy };
      const request = { store, method: METHODS.copy, params, answer: replySchema, data, signal };
      return [await peers.call(request)];
    }
    const params = { ...stamp(), copies: waiting.map(({ copy }) => copy) };
    const answer = copiesReplySchema;
    const request = { store, method: METHODS.copies, params, answer, data, signal };
    return (await peers.call(request)).replies;
  }
}
