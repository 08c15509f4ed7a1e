/** Writes results as a Parquet file, one row group at a time. The same rows always give the same bytes. */
import { assert } from '../../core/index.ts';
import { columnType, type SchemaElement } from './column-types.ts';
import { hyparquet } from './hyparquet.ts';
import type { OutputColumn } from './output-schema.ts';
import type { Fields } from './record-fields.ts';

/** A row group is encoded without yielding to the event loop; these keep that to a fraction of a second. */
const GROUP_VALUES = 512 * 1024;
const GROUP_CHARS = 16 * 1024 * 1024;

/** @param rows in batches; each value must fit its column */
export async function* writeParquet(
  columns: readonly OutputColumn[],
  rows: AsyncIterable<readonly Fields[]>,
): AsyncGenerator<Uint8Array> {
  const { ByteWriter, ParquetWriter } = hyparquet();
  const types = columns.map(({ type }) => columnType(type));
  const schemaOf = (elements: readonly Omit<SchemaElement, 'name'>[]): SchemaElement[] => [
    { name: 'schema', num_children: columns.length },
    ...elements.map((element, i) => ({
      ...element,
      name: columns[i].name,
      repetition_type: 'OPTIONAL' as const,
    })),
  ];
  // The library would serialize JSON values again, so it gets them as strings until the footer.
  const asText = types.map((type) => (type.name === 'json' ? columnType('string') : type).element);
  const writer = new ByteWriter();
  const file = new ParquetWriter({ writer, schema: schemaOf(asText), createdBy: 'RainStorm' });
  const written = (): Uint8Array => {
    const bytes = writer.getBytes().slice();
    writer.index = 0;
    return bytes;
  };
  let values = columns.map((): unknown[] => []);
  let [count, chars] = [0, 0];
  const writeGroup = async (): Promise<void> => {
    const columnData = columns.map(({ name, type }, i) => {
      return { name, data: values[i], statistics: type !== 'json' && type !== 'null' };
    });
    await file.write({ columnData, rowGroupSize: count });
    values = columns.map(() => []);
    [count, chars] = [0, 0];
  };
  for await (const batch of rows) {
    for (const fields of batch) {
      for (let i = 0; i < columns.length; i++) {
        const json = fields.get(columns[i].name) ?? 'null';
        const value = json === 'null' ? null : types[i].convert(json);
        assert(value !== undefined, 'the schema holds every value');
        values[i].push(value);
        chars += json.length;
      }
      count += 1;
      if (count * columns.length < GROUP_VALUES && chars < GROUP_CHARS) continue;
      await writeGroup();
      yield written();
    }
  }
  if (count > 0) await writeGroup();
  file.schema = schemaOf(types.map(({ element }) => element));
  await file.finish();
  yield written();
}
