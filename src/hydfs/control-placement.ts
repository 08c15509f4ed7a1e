/**
 * Replica placement according to this node's copy of the control log.
 *
 * M1 Answers reflect the entries applied locally: they may be stale, but are correct for their
 *    version. `refresh` catches up with the leader.
 * M2 Listeners are notified of every point whose configuration changed or one of whose stores
 *    changed nodes, even when a restored snapshot skipped entries.
 * M3 This node's report that a store has caught up is valid only while it is the admitted process
 *    of its own store. Once it is admitted, reports from earlier processes have no effect.
 * M4 A proposal rejected for a stale term is retried with the newer term. The configuration shows
 *    whether it took effect.
 */
import {
  type Command,
  type ControlLog,
  type ControlState,
  changedPoints,
  livingStores,
  type PointConfig,
  pointConfig,
  pointConfigs,
  REASON_CHARS_MAX,
} from '../control/index.ts';
import { type Clock, type Logger, reasonOf } from '../core/index.ts';
import type { ReplicaPlacement } from './replication/index.ts';

export interface ControlPlacementOptions {
  readonly control: Pick<
    ControlLog,
    'state' | 'term' | 'propose' | 'read' | 'subscribe' | 'onRestore'
  >;
  /** The id of this node. */
  readonly node: string;
  readonly clock: Clock;
  readonly log: Logger;
}

/** Attempts at a proposal that keeps meeting newer terms, before it is abandoned. */
const TRIES = 5;

type Points = readonly { readonly point: number; readonly version: number }[];

type PlacementRequest =
  | {
      readonly kind: 'hydfs-caught-up';
      readonly store: string;
      readonly points: [number, number][];
      readonly by: string;
    }
  | { readonly kind: 'hydfs-used'; readonly points: [number, number][] }
  | {
      readonly kind: 'hydfs-unfit';
      readonly store: string;
      readonly point: number;
      readonly version: number;
      readonly reason: string;
    };

export class ControlPlacement implements ReplicaPlacement {
  readonly #options: ControlPlacementOptions;
  readonly #listeners = new Set<(points: readonly number[]) => void>();
  readonly #ends: (() => void)[];
  /** The state of which listeners were last notified. */
  #notified: ControlState;
  #stores: { readonly of: ControlState['nodes']; readonly addresses: Map<string, string> };
  #reading = false;

  constructor(options: ControlPlacementOptions) {
    this.#options = options;
    const { control } = options;
    this.#notified = control.state;
    this.#stores = { of: new Map(), addresses: new Map() };
    this.#ends = [
      control.subscribe(({ state }) => this.#notify(state)),
      control.onRestore((state) => this.#notify(state)),
    ];
  }

  config(point: number): PointConfig | null {
    return pointConfig(this.#options.control.state.hydfs.points, point);
  }

  address(store: string): string | null {
    const { nodes } = this.#options.control.state;
    if (this.#stores.of !== nodes) {
      this.#stores = { of: nodes, addresses: livingStores(nodes.values()) };
    }
    return this.#stores.addresses.get(store) ?? null;
  }

  /**
   * Resolves once this node is admitted, and so knows every decision made before it started (M3).
   */
  async admitted(): Promise<void> {
    const { control, node } = this.#options;
    if (control.state.nodes.has(node)) return;
    const { promise, resolve } = Promise.withResolvers<void>();
    const look = (state: ControlState): void => {
      if (state.nodes.has(node)) resolve();
    };
    const ends = [control.subscribe(({ state }) => look(state)), control.onRestore(look)];
    this.#ends.push(...ends);
    await promise;
    for (const end of ends) end();
  }

  isFresh(point: number): boolean {
    return this.#options.control.state.hydfs.fresh.has(point);
  }

  lacksCopies(point: number): boolean {
    const { hydfs, nodes } = this.#options.control.state;
    const held = pointConfig(hydfs.points, point)?.replicas.length ?? 0;
    return held < Math.min(hydfs.copies, livingStores(nodes.values()).size);
  }

  hasAllCopies(point: number): boolean {
    const { replicas = [] } = this.config(point) ?? {};
    const living = replicas.filter((store) => this.address(store) !== null);
    return living.length >= this.#options.control.state.hydfs.copies;
  }

  async use(points: Points): Promise<void> {
    if (points.length === 0) return;
    await this.#wish({ kind: 'hydfs-used', points: pairsOf(points) });
    // the decision may have been made elsewhere and not be applied here yet
    if (points.some(({ point }) => this.isFresh(point))) await this.#options.control.read();
  }

  onChange(listener: (points: readonly number[]) => void): () => void {
    this.#listeners.add(listener);
    return () => this.#listeners.delete(listener);
  }

  refresh(): void {
    if (this.#reading) return;
    this.#reading = true;
    this.#options.control
      .read()
      .catch((error: unknown) =>
        this.#options.log.debug('no newer configurations', { reason: reasonOf(error) }),
      )
      .finally(() => {
        this.#reading = false;
      });
  }

  caughtUp(store: string, points: Points): Promise<void> {
    if (points.length === 0) return Promise.resolve();
    const { node: by } = this.#options;
    return this.#wish({ kind: 'hydfs-caught-up', store, points: pairsOf(points), by });
  }

  replicaFailed(store: string, point: number, version: number, reason: string): Promise<void> {
    const short = reason.slice(0, REASON_CHARS_MAX);
    return this.#wish({ kind: 'hydfs-unfit', store, point, version, reason: short });
  }

  close(): void {
    for (const end of this.#ends) end();
    this.#listeners.clear();
  }

  /** Proposes a command, and retries while its term is stale (M4). */
  async #wish(wish: PlacementRequest): Promise<void> {
    const { control, clock } = this.#options;
    for (let tried = 0; tried < TRIES; tried++) {
      const command: Command = { ...wish, term: control.term, at: clock.wall() };
      const outcome = await control.propose(command);
      if (outcome.ok || outcome.why !== 'stale-term') return;
    }
  }

  /** Notifies listeners of the points whose configuration or nodes changed (M2). */
  #notify(state: ControlState): void {
    const before = this.#notified;
    this.#notified = state;
    if (before.hydfs === state.hydfs && before.nodes === state.nodes) return;
    const points = new Set(changedPoints(before.hydfs.points, state.hydfs.points));
    const moved = movedStores(before.nodes, state.nodes);
    for (const { point, replicas, joining } of moved.size === 0
      ? []
      : pointConfigs(state.hydfs.points)) {
      if ([...replicas, ...joining].some((store) => moved.has(store))) points.add(point);
    }
    if (points.size === 0) return;
    const all = [...points];
    for (const listener of [...this.#listeners]) listener(all);
  }
}

function pairsOf(points: Points): [number, number][] {
  return points.map(({ point, version }) => [point, version]);
}

/** The stores whose node was added, removed or replaced. */
function movedStores(before: ControlState['nodes'], after: ControlState['nodes']): Set<string> {
  const moved = new Set<string>();
  if (before === after) return moved;
  const note = (from: ControlState['nodes'], to: ControlState['nodes']): void => {
    for (const { node, store } of from.values()) {
      if (store !== null && to.get(node)?.store !== store) moved.add(store);
    }
  };
  note(before, after);
  note(after, before);
  return moved;
}
