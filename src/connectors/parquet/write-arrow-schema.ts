/**
 * Parquet has no duration type, so a file with one also needs its schema in Arrow's form: an IPC message, which is a
 * FlatBuffer (https://arrow.apache.org/docs/format/Columnar.html#schema-message, and `Schema.fbs` for the numbers).
 */
import type { DataType } from '../../job/index.ts';
import { mapLeaves } from '../types/forms.ts';

/** A table lists its fields by id. A number is stored in 4 bytes, whose start is also its narrower forms. */
interface Table {
  readonly fields: readonly (Value | null)[];
}
type Value = number | string | Table | Table[];

const UNITS = { s: 0, ms: 1, us: 2, ns: 3 } as const;
const METADATA_V5 = 4;
const SCHEMA_MESSAGE = 1;

const table = (...fields: (Value | null)[]): Table => ({ fields });

/** The footer's key-value metadata; none if Parquet's own schema says everything. */
export function arrowMetadata(
  fields: ReadonlyMap<string, DataType>,
): { key: string; value: string }[] | undefined {
  const all: DataType = { kind: 'struct', fields };
  if (mapLeaves(all, (leaf) => (leaf.kind === 'duration' ? { kind: 'null' } : leaf)) === all) {
    return undefined;
  }
  const message = flatBuffer(table(METADATA_V5, SCHEMA_MESSAGE, table(null, childrenOf(all))));
  const prefix = Buffer.alloc(8, 0xff);
  prefix.writeUInt32LE(message.length, 4);
  return [{ key: 'ARROW:schema', value: Buffer.concat([prefix, message]).toString('base64') }];
}

function fieldOf(name: string, type: DataType, isNullable = true): Table {
  const [id, ...parameters] = typeOf(type);
  const extension = type.kind === 'uuid' || type.kind === 'json';
  const metadata = [
    table('ARROW:extension:name', `arrow.${type.kind}`),
    table('ARROW:extension:metadata', ''),
  ];
  const children = childrenOf(type);
  return table(
    name,
    Number(isNullable),
    id,
    table(...parameters),
    null,
    children,
    extension ? metadata : null,
  );
}

function childrenOf(type: DataType): Table[] {
  if (type.kind === 'list') return [fieldOf('element', type.item)];
  if (type.kind === 'struct') return [...type.fields].map(([name, field]) => fieldOf(name, field));
  if (type.kind !== 'map') return [];
  const pair = [fieldOf('key', type.key, false), fieldOf('value', type.value)];
  return [table('key_value', 0, TYPES.struct[0], table(), null, pair)];
}

/** The id in the union `Type`, and the fields of its table. */
const TYPES = {
  null: [1],
  int8: [2, 8, 1],
  int16: [2, 16, 1],
  int32: [2, 32, 1],
  int64: [2, 64, 1],
  uint64: [2, 64, 0],
  integer: [7, 38, 0, 128],
  float: [3, 1],
  double: [3, 2],
  binary: [4],
  string: [5],
  json: [5],
  boolean: [6],
  date: [8, 0],
  time: [9, UNITS.us, 64],
  time_ns: [9, UNITS.ns, 64],
  timestamp: [10, UNITS.us],
  timestamp_ns: [10, UNITS.ns],
  timestamptz: [10, UNITS.us, 'UTC'],
  timestamptz_ns: [10, UNITS.ns, 'UTC'],
  list: [12],
  struct: [13],
  interval: [15, 12],
  uuid: [15, 16],
  map: [17],
} as const;

function typeOf(type: DataType): readonly [number, ...Value[]] {
  if (type.kind === 'duration') return [18, UNITS[type.unit ?? 'us']];
  if (type.kind !== 'decimal') return TYPES[type.kind];
  const precision = type.precision ?? 38;
  return [7, precision, type.scale ?? 0, precision > 38 ? 256 : 128];
}

/** Writes each value after the one that refers to it, since offsets point forward. Everything is aligned to 4 bytes. */
function flatBuffer(root: Table): Buffer {
  const words: number[] = [0];
  const appendBytes = (bytes: Buffer): void => {
    const padded = Buffer.concat([bytes], 4 * Math.ceil(bytes.length / 4));
    for (let at = 0; at < padded.length; at += 4) words.push(padded.readInt32LE(at));
  };
  const append = (slot: number, value: Value): void => {
    if (typeof value === 'number') {
      words[slot] = value;
      return;
    }
    const vtable = words.length;
    if (typeof value !== 'string' && !Array.isArray(value)) {
      const offsets = value.fields.map((field, id) => (field === null ? 0 : 4 + 4 * id));
      const sizes = [4 + 2 * offsets.length, 4 + 4 * offsets.length];
      appendBytes(Buffer.from(Uint16Array.of(...sizes, ...offsets).buffer));
    }
    const start = words.length;
    words[slot] = 4 * (start - slot);
    if (typeof value === 'string') {
      words.push(Buffer.byteLength(value));
      appendBytes(Buffer.from(`${value}\0`));
      return;
    }
    const inner = Array.isArray(value) ? value : value.fields;
    words.push(Array.isArray(value) ? value.length : 4 * (start - vtable));
    for (const _ of inner) words.push(0);
    for (const [i, each] of inner.entries()) if (each !== null) append(start + 1 + i, each);
  };
  append(0, root);
  if (words.length % 2 === 1) words.push(0);
  return Buffer.from(Int32Array.from(words).buffer);
}
