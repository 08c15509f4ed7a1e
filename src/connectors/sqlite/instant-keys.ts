/**
 * SQLite stores an instant as text, with the offset that it came with. So that one instant is one key, a row takes the
 * spelling that the table already has for its key. A table whose keys all have one offset needs no lookups.
 */
import { atOffset, offsetOf, UTC_OFFSET } from '../../kernels/index.ts';
import type { SqliteRow, SqliteValue } from '../external/sqlite-thread.ts';
import { nameList, quoteName } from '../sql/statements.ts';
import { type Field, NULL, type Row } from '../types/row.ts';

export interface KeyedTable {
  readonly name: string;
  readonly keys: readonly string[];
  /** @throws RowRejected */
  keyOf(row: Row): SqliteValue[];
  run(sql: string, runs: readonly (readonly SqliteValue[])[]): Promise<SqliteRow[]>;
}

export class InstantKeys {
  readonly #table: KeyedTable;
  /** By key column, the offsets that it may have. */
  readonly #offsets = new Map<string, Set<string>>();

  constructor(table: KeyedTable) {
    this.#table = table;
  }

  /** The rows, with equal keys spelled alike. @throws RowRejected */
  async respell(rows: readonly Row[]): Promise<readonly Row[]> {
    const { keys, keyOf } = this.#table;
    const instants = keys.filter((key) => rows.some((row) => isInstant(row.get(key))));
    let isMixed = false;
    for (const key of instants) {
      const offsets = await this.#offsetsOf(key);
      for (const row of rows) {
        const offset = offsetOf((row.get(key) ?? NULL).text);
        if (offset !== undefined) offsets.add(offset);
      }
      isMixed ||= offsets.size > 1;
    }
    if (!isMixed) return rows;
    const stored = await this.#storedKeys(rows, instants);
    const first = new Map<string, Row>();
    return rows.map((row, n) => {
      const inUtc = respelled(row, instants, (text) => atOffset(text, UTC_OFFSET));
      const id = JSON.stringify(keyOf(inUtc).map(String));
      const earlier = first.get(id) ?? row;
      first.set(id, earlier);
      const found = stored.get(n);
      return respelled(row, instants, (_, key) => String(found?.[key] ?? earlier.get(key)?.text));
    });
  }

  async #offsetsOf(key: string): Promise<Set<string>> {
    const known = this.#offsets.get(key);
    if (known !== undefined) return known;
    const offset = `ltrim(substr(${quoteName(key)}, 20), '.0123456789')`;
    const found = await this.#table.run(
      `SELECT DISTINCT ${offset} AS found FROM ${quoteName(this.#table.name)}
       WHERE ${offset} GLOB '[+-][0-9][0-9]:[0-9][0-9]*'`,
      [[]],
    );
    const offsets = new Set(found.map((row) => String(row.found)));
    this.#offsets.set(key, offsets);
    return offsets;
  }

  /** By the number of a row, the instants of the stored row with an equal key. */
  async #storedKeys(rows: readonly Row[], instants: readonly string[]) {
    const { name, keys, keyOf, run } = this.#table;
    const tests = keys.map((key, i) =>
      instants.includes(key)
        ? `${quoteName(key)} IN (SELECT value FROM json_each(?${i + 1}))`
        : `${quoteName(key)} IS ?${i + 1}`,
    );
    const spellings = (key: string, field: Field | undefined): string => {
      const offsets = [...(this.#offsets.get(key) ?? [])];
      return JSON.stringify(isInstant(field) ? offsets.map((to) => atOffset(field.text, to)) : []);
    };
    const runs = rows.map((row, n) => [
      ...keyOf(row).map((value, i) =>
        instants.includes(keys[i]) ? spellings(keys[i], row.get(keys[i])) : value,
      ),
      n,
    ]);
    const found = await run(
      `SELECT ?${keys.length + 1} AS n, json_array(${nameList(instants)}) AS texts
       FROM ${quoteName(name)} WHERE ${tests.join(' AND ')} LIMIT 1`,
      runs,
    );
    return new Map(
      found.map(({ n, texts }) => {
        const values: string[] = JSON.parse(String(texts));
        return [Number(n), Object.fromEntries(instants.map((key, i) => [key, values[i]]))];
      }),
    );
  }
}

function isInstant(field: Field | undefined): field is Field {
  return field?.kind === 'string' && field.type?.kind.startsWith('timestamptz') === true;
}

function respelled(
  row: Row,
  keys: readonly string[],
  spell: (text: string, key: string) => string,
): Row {
  const copy = new Map(row);
  for (const key of keys) {
    const field = row.get(key);
    if (isInstant(field)) copy.set(key, { ...field, text: spell(field.text, key) });
  }
  return copy;
}
