/** Parquet output with another codec than Snappy, as PyArrow and DuckDB read it. */
import { readdirSync } from 'node:fs';
import { hyparquet } from '../../../src/connectors/parquet/hyparquet.ts';
import { Place } from '../../e2e/helpers/place.ts';
import { testUnless } from '../../helpers/skip.ts';
import { readTables, toolsMissing } from './tools.ts';

/** The long text fills several pages. */
const VIEW = `CREATE VIEW v AS
  SELECT n, repeat(n::VARCHAR, 8000) AS long, nullif(n % 3, 0) AS few, NULL::INT AS absent
  FROM 'in.csv' ORDER BY n`;

function codecsOf(file: Buffer): string[] {
  const { row_groups } = hyparquet().parquetMetadata(new Uint8Array(file).buffer);
  const chunks = row_groups.flatMap(({ columns }) => columns);
  return [...new Set(chunks.flatMap(({ meta_data }) => meta_data?.codec ?? []))];
}

testUnless(toolsMissing, 'each codec gives the same rows, in a file or a folder', async (t) => {
  const place = new Place(t);
  place.write('in.csv', `n\n${Array.from({ length: 100 }, (_, n) => n).join('\n')}\n`);
  const script = `${VIEW};
    COPY v TO 'a.parquet';
    COPY v TO 'b.parquet' (COMPRESSION zstd);
    COPY v TO 'c.parquet' (COMPRESSION uncompressed);
    COPY v TO 'parts/' (FORMAT parquet, CODEC 'GZIP')`;
  await place.done(t, ['sql', script]);
  const part = readdirSync(place.path('parts')).find((name) => name.endsWith('.parquet'));
  const names = ['a.parquet', 'b.parquet', 'c.parquet', `parts/${part}`];
  const codecs = names.flatMap((name) => codecsOf(place.bytes(name)));
  t.deepEqual(codecs, ['SNAPPY', 'ZSTD', 'UNCOMPRESSED', 'GZIP']);
  const [snappy, ...others] = await readTables(...names.map((name) => place.path(name)));
  t.is(snappy.rows.length, 100);
  for (const table of others) t.deepEqual(table, snappy);
});
