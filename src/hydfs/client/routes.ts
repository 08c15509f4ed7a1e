/**
 * Routes requests to a file's primary, with retries.
 *
 * T1  An attempt ends with a reply, a fault, a timeout, or a change of the file's primary. A former
 *     primary is never waited for.
 * T2  Between attempts, the client refreshes the configurations and backs off exponentially, with
 *     half of the delay random. A change of the file's configuration ends the delay at once.
 * T3  Each request carries the newest version of the point that this client has seen, so that a
 *     node that missed a configuration cannot return stale data (read-your-writes).
 */

import { RING_POINTS, ringPointOf } from '../../control/index.ts';
import { type Clock, fault, reasonOf, silentRequests, sleep, unit } from '../../core/index.ts';
import type { Asked, FileAccess } from './access.ts';
import { Lease, type Primary } from './lease.ts';
import { LocalAccess } from './local-access.ts';
import { type ClientLimits, type ClusterFilesOptions, MOMENT_MS } from './options.ts';
import { isPassing, notReady } from './passing.ts';
import { RemoteAccess } from './remote-access.ts';

interface Beginning {
  /** When the attempt times out; by default never. */
  readonly deadline?: number;
  readonly signal?: AbortSignal | undefined;
  /** Default: the name's ring point. */
  readonly point?: number;
}

export interface Patience {
  readonly patienceMs?: number;
  /** The total time allowed for a long operation; default `patienceMs`. */
  readonly workMs?: number;
  readonly signal?: AbortSignal | undefined;
}

export interface Try {
  readonly access: FileAccess;
  readonly asked: Asked;
  readonly primary: Primary;
  /** Aborts with a transient fault when the primary changes or the attempt times out (T1). */
  readonly signal: AbortSignal;
  /** True when an earlier attempt may have taken effect. */
  readonly ambiguous: boolean;
}

type Watcher = () => void;

export class Routes {
  readonly clock: Clock;
  readonly limits: ClientLimits;
  readonly #options: ClusterFilesOptions;
  readonly #here: LocalAccess | null;
  /** The newest version seen for each point, sent with every request (T3). */
  readonly #newest = new Float64Array(RING_POINTS);
  readonly #watchers = new Map<number, Set<Watcher>>();
  readonly #unwatch: () => void;
  readonly #closing = new AbortController();

  constructor(options: ClusterFilesOptions, limits: ClientLimits) {
    const { placement, local: files, clock, requests = silentRequests } = options;
    this.clock = clock;
    this.limits = limits;
    this.#options = options;
    this.#here = files === null ? null : new LocalAccess({ files, placement, requests });
    this.#unwatch = placement.onChange((points) => this.#changed(points));
  }

  /** The stores and version of the newest known configuration; empty before the first. */
  replicas(point: number): { readonly version: number; readonly stores: readonly string[] } {
    const config = this.#options.placement.config(point);
    return { version: config?.version ?? 0, stores: config?.replicas ?? [] };
  }

  /** `host:port`, or the store id when no live node is known to have it. */
  addressOf(store: string): string {
    return this.#options.placement.address(store) ?? store;
  }

  /** @throws a transient fault when no live primary is known */
  primaryOf(name: string, point = ringPointOf(name)): Primary {
    const found = this.findPrimary(point);
    if (typeof found === 'string') throw notReady(name, found);
    return found;
  }

