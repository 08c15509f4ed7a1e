/**
 * Reads what only the `ARROW:schema` metadata of a file says: time zones, and which integers are durations. It is a
 * FlatBuffer (https://flatbuffers.dev/internals/) of the tables in Arrow's `Message.fbs` and `Schema.fbs`.
 */

const CONTINUATION = -1;
const [MESSAGE_HEADER, SCHEMA_FIELDS] = [2, 1];
const [FIELD_TYPE_TAG, FIELD_TYPE, FIELD_CHILDREN] = [2, 3, 5];
const [TIMESTAMP, DURATION] = [10, 18];
const [DURATION_UNIT, TIMESTAMP_ZONE] = [0, 1];
const UNITS = ['s', 'ms', 'us', 'ns'] as const;

export interface ArrowLeaf {
  readonly zone?: string | undefined;
  readonly durationUnit?: (typeof UNITS)[number] | undefined;
}

/**
 * One for each column of the Parquet file, in its order. A dictionary has the type of its values.
 * @throws RangeError if the metadata is damaged
 */
export function arrowLeaves(base64: string): ArrowLeaf[] {
  const stored = Buffer.from(base64, 'base64');
  const bytes = stored.subarray(stored.readInt32LE(0) === CONTINUATION ? 8 : 4);
  const follow = (at: number): number => at + bytes.readUInt32LE(at);
  /** The position of a table's member; 0 if it has its default. */
  const member = (table: number, index: number): number => {
    const vtable = table - bytes.readInt32LE(table);
    const slot = 4 + 2 * index;
    const offset = slot < bytes.readUInt16LE(vtable) ? bytes.readUInt16LE(vtable + slot) : 0;
    return offset && table + offset;
  };
  const leafOf = (field: number): ArrowLeaf => {
    const tag = bytes[member(field, FIELD_TYPE_TAG)];
    if (tag !== TIMESTAMP && tag !== DURATION) return {};
    const type = follow(member(field, FIELD_TYPE));
    const at = member(type, tag === DURATION ? DURATION_UNIT : TIMESTAMP_ZONE);
    if (tag === DURATION) return { durationUnit: at === 0 ? 'ms' : UNITS[bytes.readInt16LE(at)] };
    if (at === 0) return {};
    const start = follow(at) + 4;
    return { zone: bytes.toString('utf8', start, start + bytes.readUInt32LE(start - 4)) };
  };
  let visits = bytes.length; // damaged offsets may lead to the same table many times
  const leavesIn = (list: number): ArrowLeaf[] => {
    const vector = list && follow(list);
    const leaves: ArrowLeaf[] = [];
    for (let i = 0; vector > 0 && i < bytes.readUInt32LE(vector); i++) {
      if (visits-- < 0) throw new RangeError('the Arrow schema has more fields than bytes');
      const field = follow(vector + 4 + 4 * i);
      const inner = leavesIn(member(field, FIELD_CHILDREN));
      leaves.push(...(inner.length > 0 ? inner : [leafOf(field)]));
    }
    return leaves;
  };
  return leavesIn(member(follow(member(follow(0), MESSAGE_HEADER)), SCHEMA_FIELDS));
}
