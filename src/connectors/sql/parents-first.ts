/** Orders the rows of a table that refers to itself, so that bisection does not separate a row from its parent. */
import type { Row } from '../types/row.ts';
import type { SelfReference } from './sql-table.ts';

/**
 * Groups `items` so that each group refers only to itself and to earlier groups. A group of several is a cycle.
 * This is Tarjan's algorithm for strongly connected components, with generators in place of recursion.
 */
export function parentsFirst<Item extends { readonly row: Row }>(
  items: readonly Item[],
  references: readonly SelfReference[],
): Item[][] {
  const parentsOf = parentFinder(items, references);
  const groups: Item[][] = [];
  const open: Item[] = [];
  /** The lowest position in `open` that an item reaches; infinite once it is in a group. */
  const lowest = new Map<Item, number>();
  function* visit(item: Item): Generator<Item, void> {
    const position = open.push(item) - 1;
    let reached = position;
    lowest.set(item, position);
    for (const parent of parentsOf(item)) {
      if (!lowest.has(parent)) yield parent;
      reached = Math.min(reached, lowest.get(parent) ?? reached);
    }
    lowest.set(item, reached);
    if (reached < position) return;
    const group = open.splice(position);
    for (const member of group) lowest.set(member, Number.POSITIVE_INFINITY);
    groups.push(group);
  }
  for (const item of items) {
    const visits = lowest.has(item) ? [] : [visit(item)];
    while (visits.length > 0) {
      const next = visits[visits.length - 1].next();
      if (next.done) visits.pop();
      else visits.push(visit(next.value));
    }
  }
  return groups;
}

function parentFinder<Item extends { readonly row: Row }>(
  items: readonly Item[],
  references: readonly SelfReference[],
): (item: Item) => Item[] {
  const indexes = references.map(({ referenced }) => {
    const index = new Map<string | null, Item[]>();
    for (const item of items) {
      const key = keyOf(item.row, referenced);
      if (key !== null && index.get(key)?.push(item) === undefined) index.set(key, [item]);
    }
    return index;
  });
  return ({ row }) =>
    references.flatMap(({ columns }, i) => indexes[i].get(keyOf(row, columns)) ?? []);
}

/** Null if a part is missing or null, since such a key refers to nothing. */
function keyOf(row: Row, columns: readonly string[]): string | null {
  const parts = columns.map((column) => {
    // SQLite ignores the case of names.
    const field =
      row.get(column) ??
      [...row].find(([name]) => name.toLowerCase() === column.toLowerCase())?.[1];
    if (field === undefined || field.kind === 'null') return null;
    return field.kind === 'number' ? field.text.replace(/\.0+$/, '') : field.text;
  });
  return parts.includes(null) ? null : JSON.stringify(parts);
}
