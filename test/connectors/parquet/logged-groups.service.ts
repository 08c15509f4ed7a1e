/** A query's results as row groups of DuckDB, against the same results as JSON. */
import { execFile } from 'node:child_process';
import { join } from 'node:path';
import { buffer } from 'node:stream/consumers';
import { promisify } from 'node:util';
import test, { type ExecutionContext } from 'ava';
import { resultBlocks } from '../../../src/connectors/index.ts';
import { hyparquet } from '../../../src/connectors/parquet/hyparquet.ts';
import { decodedBlock } from '../../../src/connectors/parquet/logged-results.ts';
import { ParquetEncoder } from '../../../src/connectors/parquet/parquet-encoder.ts';
import type { PartStore } from '../../../src/connectors/parts/part-store.ts';
import { PartWriter } from '../../../src/connectors/parts/part-writer.ts';
import type { ResultBlock } from '../../../src/connectors/result-block.ts';
import { ResultReader } from '../../../src/connectors/result-reader.ts';
import type { SinkSpec } from '../../../src/job/index.ts';
import { countResults, LoggedFile, putLine } from '../../../src/kernels/index.ts';
import { Place } from '../../e2e/helpers/place.ts';
import { testUnless } from '../../helpers/skip.ts';
import { MALLOC_TUNING } from '../../sdk/malloc-tuning.ts';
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

/** The bytes must not depend on how the log is read, because the engine recognizes its file by deriving it again. */
async function fileOf(t: ExecutionContext, log: Buffer, settings: Partial<SinkSpec> = {}) {
  const encoder = new ParquetEncoder({ ...SINK, ...settings, widensToText: true });
  const bytes = await buffer(encoder.file(() => resultBlocks([log], 'controlled')));
  const halves = [log.subarray(0, log.length >> 1), log.subarray(log.length >> 1)];
  t.true(bytes.equals(await buffer(encoder.file(() => resultBlocks(halves, 'controlled')))));
  return { bytes, warnings: encoder.warnings() };
}

function blockOf(log: Buffer): ResultBlock {
  const reader = new ResultReader('controlled', { offset: 0 });
  reader.add(log);
  return reader.before(log.length);
}

/** DuckDB and the engine differ in the case of an escape, which is the same JSON. */
function putsOf(block: ResultBlock): string[] {
  return block.records().map((put) => String(put).replaceAll('\\u001F', '\\u001f'));
}

/** Appends each log to a folder in memory, as one batch. */
async function archiveOf(logs: readonly Buffer[], settings: Partial<SinkSpec> = {}) {
  const parts = new Map<string, Buffer>();
  const store: PartStore = {
    noun: 'file',
    async *list() {},
    pathProblem: () => null,
    create: async (path, content) => void parts.set(path, content),
    sync: async () => {},
    close: async () => {},
  };
  const context = {
    id: 'job',
    spec: { ...SINK, ...settings },
    options: {},
    checked: {},
    isOfQuery: true,
  };
  const schemas: unknown[] = [];
  const remember = async (columns: unknown) => void schemas.push(columns);
  const writer = new PartWriter(context as never, { epoch: 1, remembered: null, remember }, store);
  let isRefused = false;
  for (const [from, log] of logs.entries()) {
    const rejections = await writer.append({
      from,
      to: from + 1,
      records: [],
      block: blockOf(log),
    });
    isRefused ||= rejections.length > 0;
  }
  return { parts, schemas, isRefused };
}

/** A result that gives all these columns another type. */
function widening(names: readonly string[], type: string, value: unknown): Uint8Array {
  const each = (item: unknown) => JSON.stringify(Object.fromEntries(names.map((n) => [n, item])));
  return putLine(Buffer.from(each(value)), 'controlled', each(type));
}

