/** The types that a SQLite table declares. SQLite does not enforce them, so a value may have another one. */
import { parseType } from '../../job/index.ts';
import type { DeclaredFields } from '../connector.ts';
import type { SqliteRow } from '../external/sqlite-thread.ts';

/** The first match counts. The last four are SQLite's own rules for the affinity of a column. */
const RULES: readonly (readonly [RegExp, string])[] = [
  [/^BOOL(?:EAN)?$/, 'boolean'],
  [/^DATE$/, 'date'],
  [/^TIME(?:\(\d\))?$/, 'time'],
  [/^TIMESTAMP(?:TZ|(?:\(\d\))?WITHTIMEZONE)$/, 'timestamptz'],
  [/^(?:DATETIME|TIMESTAMP)(?:\(\d\))?$/, 'timestamp'],
  [/^UUID$/, 'uuid'],
  [/^(?:DECIMAL|NUMERIC)/, 'decimal'],
  [/^(?!INTERVAL|POINT).*INT/, 'int64'],
  [/CHAR|CLOB|TEXT/, 'string'],
  [/BLOB/, 'binary(hex)'],
  [/REAL|FLOA|DOUB/, 'double'],
];

/** @param columns rows of `pragma_table_xinfo` */
export function declaredFields(columns: readonly SqliteRow[]): DeclaredFields {
  const types = columns.flatMap(({ name, type }) => {
    const found = typeOf(String(type).toUpperCase().replaceAll(' ', ''));
    return found === undefined ? [] : [[String(name), found]];
  });
  const key = columns.filter(({ pk }) => Number(pk) > 0);
  key.sort((a, b) => Number(a.pk) - Number(b.pk));
  return {
    types: Object.fromEntries(types),
    ...(key.length > 0 && { key: key.map(({ name }) => String(name)) }),
  };
}

function typeOf(declared: string): string | undefined {
  const type = RULES.find(([pattern]) => pattern.test(declared))?.[1];
  const exact = declared.replace(/^[A-Z]+/, 'decimal');
  return type === 'decimal' && parseType(exact) !== null ? exact : type;
}
