/**
 * Reports to the point keeper which joining stores have caught up, many points per request, and
 * repeats the report until the configuration changes. A report may take effect at any time until
 * then, so it is recorded by version (R1).
 */
import type { PointConfig } from '../../control/index.ts';
import { reasonOf, sleep } from '../../core/index.ts';
import type { ReplicaContext } from './context.ts';
import type { ReplicaLink } from './replica-link.ts';

/** The stores of a point that were reported as caught up under one version. */
interface Called {
  readonly version: number;
  readonly stores: Set<string>;
}

export class CaughtUp {
  readonly #context: ReplicaContext;
  /** The latest reports, by point. */
  readonly #called = new Map<number, Called>();
  readonly #links = new Map<string, Set<ReplicaLink>>();
  readonly #running = new Set<string>();

  constructor(context: ReplicaContext) {
    this.#context = context;
  }

  /** The stores that become replicas of the point of `config` if their reports take effect. */
  called({ point, version }: PointConfig): Iterable<string> {
    const called = this.#called.get(point);
    return called?.version === version ? called.stores : [];
  }

  report(link: ReplicaLink): void {
    this.#note(link);
    const links = this.#links.get(link.store) ?? new Set();
    this.#links.set(link.store, links);
    links.add(link);
    if (this.#running.has(link.store)) return;
    this.#running.add(link.store);
    void this.#run(link.store, links);
  }

  #note({ store, owner: { point, version } }: ReplicaLink): void {
    const known = this.#called.get(point);
    const called = known?.version === version ? known : { version, stores: new Set<string>() };
    called.stores.add(store);
    this.#called.set(point, called);
  }

  /** Never rejects. */
  async #run(store: string, links: Set<ReplicaLink>): Promise<void> {
    const { placement, clock, limits, log, ended } = this.#context;
    const reported = new Map<ReplicaLink, number>();
    // batches the links that catch up in the meantime
    await sleep(clock, limits.retryMs, ended);
    for (let round = 1; !ended.aborted; round++) {
      for (const link of links) if (!link.waitsForPlace) links.delete(link);
      if (links.size === 0) break;
      const again = round % REPORT_AGAIN_ROUNDS === 0;
      const news = [...links].filter((link) => again || reported.get(link) !== link.owner.version);
      const points = news.map(({ owner: { point, version } }) => ({ point, version }));
      for (const link of news) reported.set(link, link.owner.version);
      if (points.length > 0) {
        log.info('a joining store has caught up', { store, points: points.length });
        await placement.caughtUp(store, points).catch((error: unknown) => {
          reported.clear();
          log.warn('cannot notify the leader that a store has caught up', {
            reason: reasonOf(error),
          });
        });
      }
      await sleep(clock, limits.retryMs * ROUND_RETRIES, ended);
    }
    this.#running.delete(store);
  }
}

/** The pause between two rounds, in units of `retryMs`. */
const ROUND_RETRIES = 5;
/** A report that had no effect is repeated after this many rounds. */
const REPORT_AGAIN_ROUNDS = 10;
