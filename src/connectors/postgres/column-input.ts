/** Turns fields into the text that PostgreSQL reads for a column, and chooses types for new columns. */
import { elementsOf, type Field, JSON_NUMBER, RowRejected } from '../sql/row.ts';
import type { TableColumn } from './catalog.ts';

/** Each type holds every value of its kind exactly: `numeric` has no fixed precision or scale. */
export const COLUMN_TYPES = {
  null: 'text',
  string: 'text',
  number: 'numeric',
  boolean: 'boolean',
  nested: 'jsonb',
} as const satisfies Record<Field['kind'], string>;

const COPY_ESCAPES: Readonly<Record<string, string>> = {
  '\\': '\\\\',
  '\t': '\\t',
  '\n': '\\n',
  '\r': '\\r',
};

/**
 * @param isOwn whether the sink chose the column's type, so that the user has not asked for conversions
 * @throws RowRejected
 */
export function columnInput(field: Field, column: TableColumn, isOwn: boolean): string | null {
  const { kind, text } = field;
  const { typeName, name } = column;
  if (kind === 'string' && text.includes('\0')) {
    throw new RowRejected(`the field '${name}' has a NUL character, which PostgreSQL cannot store`);
  }
  if (isOwn && kind !== 'null' && wouldConvert(field, typeName)) {
    throw new RowRejected(
      `the field '${name}' does not fit the type ${typeName}, which its column got from the first value; change the column to text or jsonb`,
    );
  }
  if (!column.isArray || kind !== 'nested') return scalarInput(field, typeName);
  return text[0] === '[' ? arrayInput(field, typeName.slice(1)) : text;
}

/** PostgreSQL would store "007" as 7, and "yes" or 1 as true. */
function wouldConvert({ kind, text }: Field, typeName: string): boolean {
  if (typeName === 'bool') return kind !== 'boolean';
  return typeName === 'numeric' && kind !== 'number' && !JSON_NUMBER.test(text);
}

function scalarInput({ kind, text }: Field, typeName: string): string | null {
  if (kind === 'null') return null;
  if (kind === 'string') return isJson(typeName) ? JSON.stringify(text) : text;
  // Python writes a float that is a whole number as 2.0.
  return kind === 'number' && /^int[248]$/.test(typeName) ? text.replace(/\.0+$/, '') : text;
}

function arrayInput(array: Field, typeName: string): string {
  const elements = elementsOf(array).map((element) => {
    const isDimension = element.kind === 'nested' && element.text[0] === '[' && !isJson(typeName);
    if (isDimension) return arrayInput(element, typeName);
    const text = scalarInput(element, typeName);
    return text === null ? 'NULL' : `"${text.replace(/["\\]/g, '\\$&')}"`;
  });
  return `{${elements.join(',')}}`;
}

function isJson(typeName: string): boolean {
  return typeName === 'json' || typeName === 'jsonb';
}

/** One row in the text format of COPY. */
export function copyLine(values: readonly (string | null)[]): string {
  const cells = values.map(
    (value) => value?.replace(/[\\\t\n\r]/g, (c) => COPY_ESCAPES[c]) ?? '\\N',
  );
  return `${cells.join('\t')}\n`;
}
