/**
 * Draws queries over the tables of `drawn-changes.ts`. Each has the integer columns id, x and y,
 * so that they nest freely, and only one correct result.
 */
import { between, type Random } from '../../src/core/index.ts';
import { pick, TABLES } from './drawn-changes.ts';

type Aliases = readonly string[];
type Form = () => string;

export class ViewDrawer {
  readonly #random: Random;
  #aliases = 0;

  constructor(random: Random) {
    this.#random = random;
  }

  /** Most views offer only one column as a key, so that the awkward keys are chosen too. */
  view(): string {
    const query = this.#query(between(this.#random, 1, 3), []);
    const offered = this.#pick(['id', 'id', 'x', 'y', 'id, x', 'id, x, y']);
    return `SELECT ${offered}, ARRAY[id, x, y] AS cells FROM (${query}) q`;
  }

  #pick<Item>(items: readonly Item[]): Item {
    return pick(this.#random, items);
  }

  /** Takes the first form `weight` times as often as each of the others. */
  #mostly(weight: number, usual: Form, ...others: Form[]): string {
    return this.#pick([...Array<Form>(weight).fill(usual), ...others])();
  }

  #alias(): string {
    this.#aliases += 1;
    return `r${this.#aliases}`;
  }

  #column(aliases: Aliases): string {
    return `${this.#pick(aliases)}.${this.#pick(['id', 'id', 'x', 'x', 'y'])}`;
  }

  #value(aliases: Aliases): string {
    const column = () => this.#column(aliases);
    return this.#mostly(
      24,
      column,
      () => `coalesce(${column()}, ${column()})`,
      () => `coalesce(${column()}, 3)`,
      () => `(${column()} / 2)`,
      () => `${column()}::text::int`,
      () => `CASE WHEN ${column()} > 4 THEN ${column()} END`,
    );
  }

  #match(left: Aliases, right: Aliases): string {
    const compared = (operator: string) => `${this.#value(left)} ${operator} ${this.#value(right)}`;
    return this.#mostly(
      14,
      () => compared('='),
      () => `${compared('=')} AND ${compared('<=')}`,
      () => `(${compared('=')} OR ${compared('=')})`,
      () => `(${compared('=')} OR ${this.#column(right)} IS NULL)`,
      () => compared(this.#pick(['<', 'IS NOT DISTINCT FROM'])),
      () => `NOT (${compared('=')})`,
    );
  }

  #source(depth: number): string {
    const isTable = depth <= 0 || this.#pick([true, false]);
    return isTable ? this.#pick(TABLES) : `(${this.#query(depth - 1, [])})`;
  }

  #test(depth: number, aliases: Aliases): string {
    const not = this.#pick(['', 'NOT']);
    const listed = () => `(SELECT x FROM ${this.#source(depth)} s)`;
    return this.#mostly(
      3,
      () => `${not} EXISTS (${this.#query(depth - 1, aliases)})`,
      () => `${this.#value(aliases)} ${not} IN ${listed()}`,
      () => `(${this.#value(aliases)} IN ${listed()}) IS ${not} NULL`,
      () => `${this.#value(aliases)} <= ${this.#scalar(depth, aliases)}`,
    );
  }

  #scalar(depth: number, aliases: Aliases): string {
    return `(SELECT ${this.#pick(['count(*)', 'max(y)'])} FROM (${this.#query(depth - 1, aliases)}) s)`;
  }

  #from(depth: number, count: number): { sql: string; aliases: Aliases } {
    if (count === 1) {
      const alias = this.#alias();
      return { sql: `${this.#source(depth)} ${alias}`, aliases: [alias] };
    }
    const leftCount = between(this.#random, 1, count);
    const left = this.#from(depth, leftCount);
    const kind = this.#pick(['INNER', 'INNER', 'LEFT', 'LEFT', 'RIGHT', 'FULL', 'LATERAL']);
    if (kind === 'LATERAL') {
      const alias = this.#alias();
      const right = `LATERAL (${this.#query(depth - 1, left.aliases)}) ${alias}`;
      const sql = `(${left.sql} ${this.#pick(['', 'LEFT'])} JOIN ${right} ON true)`;
      return { sql, aliases: [...left.aliases, alias] };
    }
    const right = this.#from(depth, count - leftCount);
    const aliases = [...left.aliases, ...right.aliases];
    const match =
      kind === 'FULL'
        ? `${this.#column(left.aliases)} = ${this.#column(right.aliases)}`
        : this.#match(left.aliases, right.aliases);
    const on = this.#mostly(
      6,
      () => match,
      () => `${match} AND ${this.#test(0, aliases)}`,
    );
    return { sql: `(${left.sql} ${kind} JOIN ${right.sql} ON ${on})`, aliases };
  }

  #select(depth: number, outer: Aliases): string {
    const { sql, aliases } = this.#from(depth, depth > 0 ? this.#pick([1, 2, 2, 3]) : 1);
    const nests = () => depth > 0 && between(this.#random, 0, 5) === 0;
    const correlation = outer.length > 0 ? this.#match(outer, aliases) : 'true';
    const from = `FROM ${sql} WHERE ${correlation} AND ${nests() ? this.#test(depth, aliases) : 'true'}`;
    const [id, x] = [this.#value(aliases), this.#value(aliases)];
    const y = nests() ? this.#scalar(depth, aliases) : this.#value(aliases);
    const rows = (last: string) => `${id} AS id, ${x} AS x, ${last} AS y ${from}`;
    const total = `sum(${y})::int % 9`;
    const over = (by: string) => `(sum(${y}) OVER (PARTITION BY ${by}))::int % 9`;
    const sets = this.#pick(['1, ROLLUP (2)', 'ROLLUP (1, 2)', 'GROUPING SETS ((1, 2), (2))']);
    return this.#mostly(
      8,
      () => `SELECT ${rows(y)}`,
      () => `SELECT ${rows(total)} GROUP BY 1, 2`,
      () => `SELECT ${rows(total)} GROUP BY ${sets}`,
      () => `SELECT ${id} AS id, min(${x}) AS x, ${total} AS y ${from} GROUP BY 1`,
      () => `SELECT count(*) AS id, min(${x}) AS x, ${total} AS y ${from}`,
      () => `SELECT ${rows(over(id))}`,
      () =>
        `SELECT ${rows(`${over(`${id}, ${x}`)} + rank() OVER (PARTITION BY ${x} ORDER BY ${id})`)}`,
      () => `SELECT DISTINCT ${rows(y)}`,
      () => `SELECT DISTINCT ON (1) ${rows(y)} ORDER BY 1, 2, 3`,
      () => `SELECT ${rows(y)} ORDER BY 1, 2, 3 ${this.#pick(['LIMIT 1', 'LIMIT 4', 'OFFSET 1'])}`,
    );
  }

  #query(depth: number, outer: Aliases): string {
    if (depth <= 0) return this.#select(0, outer);
    const inner = () => `(${this.#query(depth - 1, outer)})`;
    const join = this.#pick(['JOIN', 'LEFT JOIN', 'RIGHT JOIN']);
    return this.#mostly(
      9,
      () => this.#select(depth, outer),
      () =>
        `${inner()} ${this.#pick(['UNION', 'UNION ALL', 'EXCEPT', 'INTERSECT ALL'])} ${inner()}`,
      () =>
        `WITH w AS ${inner()} SELECT l.id, r.x, r.y FROM w l ${join} w r ON ${this.#match(['l'], ['r'])}`,
      () =>
        `SELECT id, l.x, r.y FROM ${inner()} l ${this.#pick([join, 'FULL JOIN'])} ${inner()} r USING (id)`,
    );
  }
}
