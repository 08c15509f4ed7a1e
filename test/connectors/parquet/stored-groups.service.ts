/** A query decodes large row groups itself, and the engine decodes small ones. Both must give the same rows. */
import { join } from 'node:path';
import type { ExecutionContext } from 'ava';
import { ParquetRows } from '../../../src/connectors/parquet/read-parquet.ts';
import { Place } from '../../e2e/helpers/place.ts';
import { testUnless } from '../../helpers/skip.ts';
import { runTool, toolsMissing } from './tools.ts';

const FILE = 'year=2026/shop=a b/part.parquet';
const AS_TEXT = ['flag', 'large', 'single', 'double', 'day', 'local', 'exact', 'zoned', 'price'];
const QUERY = "SELECT *, (CASE WHEN id = 9000 THEN shop ELSE '1' END)::INT AS one FROM 'sales'";

async function placeWith(t: ExecutionContext, rows: number) {
  const place = new Place(t);
  await runTool(join(import.meta.dirname, 'row_groups.py'), place.path('sales'), String(rows));
  return place;
}

function rowsOf(bytes: Uint8Array, choice = {}): Promise<ParquetRows> {
  const read = async (into: Uint8Array, offset: number) =>
    Buffer.from(bytes).copy(into, 0, offset, offset + into.length);
  return ParquetRows.open({ name: 'part.parquet', size: bytes.length, read }, choice);
}

testUnless(
  toolsMissing,
  'large and small row groups give the same results and dead letters',
  async (t) => {
    const outcomes = [20_000, 4000].map(async (rows) => {
      const place = await placeWith(t, rows);
      const stored = await (await rowsOf(place.bytes(`sales/${FILE}`))).stored(20_000);
      t.is(stored !== null, rows === 20_000);
      const types = AS_TEXT.map((name) => `${name}=VARCHAR`).join();
      await place.run(['sql', QUERY, '--name', 'typed', '--to', 'typed.jsonl']);
      const [{ input }] = JSON.parse((await place.run(['dlq', 'ls', 'typed', '--json'])).stdout);
      const { stdout } = await place.run(['sql', "FROM 'sales'", '--types', types]);
      const typed = place.bytes('typed.jsonl').toString().split('\n');
      return { typed, text: stdout.split('\n'), input };
    });
    const [large, small] = await Promise.all(outcomes);
    t.deepEqual([large.typed.length, large.text.length], [16_999, 17_000]);
    for (const form of ['typed', 'text'] as const) {
      t.deepEqual(large[form].slice(0, 50), small[form].slice(0, 50));
      t.true(large[form].join() === small[form].join());
    }
    t.false(large.text.some((line) => line.startsWith('{"id":12000,')));
    t.is(large.input, small.input);
    t.true(small.typed.some((line) => line.includes('"double":"NaN"')));
    t.regex(large.input, /^line 9001 of .*id\\":9000,/);
  },
);

testUnless(toolsMissing, 'the engine decodes the valid pages that DuckDB refuses', async (t) => {
  const place = new Place(t);
  await runTool(join(import.meta.dirname, 'rare_pages.py'), place.path('.'));
  const sums = ['split', 'named'].map(
    (name) => `(SELECT sum(n::INT) FROM '${name}.parquet') ${name}`,
  );
  await place.done(t, ['sql', `SELECT ${sums.join()}`, '--to', 'out.jsonl']);
  t.deepEqual(place.lines('out.jsonl'), ['{"split":199990000,"named":199990000}']);
});

testUnless(toolsMissing, 'a row group with a wrong checksum is not passed on', async (t) => {
  const place = await placeWith(t, 20_000);
  const bytes = Buffer.from(place.bytes(`sales/${FILE}`));
  bytes[1000] ^= 1;
  await t.throwsAsync((await rowsOf(bytes)).stored(20_000), { message: /wrong checksum/ });
});

testUnless(
  toolsMissing,
  'a query finds a column that a later file spells in another case',
  async (t) => {
    const bytes = (await placeWith(t, 4000)).bytes(`sales/${FILE}`);
    const rows = await rowsOf(bytes, { columns: ['ID'], ignoresCase: true });
    t.is(Buffer.from(await rows.lines({ rows: 2, bytes: 100 })).toString(), '{"ID":0}\n{"ID":1}\n');
  },
);

testUnless(toolsMissing, 'a large row group has its instants in a zone east of UTC', async (t) => {
  const place = await placeWith(t, 20_000);
  const count = (zone: string) =>
    place.run(['sql', "SELECT count(DISTINCT zoned) AS n FROM 'sales'", '--time-zone', zone]);
  const { code, stdout, stderr } = await count('Europe/Berlin');
  t.is(code, 0, stderr);
  t.is(stdout, (await count('UTC')).stdout);
});
