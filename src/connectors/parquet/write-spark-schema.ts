/**
 * Spark refuses a file that has a UUID, a time of day, nanoseconds or an interval, unless the footer has a schema in Spark's
 * own form. With that, it reads such a column as it is stored: as bytes or as a count. Other readers ignore it.
 */
import type { DataType } from '../../job/index.ts';
import { mapLeaves } from '../types/forms.ts';

const UNKNOWN_TO_SPARK = {
  uuid: 'binary',
  interval: 'binary',
  time: 'long',
  time_ns: 'long',
  timestamp_ns: 'long',
  timestamptz_ns: 'long',
} as const;

/** The others get the types that Spark itself would choose. */
const TYPES = {
  ...UNKNOWN_TO_SPARK,
  null: 'integer',
  boolean: 'boolean',
  int8: 'byte',
  int16: 'short',
  int32: 'integer',
  int64: 'long',
  uint64: 'decimal(20,0)',
  integer: 'decimal(38,0)',
  float: 'float',
  double: 'double',
  string: 'string',
  json: 'string',
  binary: 'binary',
  date: 'date',
  timestamp: 'timestamp_ntz',
  timestamptz: 'timestamp',
  duration: 'long',
} as const;

/** The footer's key-value metadata; none if Spark can read Parquet's own schema. */
export function sparkMetadata(
  fields: ReadonlyMap<string, DataType>,
): { key: string; value: string }[] {
  const all: DataType = { kind: 'struct', fields };
  const known = mapLeaves(all, (leaf) => (leaf.kind in UNKNOWN_TO_SPARK ? { kind: 'null' } : leaf));
  if (known === all) return [];
  return [{ key: 'org.apache.spark.sql.parquet.row.metadata', value: JSON.stringify(typeOf(all)) }];
}

/** As `DataType.json()` writes it. */
function typeOf(type: DataType): unknown {
  if (type.kind === 'decimal') return `decimal(${type.precision},${type.scale ?? 0})`;
  if (type.kind === 'list')
    return { type: 'array', elementType: typeOf(type.item), containsNull: true };
  if (type.kind === 'map') {
    const [keyType, valueType] = [typeOf(type.key), typeOf(type.value)];
    return { type: 'map', keyType, valueType, valueContainsNull: true };
  }
  if (type.kind !== 'struct') return TYPES[type.kind];
  const fields = [];
  for (const [name, field] of type.fields)
    fields.push({ name, type: typeOf(field), nullable: true, metadata: {} });
  return { type: 'struct', fields };
}
