/** The bytes of compressed and delimited output. */
import { buffer, text } from 'node:stream/consumers';
import { gunzipSync, zstdDecompressSync } from 'node:zlib';
import test from 'ava';
import { compress } from '../../src/connectors/results/compress.ts';
import { readCsvHeader, widenRows } from '../../src/connectors/results/earlier-csv.ts';
import { CsvRows } from '../../src/kernels/index.ts';

for (const [compression, decompress] of [
  ['gzip', gunzipSync],
  ['zstd', zstdDecompressSync],
] as const) {
  test(`${compression} gives the same bytes however its input is chunked`, async (t) => {
    const data = Buffer.from(Array.from({ length: 200_000 }, (_, i) => i).join('\n'));
    const whole = await buffer(compress([data], compression));
    const chunks = [data.subarray(0, 7), data.subarray(7, 70_001), data.subarray(70_001)];
    t.true(whole.equals(await buffer(compress(chunks, compression))));
    t.true(decompress(whole).equals(data));
    t.is(decompress(await buffer(compress([], compression))).length, 0);
  });
}

test('a failed read fails the compression, instead of ending the file early', async (t) => {
  async function* broken(): AsyncGenerator<Uint8Array> {
    yield Buffer.from('a\n');
    throw new Error('lost');
  }
  await t.throwsAsync(buffer(compress(broken(), 'gzip')), { message: 'lost' });
});

test('a cell is quoted if it contains the delimiter', (t) => {
  const options = { columns: [], isSelection: false, inputHeaders: [], escapesFormulas: false };
  const lines = Buffer.from('{"a":"x\\ty,","b":1.5}\n{}\n');
  const rows = (delimiter: string): string =>
    Buffer.from(new CsvRows({ ...options, delimiter }).rows(lines)).toString();
  t.is(rows('\t'), '"x\ty,"\t1.5\n\t\n');
  t.is(rows('.'), 'x\ty,."1.5"\n.\n');
});

test('a single column of TSV cannot be taken for several columns of CSV', (t) => {
  const options = { columns: [], isSelection: false, inputHeaders: [], escapesFormulas: false };
  const lines = ['Lee, Ann', 'a;b', '5", 6', 'plain'].map((a) => `${JSON.stringify({ a })}\n`);
  const rows = new CsvRows({ ...options, delimiter: '\t' }).rows(Buffer.from(lines.join('')));
  t.is(Buffer.from(rows).toString(), '"Lee, Ann"\n"a;b"\n"5"", 6"\nplain\n');
});

test('the rows of an earlier run are read and widened with their delimiter', async (t) => {
  const file = [Buffer.from('a,b;c\n1;"x\ny"\n')];
  const style = { delimiter: ';' };
  t.deepEqual((await readCsvHeader(file, style)).columns, ['a,b', 'c']);
  t.is(await text(widenRows(file, Buffer.from('a,b;c;d\n'), 1, style)), 'a,b;c;d\n1;"x\ny";\n');
});
