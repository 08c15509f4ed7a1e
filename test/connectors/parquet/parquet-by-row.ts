/** The reference for the Parquet kernel: the library encodes every value, as it did in earlier releases. */
import { columnType } from '../../../src/connectors/parquet/column-types.ts';
import { hyparquet } from '../../../src/connectors/parquet/hyparquet.ts';
import {
  cellOf,
  type OutputColumn,
  storedType,
} from '../../../src/connectors/parquet/output-schema.ts';
import { footerMetadata } from '../../../src/connectors/parquet/write-parquet.ts';
import { mapLeaves } from '../../../src/connectors/types/forms.ts';
import type { Row } from '../../../src/connectors/types/row.ts';
import type { DataType } from '../../../src/job/index.ts';

const GROUP_VALUES = 512 * 1024;
const GROUP_CHARS = 16 * 1024 * 1024;

export async function parquetByRow(
  columns: readonly OutputColumn[],
  rows: readonly Row[],
): Promise<Buffer> {
  const { ByteWriter, ParquetWriter } = hyparquet();
  const types = columns.map(({ type }) => storedType(type));
  const schemaOf = (change: (leaf: DataType) => DataType) => [
    { name: 'schema', num_children: columns.length },
    ...types.flatMap(({ type }, i) =>
      columnType(mapLeaves(type, change)).elements(columns[i].name),
    ),
  ];
  const writer = new ByteWriter();
  const schema = schemaOf((leaf) => (leaf.kind === 'json' ? { kind: 'string' } : leaf));
  const file = new ParquetWriter({ writer, schema, createdBy: 'RainStorm' });
  for (const group of groupsOf(columns, rows)) {
    const columnData = columns.map(({ name, type }, i) => {
      const data = group.map((row) => cellOf(types[i], row.get(name)));
      const statistics =
        !/^(?:null|json|interval|list|map|struct)/.test(type) && !data.includes(Number.NaN);
      const isPlain = /double|float/.test(type) && hasNegativeZero(data);
      return { name, data, statistics, ...(isPlain && { encoding: 'PLAIN' as const }) };
    });
    await file.write({ columnData, rowGroupSize: group.length });
  }
  file.schema = schemaOf((leaf) => leaf);
  file.kvMetadata = footerMetadata(columns);
  await file.finish();
  return Buffer.from(writer.getBytes());
}

function* groupsOf(columns: readonly OutputColumn[], rows: readonly Row[]): Generator<Row[]> {
  let [group, chars]: [Row[], number] = [[], 0];
  for (const row of rows) {
    group.push(row);
    for (const { name } of columns) chars += row.get(name)?.text.length ?? 0;
    if (group.length * columns.length < GROUP_VALUES && chars < GROUP_CHARS) continue;
    yield group;
    [group, chars] = [[], 0];
  }
  if (group.length > 0) yield group;
}

function hasNegativeZero(value: unknown): boolean {
  if (typeof value !== 'object') return Object.is(value, -0);
  return value !== null && Object.values(value).some(hasNegativeZero);
}
