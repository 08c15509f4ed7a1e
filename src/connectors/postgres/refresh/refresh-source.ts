/**
 * The source for all views of one database that the server computes. It gives the query an empty
 * snapshot of each and no further records, and runs the refresh cycle for as long as it is open.
 *
 * Being a source gives the cycle a node, an epoch and retries after an outage. It keeps no position,
 * because each start refreshes every view whole.
 */
import { reasonOf, sleep } from '../../../core/index.ts';
import { namedFreshness, readFreshness } from '../../../job/index.ts';
import { type Publication, Refresher } from '../../../views/index.ts';
import { routeLines } from '../../external/route-lines.ts';
import { joinRecords, type Source, type SourceStep, type TableRecords } from '../../source.ts';
import { Connection } from '../client/connection.ts';
import { publicationName } from '../source/slot-names.ts';
import type { SourceContext } from '../source/source-options.ts';
import { feedObstacles, openChangeFeed } from './change-feed.ts';
import {
  type FencedTable,
  fencedTables,
  type Member,
  nameOf,
  raiseEpoch,
} from './fenced-tables.ts';
import { staleWarner, warnOfMovedViews } from './refresh-warnings.ts';

/** `rainstorm update` may change the freshness at any time. */
const FRESHNESS_POLL_MS = 1000;

export function publicationOf(context: SourceContext): Publication {
  return { name: publicationName(context), isOwn: context.options.publication === undefined };
}

export class RefreshSource implements Source {
  readonly name: string;
  readonly isReplayable = false;
  readonly position = { kind: 'refreshing' };
  readonly bytesRead = 0;
  /** Whether the empty snapshot has been given, by this attempt or an earlier one. */
  isPastFirstEnd: boolean;
  readonly #members: readonly Member[];
  readonly #tables: readonly FencedTable[];
  readonly #refresher: Refresher;
  readonly #closed = new AbortController();
  #freshnessMs: number | null = null;
  #running: Promise<void> = Promise.resolve();
  #hasFailed = false;

  static async open(members: readonly Member[]): Promise<RefreshSource> {
    const tables = fencedTables(members);
    await raiseEpoch(members[0], tables);
    await warnOfMovedViews(members[0].task, tables);
    const source = new RefreshSource(members, tables);
    await source.#start();
    return source;
  }

  private constructor(members: readonly Member[], tables: readonly FencedTable[]) {
    const [{ context: given, task }] = members;
    const { epoch = 0 } = task;
    const signal = AbortSignal.any([given.signal, this.#closed.signal]);
    // A long refresh is no outage, and must not stop the clock of the engine's views.
    const context = { ...given, signal, waitsFor: undefined };
    const publication = publicationOf(context);
    this.name = context.url;
    this.isPastFirstEnd = task.from !== null;
    this.#members = members;
    this.#tables = tables;
    this.#refresher = new Refresher({
      views: tables,
      publication,
      clock: context.clock,
      freshnessMs: () => this.#freshnessMs,
      connect: () => Connection.open(context, { epoch }),
      replicationObstacle: feedObstacles(context),
      openFeed: (onChange) =>
        openChangeFeed(context, {
          epoch,
          publication: publication.name,
          onChange,
          warn: task.warn,
        }),
      onStatus: staleWarner(task),
    });
  }

  /** A new version takes its tables over only after the snapshot, and `finish` waits for that. */
  get canEnd(): boolean {
    return this.isPastFirstEnd;
  }

  get views(): Source['views'] {
    return this.#refresher.statuses().map(({ method, costMs, ...figures }, i) => ({
      ...figures,
      view: nameOf(this.#tables[i].view),
      table: nameOf(this.#tables[i].table),
      method: method?.kind ?? null,
      key: method?.key ?? [],
      wholeReason: method?.reason ?? null,
      missingIndexes: method?.missingIndexes ?? [],
      costMs: costMs ?? 0,
    }));
  }

  async unreadBytes(): Promise<number> {
    return 0;
  }

  async take(first: number): Promise<SourceStep> {
    if (this.#hasFailed) await this.#running;
    if (this.isPastFirstEnd) return { kind: 'waiting' };
    const transaction = { beginsSnapshot: true, hasEnded: true };
    const tables: TableRecords[] = [];
    for (const { task } of this.#members) {
      const records = await routeLines(task, first, []);
      tables.push({ ...records, source: task.index, transaction, isUnordered: true });
    }
    this.isPastFirstEnd = true;
    return { ...joinRecords(tables), tables };
  }

  /** Brings the tables up to the time of a stop. */
  async finish(): Promise<void> {
    await Promise.race([this.#running, this.#refresher.catchUp()]);
  }

  async confirm(): Promise<void> {}

  async close(): Promise<void> {
    this.#refresher.close();
    this.#closed.abort();
  }

  async #start(): Promise<void> {
    await this.#readFreshness();
    void this.#watchFreshness();
    this.#running = this.#refresher.run();
    this.#running.catch(() => {
      this.#hasFailed = true; // the next `take` throws it
      if (!this.#closed.signal.aborted) this.#members[0].task.arrived();
    });
  }

  async #watchFreshness(): Promise<void> {
    const { clock, log } = this.#members[0].task;
    const { signal } = this.#closed;
    for (;;) {
      await sleep(clock, FRESHNESS_POLL_MS, signal);
      if (signal.aborted) return;
      // While a replica is unavailable, the previous value is good enough.
      await this.#readFreshness().catch((error: unknown) => {
        if (!signal.aborted) log.warn('could not read the freshness', { reason: reasonOf(error) });
      });
    }
  }

  async #readFreshness(): Promise<void> {
    const [{ context, task }] = this.#members;
    this.#freshnessMs = (await readFreshness(task.fs, task.plan.id)) ?? namedFreshness(context.env);
  }
}
