/**
 * Requests to other stores, over shared connections. Each has a timeout, and the requests and bytes
 * in flight to each store are bounded.
 */
import type * as z from 'zod';
import { type Clock, fault } from '../../core/index.ts';
import { Bulk } from '../../transport/index.ts';
import type { ReplicaLimits, ReplicaPeer, ReplicaPlacement } from './options.ts';

/** Requests in flight to one store; below the transport's limit. */
export const PEER_REQUESTS_MAX = 256;
/** Bytes in flight to one store. A larger request is sent alone. */
export const PEER_BYTES_MAX = 32 * 1024 * 1024;

interface PeersOptions {
  readonly placement: ReplicaPlacement;
  connect(address: string, signal?: AbortSignal): Promise<ReplicaPeer>;
  readonly clock: Clock;
  readonly limits: ReplicaLimits;
  readonly ended: AbortSignal;
}

/** The requests and bytes in flight to a store, and the queued requests, oldest first. */
interface PeerChannel {
  requests: number;
  bytes: number;
  readonly waiting: { readonly bytes: number; readonly go: () => void }[];
}

export interface PeerRequest<T> {
  readonly store: string;
  readonly method: string;
  readonly params: unknown;
  readonly answer: z.ZodType<T>;
  readonly data?: readonly Uint8Array[];
  readonly signal?: AbortSignal;
}

/** A stream item and its bulk bytes. */
export interface PeerItem<T> {
  readonly value: T;
  readonly data: readonly Uint8Array[];
}

const NO_DATA: readonly Uint8Array[] = [];

export class Peers {
  readonly #options: PeersOptions;
  readonly #channels = new Map<string, PeerChannel>();

  constructor(options: PeersOptions) {
    this.#options = options;
  }

  /** A unary call. @throws the peer's fault, PEER_UNREACHABLE, REPLICA_NOT_READY on timeout */
  async call<T>(request: PeerRequest<T>): Promise<T> {
    const { store, method, params, answer, data } = request;
    let bytes = 0;
    for (const part of data ?? []) bytes += part.length;
    const channel = this.#channel(store);
    await enter(channel, bytes);
    const deadline = this.#deadline(store, request.signal);
    try {
      const peer = await this.#connect(store, deadline.signal);
      return answer.parse(await peer.call(method, params, deadline.signal, data));
    } finally {
      deadline.end();
      leave(channel, bytes);
    }
  }

  /** A streaming call; the request timeout applies to each item. */
  async *stream<T>(request: PeerRequest<T>): AsyncGenerator<PeerItem<T>> {
    const { store, method, params, answer } = request;
    const channel = this.#channel(store);
    await enter(channel, 0);
    const deadline = this.#deadline(store, request.signal);
    try {
      const peer = await this.#connect(store, deadline.signal);
      for await (const item of peer.stream(method, params, deadline.signal)) {
        deadline.pause();
        const [value, data] = item instanceof Bulk ? [item.value, item.parts] : [item, NO_DATA];
        yield { value: answer.parse(value), data };
        deadline.resume();
      }
    } finally {
      deadline.end();
      leave(channel, 0);
    }
  }

  #channel(store: string): PeerChannel {
    const known = this.#channels.get(store);
    if (known !== undefined) return known;
    const channel: PeerChannel = { requests: 0, bytes: 0, waiting: [] };
    this.#channels.set(store, channel);
    return channel;
  }

  #connect(store: string, signal: AbortSignal): Promise<ReplicaPeer> {
    signal.throwIfAborted();
    const address = this.#options.placement.address(store);
    if (address !== null) return this.#options.connect(address, signal);
    const reason = 'no live node has it';
    return Promise.reject(fault('PEER_UNREACHABLE', { address: `store ${store}`, reason }));
  }

  #deadline(store: string, given: AbortSignal | undefined): Deadline {
    const { clock, limits, ended } = this.#options;
    const late = (): Error =>
      fault('REPLICA_NOT_READY', { name: `store ${store}`, reason: 'the request timed out' });
    return new Deadline(clock, limits.requestMs, late, given ? [given, ended] : [ended]);
  }
}

/** Aborts after a timeout, or when one of the given signals does. */
class Deadline {
  readonly #abort = new AbortController();
  readonly #clock: Clock;
  readonly #ms: number;
  readonly #late: () => Error;
  readonly #given: readonly AbortSignal[];
  #timer: { cancel(): void } | null = null;

  constructor(clock: Clock, ms: number, late: () => Error, given: readonly AbortSignal[]) {
    this.#clock = clock;
    this.#ms = ms;
    this.#late = late;
    this.#given = given;
    for (const signal of given) {
      if (signal.aborted) this.#abort.abort(signal.reason);
      else signal.addEventListener('abort', this.#follow);
    }
    this.resume();
  }

  get signal(): AbortSignal {
    return this.#abort.signal;
  }

  pause(): void {
    this.#timer?.cancel();
    this.#timer = null;
  }

  resume(): void {
    this.#timer = this.#clock.timer(this.#ms, () => this.#abort.abort(this.#late()));
  }

  end(): void {
    this.pause();
    for (const signal of this.#given) signal.removeEventListener('abort', this.#follow);
  }

  readonly #follow = (event: Event): void => {
    if (event.target instanceof AbortSignal) this.#abort.abort(event.target.reason);
  };
}

function hasRoom(channel: PeerChannel, bytes: number): boolean {
  if (channel.requests === 0) return true;
  return channel.requests < PEER_REQUESTS_MAX && channel.bytes + bytes <= PEER_BYTES_MAX;
}

/** Resolves when there is capacity, in arrival order. */
function enter(channel: PeerChannel, bytes: number): Promise<void> | undefined {
  const take = (): void => {
    channel.requests += 1;
    channel.bytes += bytes;
  };
  if (channel.waiting.length === 0 && hasRoom(channel, bytes)) {
    take();
    return undefined;
  }
  const { promise, resolve } = Promise.withResolvers<void>();
  const go = (): void => {
    take();
    resolve();
  };
  channel.waiting.push({ bytes, go });
  return promise;
}

function leave(channel: PeerChannel, bytes: number): void {
  channel.requests -= 1;
  channel.bytes -= bytes;
  for (let first = channel.waiting.at(0); first !== undefined; first = channel.waiting.at(0)) {
    if (!hasRoom(channel, first.bytes)) return;
    channel.waiting.shift();
    first.go();
  }
}
