/**
 * Combines the Parquet columns that several jobs have written to one folder. Each column and member gets the widest type
 * that it has in any of them, and never a new one.
 *
 *   struct<price:double> and struct<price:int64,code:string> -> struct<price:double,code:string>
 */
import { type DataType, formatType } from '../../job/index.ts';
import { type OutputColumn, storedType } from '../parquet/output-schema.ts';
import { holdsAll, isNested, leavesOf } from '../parquet/wider-types.ts';
import { isWider, widthOfType } from './schema-part.ts';

/** Of types with the same width, the first wins. */
export function commonColumns(all: readonly OutputColumn[]): OutputColumn[] {
  const columns = new Map<string, OutputColumn>();
  for (const column of all) {
    const known = columns.get(column.name);
    columns.set(column.name, known === undefined ? column : commonColumn(known, column));
  }
  return [...columns.values()];
}

function commonColumn(one: OutputColumn, other: OutputColumn): OutputColumn {
  const [wide, narrow] = isWider(other, one) ? [other, one] : [one, other];
  const { name, isInferred } = wide;
  const type = isNested(typeOf(wide)) ? withMembers(typeOf(wide), typeOf(narrow)) : typeOf(wide);
  const canWiden = wide.canWiden && (narrow.canWiden || narrow.type !== 'int64');
  const largeIntegers = union(one.largeIntegers, other.largeIntegers);
  const jsonAsText = union(one.jsonAsText, other.jsonAsText).filter((wanted) =>
    leavesOf(type).some(([path]) => path === wanted),
  );
  return {
    name,
    type: isNested(type) ? formatType(type) : wide.type,
    isInferred,
    ...(canWiden && { canWiden }),
    ...(largeIntegers.length > 0 && { largeIntegers }),
    ...(jsonAsText.length > 0 && { jsonAsText }),
  };
}

function withMembers(one: DataType, other: DataType): DataType {
  if (one.kind === 'list' && other.kind === 'list')
    return { ...one, item: withMembers(one.item, other.item) };
  if (one.kind === 'map' && other.kind === 'map')
    return { ...one, value: withMembers(one.value, other.value) };
  if (one.kind !== 'struct' || other.kind !== 'struct')
    return widthOfType(other) > widthOfType(one) ? other : one;
  const fields = new Map(one.fields);
  for (const [name, type] of other.fields)
    fields.set(name, withMembers(fields.get(name) ?? type, type));
  return { kind: 'struct', fields };
}

/** Whether a reader that casts the column or one of its members to the wider type may fail, or change a value. */
export function areInConflict(one: OutputColumn, other: OutputColumn): boolean {
  const common = typeOf(commonColumn(one, other));
  return [one, other].some((column) => !holds(common, typeOf(column), column, ''));
}

function holds(wide: DataType, narrow: DataType, column: OutputColumn, path: string): boolean {
  if (narrow.kind === 'null' || wide.kind === 'json') return true;
  if (wide.kind === 'list' && narrow.kind === 'list')
    return holds(wide.item, narrow.item, column, `${path}[]`);
  if (wide.kind === 'map' && narrow.kind === 'map')
    return holds(wide.value, narrow.value, column, `${path}[]`);
  if (wide.kind === 'struct' && narrow.kind === 'struct') {
    return [...narrow.fields].every(([name, type]) =>
      holds(wide.fields.get(name) ?? type, type, column, `${path}.${name}`),
    );
  }
  // DuckDB's `union_by_name` would cast the text to these types.
  if (wide.kind === 'string') return !isNested(narrow) && narrow.kind !== 'uuid';
  if (wide.kind === 'double' && narrow.kind === 'int64')
    return path === '' ? column.canWiden === true : !column.largeIntegers?.includes(path);
  // An encoding only concerns the bytes as JSON.
  if (wide.kind === 'binary') return narrow.kind === 'binary';
  return formatType(wide) === formatType(narrow) || holdsAll(wide, narrow);
}

function typeOf({ type }: OutputColumn): DataType {
  return storedType(type).type;
}

function union(one: readonly string[] = [], other: readonly string[] = []): string[] {
  return [...new Set([...one, ...other])].sort();
}