  /** The primary of a point, or the reason why none is available. */
  findPrimary(point: number): Primary | string {
    const { placement, store: own } = this.#options;
    const config = placement.config(point);
    if (config === null) return `ring point ${point} has no replicas yet`;
    const [store] = config.replicas;
    const { version } = config;
    if (store === own && this.#here !== null) return { store, address: null, version };
    const address = placement.address(store);
    if (address === null) return `its primary, store ${store}, is not running`;
    return { store, address, version };
  }

  /** The files at `address`, or this node's for null. @throws a transient fault */
  async accessTo(address: string | null, signal: AbortSignal): Promise<FileAccess> {
    if (address !== null) {
      return new RemoteAccess(await this.#options.connect(address, signal), address);
    }
    if (this.#here === null) throw notReady('this node', 'it holds no files');
    return this.#here;
  }

  /** This client's own node, for reading from the local replica. */
  get own(): { readonly store: string; readonly access: FileAccess } | null {
    const { store } = this.#options;
    return store === null || this.#here === null ? null : { store, access: this.#here };
  }

  /** The newest configuration version of a point that this client has seen (T3). */
  newest(point: number): number {
    return Math.max(this.#newest[point], this.replicas(point).version);
  }

  /** Records a version that a primary reported (T3). */
  heard(name: string, version: number): void {
    const point = ringPointOf(name);
    this.#newest[point] = Math.max(this.#newest[point], version);
  }

  /** Calls `watcher` when the point's configuration changes. Returns an unsubscribe function. */
  watch(point: number, watcher: Watcher): () => void {
    const watchers = this.#watchers.get(point) ?? new Set();
    this.#watchers.set(point, watchers.add(watcher));
    return () => {
      watchers.delete(watcher);
      if (watchers.size === 0 && this.#watchers.get(point) === watchers) {
        this.#watchers.delete(point);
      }
    };
  }

  /**
   * Retries `step` until it succeeds or throws a fault that is not transient.
   * @throws FILES_UNREACHABLE after `patienceMs` of quickly failing attempts, or `workMs` in total;
   * the reason of `signal`; what `step` throws
   */
  async ask<T>(
    name: string,
    step: (attempt: Try) => Promise<T>,
    { patienceMs = this.limits.patienceMs, workMs = patienceMs, signal }: Patience = {},
  ): Promise<T> {
    const deadline = this.clock.now() + workMs;
    let until = this.clock.now() + patienceMs;
    let ambiguous = false;
    for (let tries = 0; ; tries++) {
      const since = this.clock.now();
      try {
        const lease = this.begin(name, { deadline, signal });
        try {
          const { asked, primary, signal: over } = lease;
          const access = await lease.within(this.accessTo(primary.address, over));
          const attempt = { access, asked, primary, signal: over, ambiguous };
          const answer = step(attempt);
          ambiguous = true;
          return await lease.within(answer);
        } finally {
          lease.end();
        }
      } catch (error) {
        if (!isPassing(error) || this.isClosed) throw error;
        const now = this.clock.now();
        if (now - since > patienceMs) until = now + patienceMs;
        if (now >= Math.min(until, deadline)) throw this.unreachable(name, patienceMs, error);
        await this.pause(ringPointOf(name), tries, { deadline, signal });
      }
    }
  }

  /** Begins an attempt (T1). @throws a transient fault without a primary; `signal`'s reason */
  begin(name: string, { deadline, signal, point = ringPointOf(name) }: Beginning): Lease {
    this.#refuseIfClosed();
    signal?.throwIfAborted();
    const primary = this.primaryOf(name, point);
    const version = this.newest(point);
    const outer = signal === undefined ? [this.#closing.signal] : [this.#closing.signal, signal];
    const lease = new Lease({ asked: { name, version }, primary, outer });
    lease.whenOver(this.watch(point, () => this.#recall(lease, point)));
    if (deadline !== undefined) {
      const left = Math.max(MOMENT_MS, deadline - this.clock.now());
      const timer = this.clock.timer(left, () => lease.recall('the request timed out'));
      lease.whenOver(() => timer.cancel());
    }
    return lease;
  }

  /** Backs off after `tries` attempts (T2). @throws LOG_CLOSED after `close` */
  async pause(
    point: number,
    tries: number,
    { deadline = Number.POSITIVE_INFINITY, signal }: Omit<Beginning, 'point'>,
  ): Promise<void> {
    this.#refuseIfClosed();
    const { placement, random } = this.#options;
    const { retryMs, retryMsMax } = this.limits;
    const whole = Math.min(retryMsMax, retryMs * 2 ** Math.min(tries, 16));
    const delay = whole / 2 + (unit(random) * whole) / 2;
    const early = new AbortController();
    const unwatch = this.watch(point, () => early.abort());
    placement.refresh();
    const signals = [early.signal, this.#closing.signal, ...(signal === undefined ? [] : [signal])];
    try {
      const left = Math.max(MOMENT_MS, deadline - this.clock.now());
      await sleep(this.clock, Math.min(delay, left), AbortSignal.any(signals));
    } finally {
      unwatch();
    }
  }

  unreachable(name: string, patienceMs: number, cause: unknown): Error {
    const seconds = Math.round(patienceMs / 100) / 10;
    return fault('FILES_UNREACHABLE', { name, seconds, reason: reasonOf(cause) }, cause);
  }

  get isClosed(): boolean {
    return this.#closing.signal.aborted;
  }

  close(): void {
    this.#unwatch();
    this.#closing.abort(fault('LOG_CLOSED', { path: 'of HyDFS at this node' }));
  }

  #refuseIfClosed(): void {
    this.#closing.signal.throwIfAborted();
  }

  #recall(lease: Lease, point: number): void {
    const config = this.#options.placement.config(point);
    if (config?.replicas[0] === lease.primary.store) return;
    lease.recall('its primary has changed');
  }

  #changed(points: readonly number[]): void {
    for (const point of points) {
      for (const watcher of [...(this.#watchers.get(point) ?? [])]) watcher();
    }
  }
}
