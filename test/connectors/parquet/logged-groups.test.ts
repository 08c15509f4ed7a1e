/** A query's results as row groups of DuckDB, against the same results as JSON. */
import { execFile } from 'node:child_process';
import { join } from 'node:path';
import { buffer } from 'node:stream/consumers';
import { promisify } from 'node:util';
import type { ExecutionContext } from 'ava';
import { asJsonLog, resultBlocks } from '../../../src/connectors/index.ts';
import { hyparquet } from '../../../src/connectors/parquet/hyparquet.ts';
import { ParquetEncoder } from '../../../src/connectors/parquet/parquet-encoder.ts';
import { silentLog } from '../../../src/core/index.ts';
import type { SinkSpec } from '../../../src/job/index.ts';
import { countResults, KernelPool, loggedFile, putLine } from '../../../src/kernels/index.ts';
import { Place } from '../../e2e/helpers/place.ts';
import { testUnless } from '../../helpers/skip.ts';
import { PYTHONPATH } from '../../sdk/python-modules.ts';
import { runTool, toolsMissing } from './tools.ts';

const SINK: SinkSpec = {
  file: 'out.parquet',
  format: 'parquet',
  columns: [],
  keep: 'all',
  keyBy: [],
  again: 'fail',
  infersNested: true,
};
const ROWS = 700;

const script = (name: string): string => join(import.meta.dirname, name);

/** A draft has the same bytes, because the engine recognizes its file by deriving it again. */
async function fileOf(t: ExecutionContext, log: Buffer, settings: Partial<SinkSpec> = {}) {
  const encoder = new ParquetEncoder({ ...SINK, ...settings, widensToText: true });
  const bytes = await buffer(encoder.file(() => resultBlocks([log], 'controlled')));
  const halves = [log.subarray(0, log.length >> 1), log.subarray(log.length >> 1)];
  let draft: Uint8Array[] = [];
  for await (const chunk of encoder.draft(() => resultBlocks(halves, 'controlled'))) {
    draft = chunk === 'restart' ? [] : [...draft, chunk];
  }
  t.true(bytes.equals(Buffer.concat(draft)));
  return { bytes, warnings: encoder.warnings() };
}

/** DuckDB and the engine differ in the case of an escape, which is the same JSON. */
async function putsOf(log: Buffer): Promise<string[]> {
  const blocks = await Array.fromAsync(resultBlocks([log], 'controlled'));
  return blocks
    .flatMap((block) => block.records())
    .map((put) => String(put).replaceAll('\\u001F', '\\u001f'));
}

/** A result that gives all these columns another type. */
function widening(names: readonly string[], type: string, value: unknown): Uint8Array {
  const each = (item: unknown) => JSON.stringify(Object.fromEntries(names.map((n) => [n, item])));
  return putLine(Buffer.from(each(value)), 'controlled', each(type));
}

testUnless(toolsMissing, 'row groups give the types and values that JSON gives', async (t) => {
  const place = new Place(t);
  const env = { ...process.env, PYTHONPATH };
  await promisify(execFile)('python3', ['-B', script('logged_groups.py'), place.dir], { env });
  const paths: string[] = [];
  const compare = async (name: string, later: Uint8Array[], settings?: Partial<SinkSpec>) => {
    const warnings = [];
    for (const form of ['json', 'parquet']) {
      const log = Buffer.concat([place.bytes(`${name}.${form}`), ...later]);
      const file = await fileOf(t, log, settings);
      paths.push(place.write(`${name}-${paths.length}.parquet`, file.bytes));
      warnings.push(file.warnings);
    }
    t.deepEqual(warnings[1], warnings[0], name);
  };
  for (const name of ['huge', 'rare']) {
    t.deepEqual(place.bytes(`${name}.parquet`), place.bytes(`${name}.json`));
  }
  for (const name of ['flat', 'nested', 'late', 'empty', 'sorted', 'skewed']) {
    const log = place.bytes(`${name}.parquet`);
    t.is(countResults(log, 'controlled'), ROWS);
    const decoded = await putsOf(await buffer(asJsonLog([log])));
    t.deepEqual(decoded, await putsOf(place.bytes(`${name}.json`)), name);
    const [put] = await putsOf(log);
    const firstPage = loggedFile({ put: Buffer.from(put) }).bytes.subarray(0, 32);
    t.true((await fileOf(t, log)).bytes.includes(Buffer.from(firstPage)), `${name} is spliced`);
    await compare(name, []);
  }
  const long = new Uint8Array((await fileOf(t, place.bytes('long.parquet'))).bytes);
  const [chunk] = hyparquet().parquetMetadata(long).row_groups[0].columns;
  t.like(chunk.meta_data?.statistics, { max_value: 'b', is_max_value_exact: false });
  const kernels = new KernelPool({ threads: 1, log: silentLog, offloadBytes: 0 });
  t.teardown(() => kernels.close());
  await kernels.warm();
  const flat = place.bytes('flat.parquet');
  const inPool = new ParquetEncoder(SINK, kernels).file(() => resultBlocks([flat], 'controlled'));
  t.true((await buffer(inPool)).equals((await fileOf(t, flat)).bytes));
  t.true(kernels.stats.offloaded > 0);
  const names = Object.keys(JSON.parse((await putsOf(place.bytes('flat.json')))[0]));
  await compare('flat', [widening(names, 'string', 'text')]);
  const doubles = widening(['INTEGER', 'BIGINT', '1', 'new'], 'double', 0.5);
  await compare('flat', [doubles, place.bytes('late.parquet')]);
  await compare('nested', [], {
    columns: ['DATE', 'DATE.b', 'none'],
    types: { 'DATE.b': 'string' },
  });
  t.deepEqual(await runTool(script('same_files.py'), ...paths), []);
});
