/** The job of the operations soak, its input, and an oracle that shares no code with it. */
import { deepStrictEqual } from 'node:assert';
import type { Random } from '../../../src/core/index.ts';
import type { PostgresServer } from '../../connectors/postgres/server.ts';

export const PARTITIONS = 3;
/** Records per second of event time. */
export const RATES = { clicks: 800, buys: 400 } as const;
const USERS = 8000;
const SHOPS = 20;
const WINDOW_S = 10;
const START_S = 1_800_000_000;

export type Topic = keyof typeof RATES;

interface Event {
  readonly id: number;
  readonly user: number;
  readonly shop: number;
  readonly at: number;
}

/**
 * Each revision stamps its results, and stores the counters of `numbered` in a new form that only `upgrade=` can reach:
 * a counter that an update or a restore lost, repeated or converted twice shows as a gap in a shop's numbers.
 */
export function script(
  revision: number,
  urls: Readonly<Record<Topic | 'matches' | 'totals', string>>,
): string {
  return `import rainstorm
from rainstorm import agg

REVISION = ${revision}
clicks = rainstorm.jsonl('${urls.clicks}', follow=True).timed('at', late='2s')
buys = rainstorm.jsonl('${urls.buys}', follow=True).timed('at', late='2s')

@buys.join(clicks, key='user', every='${WINDOW_S}s')
def matched(buy, click):
    return {'buy': buy['id'], 'click': click['id'], 'shop': buy['shop']}

def rescaled(state, version):
    return state * REVISION // version

@buys.process(key='shop', version=REVISION, upgrade=rescaled if REVISION > 1 else None)
def numbered(match, state=0):
    yield {**match, 'number': state // REVISION + 1, 'revision': REVISION}
    return state + REVISION

buys.to('${urls.matches}')
buys.aggregate({'matches': agg.count()}, key='shop', every='${WINDOW_S}s', name='totals')
buys.to('${urls.totals}')
rainstorm.run()
`;
}

export class Workload {
  readonly #random: Random;
  readonly #events: Record<Topic, Event[]> = { clicks: [], buys: [] };

  constructor(random: Random) {
    this.#random = random;
  }

  get records(): number {
    return this.#events.clicks.length + this.#events.buys.length;
  }

  /** The messages of one second, out of order within it. */
  second(topic: Topic, second: number): { partition: number; value: string }[] {
    const events = this.#events[topic];
    const below = (limit: number): number => this.#random.u32() % limit;
    return Array.from({ length: RATES[topic] }, () => {
      const at = START_S + second + below(1000) / 1000;
      const event = { id: events.length, user: below(USERS), shop: below(SHOPS), at };
      events.push(event);
      return { partition: event.id % PARTITIONS, value: JSON.stringify(event) };
    });
  }

  /** Messages that match nothing, and close every window up to `second`. */
  closing(topic: Topic, second: number): { partition: number; value: string }[] {
    const event = {
      id: -1,
      user: topic === 'buys' ? -1 : -2,
      shop: 0,
      at: START_S + second + 3 * WINDOW_S,
    };
    return Array.from({ length: PARTITIONS }, (_, partition) => ({
      partition,
      value: JSON.stringify(event),
    }));
  }

  /** The rows that the tables must have, as psql prints them, sorted. */
  expected(): { readonly matches: string[]; readonly totals: string[] } {
    const windowOf = ({ at }: Event): number => Math.floor(at / WINDOW_S) * WINDOW_S;
    const clicks = Map.groupBy(this.#events.clicks, (click) => `${click.user} ${windowOf(click)}`);
    const matches: string[] = [];
    const totals = new Map<string, number>();
    for (const buy of this.#events.buys) {
      for (const click of clicks.get(`${buy.user} ${windowOf(buy)}`) ?? []) {
        matches.push(`${buy.id}|${click.id}|${buy.shop}`);
        const group = `${buy.shop}|${windowOf(buy)}`;
        totals.set(group, (totals.get(group) ?? 0) + 1);
      }
    }
    return { matches: matches.sort(), totals: [...totals].map((total) => total.join('|')).sort() };
  }

  /** @throws unless the tables hold exactly the expected rows, numbered without gaps by revisions that never go back */
  async check(server: PostgresServer, revision: number): Promise<void> {
    const rows = async (query: string): Promise<string[]> => (await server.sql(query)).sort();
    const { matches, totals } = this.expected();
    deepStrictEqual(await rows('SELECT buy, click, shop FROM matches'), matches);
    deepStrictEqual(
      await rows('SELECT shop, extract(epoch FROM start)::bigint, matches FROM totals'),
      totals,
    );
    const misnumbered = `SELECT * FROM (
      SELECT *, row_number() OVER shops AS wanted, lag(revision) OVER shops AS previous
      FROM matches WINDOW shops AS (PARTITION BY shop ORDER BY number)) numbered
      WHERE number <> wanted OR revision < previous LIMIT 10`;
    deepStrictEqual(await rows(misnumbered), []);
    deepStrictEqual(await rows('SELECT max(revision) FROM matches'), [String(revision)]);
  }
}

export const TABLES = `CREATE TABLE matches (buy int, click int, shop int, number int, revision int);
CREATE TABLE totals (shop int, start timestamptz, "end" timestamptz, matches int)`;
