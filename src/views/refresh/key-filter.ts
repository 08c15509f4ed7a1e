/**
 * Writes the SQL that selects the rows with certain keys from a view and from its table.
 *
 * No index serves `IS NOT DISTINCT FROM`, so keys are grouped by the columns in which they are
 * null, and each group has a SELECT of its own. The view's SELECT has one of two forms:
 *
 *   each   FROM keys k, LATERAL (SELECT * FROM view r WHERE r.shop = k.shop OFFSET 0)
 *   list   FROM view r WHERE r.shop = ANY ($1)
 *
 * The planner carries only the first across a join into a grouped subquery, but without an index
 * that form scans a table once for each key.
 */
import { quoteName } from '../session.ts';
import type { PreparedView } from './prepared-view.ts';

export type FilterForm = 'each' | 'list';

type KeyPart = PreparedView['key'][number];

/** For each column of the key, the parameter with the group's values; null if they are null. */
type Group = readonly { readonly part: KeyPart; readonly array: string | null }[];

export class KeyFilter {
  /** The parameters of its SQL. */
  readonly values: (string | null)[][] = [];
  readonly #view: PreparedView;
  readonly #groups: Group[] = [];

  constructor(view: PreparedView, keys: ReadonlySet<string>) {
    this.#view = view;
    const decoded = [...keys].map((key): (string | null)[] => JSON.parse(key));
    const byNulls = Map.groupBy(decoded, (key) => key.map((value) => value === null).join());
    for (const members of byNulls.values()) {
      const group = view.key.map((part, i) => {
        if (members[0][i] === null) return { part, array: null };
        this.values.push(members.map((key) => key[i]));
        return { part, array: `$${this.values.length}::${part.type}[]` };
      });
      this.#groups.push(group);
    }
  }

  ofView(form: FilterForm): string {
    const { rows } = this.#view;
    return this.#union((group) => {
      const matches = conditions(group, (name) => `k.${name}`);
      if (form === 'each')
        return `SELECT r.* FROM ${keysOf(group)}, LATERAL (SELECT * FROM ${rows} WHERE ${matches} OFFSET 0) AS r`;
      const listed = `SELECT * FROM ${rows} WHERE ${this.#isListed(group)}`;
      if (group.length === 1) return listed;
      return `SELECT * FROM (${listed} OFFSET 0) AS r WHERE EXISTS (SELECT FROM ${keysOf(group)} WHERE ${matches})`;
    });
  }

  /** @param select a SELECT without WHERE from the table, whose alias is `r` */
  ofTable(select: string, { hasKeyIndex }: { readonly hasKeyIndex: boolean }): string {
    return this.#union((group) => {
      const matches = [conditions(group, (name) => `k.${name}`)];
      for (const { part, array } of group) {
        if (!hasKeyIndex || part.column.indexedBy !== 'hash') continue;
        const name = quoteName(part.name);
        matches.push(
          `${hashOf(`r.${name}`, part)} = ${hashOf(array ? `k.${name}` : 'NULL', part)}`,
        );
      }
      return `${select} WHERE EXISTS (SELECT FROM ${keysOf(group)} WHERE ${matches.join(' AND ')})`;
    });
  }

  #isListed(group: Group): string {
    const inConstant = conditions(group, (_, array) => `ANY (${array})`);
    if (!this.#view.readsDefaultPartition) return inConstant;
    // Given a constant list and the view's own IS NOT NULL, PostgreSQL 15.18 and 17.10 wrongly prune
    // a default partition. Neither part below prunes: the first is hashed, and the second can use an index.
    const inSubquery = conditions(
      group,
      (_, array) => `ANY (ARRAY(SELECT pg_catalog.unnest(${array})))`,
    );
    return `(${inConstant}) IS TRUE AND ${inSubquery}`;
  }

  #union(select: (group: Group) => string): string {
    return this.#groups.map(select).join(' UNION ALL ');
  }
}

/** The elements of the index by which `ofTable` finds rows. */
export function keyIndexOf({ key }: PreparedView): string[] {
  return key.flatMap((part) => {
    const name = quoteName(part.name);
    if (part.column.indexedBy === null) return [];
    return part.column.indexedBy === 'hash' ? hashOf(name, part) : name;
  });
}

/** `hash_array` calls the hash function of any type, which agrees with the type's equality. */
function hashOf(value: string, { type }: KeyPart): string {
  return `hash_array(ARRAY[${value}::${type}])`;
}

/** Equal keys may differ as text, as 1.0 and 1.00 do, so the server removes the duplicates. */
function keysOf(group: Group): string {
  const items = group.map(({ part, array }) => {
    const values = array === null ? 'NULL' : `pg_catalog.unnest(${array})${part.column.collate}`;
    return `${values} AS ${quoteName(part.name)}`;
  });
  return `(SELECT DISTINCT ${items.join(', ')}) AS k`;
}

function conditions(group: Group, operand: (name: string, array: string) => string): string {
  const parts = group.map(({ part, array }) => {
    const name = quoteName(part.name);
    return array === null
      ? `r.${name} IS NULL`
      : `r.${name} ${part.equals} ${operand(name, array)}`;
  });
  return parts.join(' AND ');
}
