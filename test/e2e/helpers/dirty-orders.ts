/**
 * A job over orders of which some are bad, and an oracle for it that shares no code with the product.
 *
 * Order N has the id `rN` and the amount 2^N, so a total says exactly which orders it contains.
 */
import { appendFileSync, existsSync, mkdirSync, readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { DatabaseSync } from 'node:sqlite';
import type { Random } from '../../../src/core/index.ts';
import { tableRows } from './table-rows.ts';

export interface Setup {
  readonly language: 'sql' | 'py';
  /** A `batch` reads all files in each run, a `load` only the new ones, and a `stream` follows one file. */
  readonly mode: 'batch' | 'load' | 'stream';
  /** The rows in a file or in a table with a constraint, or a table with the total of each shop. */
  readonly sink: 'file' | 'table' | 'totals';
}

/** A `dollar` order is good once the job has been edited, and only a table refuses a `closed` shop. */
type Flaw = 'none' | 'word' | 'dollar' | 'ragged' | 'closed';

interface Order {
  readonly number: number;
  readonly shop: string;
  readonly flaw: Flaw;
}

const FLAWS: readonly Flaw[] = ['none', 'none', 'none', 'word', 'dollar', 'ragged', 'closed'];
const SHOPS = ['north', 'south'];
const HEADER = 'id,shop,amount\n';
export const JOB = 'orders';

export class DirtyOrders {
  readonly #orders: Order[] = [];
  readonly #dir: string;
  readonly #setup: Setup;
  #isEdited = false;

  constructor(dir: string, setup: Setup) {
    this.#dir = dir;
    this.#setup = setup;
    mkdirSync(join(dir, 'in'));
    this.#writeScript();
    if (setup.sink !== 'table') return;
    using database = new DatabaseSync(join(dir, 'shop.db'));
    database.exec("CREATE TABLE out (id TEXT, shop TEXT CHECK (shop <> 'closed'), amount INTEGER)");
  }

  /** The numbers of all orders so far. */
  get numbers(): number[] {
    return this.#orders.map(({ number }) => number);
  }

  /** The words that run the job. */
  get command(): string[] {
    const { language, mode, sink } = this.#setup;
    const options = [
      ...(mode === 'load' ? ['again=new-files'] : []),
      ...(sink === 'totals' ? ['keep=last&keyBy=shop'] : []),
    ];
    const query = options.length === 0 ? '' : `?${options.join('&')}`;
    const output = sink === 'file' ? 'out.jsonl' : `sqlite:shop.db/out${query}`;
    const follow = mode === 'stream' && language === 'sql' ? ['--follow'] : [];
    return ['run', `${JOB}.${language}`, '-o', output, ...follow];
  }

  /** Adds up to five orders. The last one is good, and its number is returned. */
  add(random: Random): number {
    const flaws = Array.from({ length: 1 + (random.u32() % 4) }, () => {
      return FLAWS[random.u32() % FLAWS.length];
    });
    const first = this.#orders.length;
    const added = [...flaws, 'none' as const].map((flaw, i) => {
      const shop = flaw === 'closed' ? 'closed' : SHOPS[random.u32() % SHOPS.length];
      return { number: first + i, shop, flaw };
    });
    this.#orders.push(...added);
    const name = this.#setup.mode === 'stream' ? 'log' : String(first).padStart(2, '0');
    const path = join(this.#dir, 'in', `${name}.csv`);
    appendFileSync(path, (existsSync(path) ? '' : HEADER) + added.map(lineOf).join(''));
    return this.#orders.length - 1;
  }

  /** Makes the job read amounts with a dollar sign. No other result changes. */
  edit(): void {
    this.#isEdited = true;
    this.#writeScript();
  }

  /** Whether some version of the job has a reason to fail on the order. */
  isBad(number: number): boolean {
    const { flaw } = this.#orders[number];
    return flaw === 'closed' ? this.#setup.sink === 'table' : flaw !== 'none';
  }

  /** What the sink holds, in a fixed order. */
  results(): Record<string, unknown>[] {
    const file = join(this.#dir, 'out.jsonl');
    const text = existsSync(file) ? readFileSync(file, 'utf8') : '';
    const lines = text.split('\n').slice(0, -1);
    const rows = [...tableRows(join(this.#dir, 'shop.db'), 'out'), ...lines.map(parseRow)];
    return sorted(rows);
  }

  /** The orders that the sink claims to contain, by the bits of its amounts. */
  delivered(): number[] {
    const amounts = this.results().map(({ amount }) => BigInt(Number(amount)));
    return this.numbers.filter((number) => amounts.some((bits) => (bits >> BigInt(number)) & 1n));
  }

  /** The oracle: what the sink must hold if it contains exactly these orders. */
  resultsOf(numbers: readonly number[]): Record<string, unknown>[] {
    const orders = numbers.map((number) => this.#orders[number]);
    if (this.#setup.sink !== 'totals') {
      const rows = orders.map(({ number, shop }) => ({
        id: `r${number}`,
        shop,
        amount: 2 ** number,
      }));
      return sorted(rows);
    }
    const totals = [...Map.groupBy(orders, ({ shop }) => shop)].map(([shop, own]) => {
      const amount = own.reduce((sum, { number }) => sum + 2 ** number, 0);
      return { shop, orders: own.length, amount };
    });
    return sorted(totals);
  }

  #writeScript(): void {
    const { language } = this.#setup;
    const write = language === 'sql' ? queryOf : pythonOf;
    writeFileSync(join(this.#dir, `${JOB}.${language}`), write(this.#setup, this.#isEdited));
  }
}

function parseRow(line: string): Record<string, unknown> {
  return JSON.parse(line);
}

function sorted(rows: readonly Record<string, unknown>[]): Record<string, unknown>[] {
  return rows.toSorted((a, b) => Number(a.amount) - Number(b.amount));
}

function lineOf({ number, shop, flaw }: Order): string {
  const amount = 2 ** number;
  const written = { word: 'much', dollar: `$${amount}`, ragged: `${amount},extra` };
  return `r${number},${shop},${flaw === 'none' || flaw === 'closed' ? amount : written[flaw]}\n`;
}

function inputOf({ mode }: Setup): string {
  return mode === 'stream' ? 'in/log.csv' : 'in/*.csv';
}

function queryOf(setup: Setup, isEdited: boolean): string {
  const amount = isEdited ? "ltrim(amount, '$')::BIGINT" : 'amount::BIGINT';
  const table = `source('${inputOf(setup)}', types := {amount: 'VARCHAR'})`;
  return setup.sink === 'totals'
    ? `SELECT shop, count(*) AS orders, sum(${amount})::BIGINT AS amount FROM ${table} GROUP BY shop\n`
    : `SELECT id, shop, ${amount} AS amount FROM ${table}\n`;
}

function pythonOf(setup: Setup, isEdited: boolean): string {
  const amount = isEdited ? "int(order.amount.lstrip('$'))" : 'int(order.amount)';
  const rows = `@orders.transform
def typed(order):
    return {'id': order.id, 'shop': order.shop, 'amount': ${amount}}`;
  const totals = `@orders.aggregate(key='shop'${setup.mode === 'stream' ? ", emit='each'" : ''})
def totals(order, total={'orders': 0, 'amount': 0}):
    return {'orders': total['orders'] + 1, 'amount': total['amount'] + ${amount}}`;
  return `import rainstorm

orders = rainstorm.csv('${inputOf(setup)}', follow=${setup.mode === 'stream' ? 'True' : 'False'})

${setup.sink === 'totals' ? totals : rows}

orders.run()
`;
}