/** Returns the paths of files that must be equal in pairs. */
async function checkFiles(t: ExecutionContext, place: Place): Promise<string[]> {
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
    const decoded = putsOf(await decodedBlock(blockOf(log)));
    t.deepEqual(decoded, putsOf(blockOf(place.bytes(`${name}.json`))), name);
    const [put] = putsOf(blockOf(log));
    const firstPage = new LoggedFile(Buffer.from(put)).read(0, 32);
    t.true((await fileOf(t, log)).bytes.includes(Buffer.from(firstPage)), `${name} is spliced`);
    await compare(name, []);
  }
  const long = new Uint8Array((await fileOf(t, place.bytes('long.parquet'))).bytes);
  const [chunk] = hyparquet().parquetMetadata(long).row_groups[0].columns;
  t.like(chunk.meta_data?.statistics, { max_value: 'b', is_max_value_exact: false });
  const names = Object.keys(JSON.parse(putsOf(blockOf(place.bytes('flat.json')))[0]));
  await compare('flat', [widening(names, 'string', 'text')]);
  const doubles = widening(['INTEGER', 'BIGINT', '1', 'new'], 'double', 0.5);
  await compare('flat', [doubles, place.bytes('late.parquet')]);
  await compare('nested', [], {
    columns: ['DATE', 'DATE.b', 'none'],
    types: { 'DATE.b': 'string' },
  });
  return paths;
}

/** Returns the paths of parts that must be equal in pairs. */
async function checkFolders(t: ExecutionContext, place: Place): Promise<string[]> {
  const paths: string[] = [];
  const compare = async (json: Buffer[], groups: Buffer[], settings?: Partial<SinkSpec>) => {
    const expected = await archiveOf(json, settings);
    const found = await archiveOf(groups, settings);
    t.false(expected.isRefused || found.isRefused, JSON.stringify(settings));
    t.deepEqual(found.schemas, expected.schemas);
    t.deepEqual([...found.parts.keys()].sort(), [...expected.parts.keys()].sort());
    for (const [path, bytes] of expected.parts) {
      for (const part of [bytes, found.parts.get(path) ?? ''])
        paths.push(place.write(`part-${paths.length}.parquet`, part));
    }
  };
  for (const names of [['nested'], ['empty', 'late', 'flat'], ['sorted', 'skewed']]) {
    const logsIn = (form: string) => names.map((name) => place.bytes(`${name}.${form}`));
    await compare(logsIn('json'), logsIn('parquet'));
  }
  const [json, groups] = [place.bytes('keys.json'), place.bytes('keys.parquet')];
  await compare([json], [groups], { columns: ['DATE', 'n'], types: { n: 'double' } });
  for (const column of ['BOOLEAN', 'BIGINT', 'DECIMAL(38,4)', 'DATE', 'TIMESTAMPTZ']) {
    const settings = { partitionBy: [column] };
    const divided = place.bytes(`by-${column}.parquet`);
    t.true(blockOf(divided).typeRuns.every(({ encoding }) => encoding === 'parquet'));
    await compare([Buffer.concat([json, json])], [Buffer.concat([divided, json])], settings);
    const mixed = await archiveOf([groups], settings);
    t.true(mixed.isRefused && mixed.parts.size === 0, 'a put of several partitions is refused');
  }
  return paths;
}

testUnless(toolsMissing, 'row groups give the files and folders that JSON gives', async (t) => {
  const place = new Place(t);
  const env = { ...process.env, ...MALLOC_TUNING, PYTHONPATH };
  await promisify(execFile)('python3', ['-B', script('logged_groups.py'), place.dir], { env });
  const paths = [...(await checkFiles(t, place)), ...(await checkFolders(t, place))];
  t.deepEqual(await runTool(script('same_files.py'), ...paths), []);
});

test('a batch counts the rows of its row groups, and their size as JSON', (t) => {
  const put = putLine(Buffer.from('1000,50000 UEFSMQ=='), 'controlled', 'parquet{"n":"int64"}');
  const log = Buffer.concat([put, put, put]);
  for (const pieceBytes of [1, 7, log.length]) {
    const reader = new ResultReader('controlled', { offset: 0 });
    for (let at = 0; at < log.length; at += pieceBytes)
      reader.add(log.subarray(at, at + pieceBytes));
    const countWithin = (bytes: number, records: number) =>
      reader.countBefore(reader.cut({ bytes, records }) ?? 0);
    t.deepEqual(
      [
        countWithin(1, 1),
        countWithin(120_000, 1e6),
        countWithin(1e6, 2999),
        countWithin(1e6, 3000),
      ],
      [1000, 2000, 2000, 3000],
    );
    const position = reader.drop(reader.cut({ bytes: 1, records: 1 }) ?? 0);
    const successor = new ResultReader('controlled', position);
    successor.add(log.subarray(position.offset));
    t.deepEqual([reader.countBefore(log.length), successor.countBefore(log.length)], [2000, 2000]);
  }
});
