/** A later file of a folder, read with the types of the first. */
import test from 'ava';
import {
  type FolderTypes,
  unconvertedDurations,
} from '../../../src/connectors/parquet/folder-types.ts';
import { checkLateDurations } from '../../../src/connectors/parquet/late-durations.ts';
import { ParquetRows } from '../../../src/connectors/parquet/read-parquet.ts';
import { readWarnings } from '../../../src/job/index.ts';
import { storeWarnings } from '../../../src/worker/tasks/store-warnings.ts';
import { openFiles, simDisk } from '../../hydfs/helpers.ts';
import { storedParquet } from './stored-parquet.ts';

const LIMITS = { rows: 10, bytes: 1000 };
const PER_SECOND = { s: 1, ms: 1e3, us: 1e6, ns: 1e9 };

/** The JSON of a value, which must be the same in a line and in a column. */
async function readAs(source: FolderTypes, type: string, value: unknown): Promise<string> {
  const content = await storedParquet({ v: type }, [{ v: value }]);
  const read = async (into: Uint8Array, at: number) => content.copy(into, 0, at);
  const open = () => ParquetRows.open({ name: 'later', size: content.length, read }, source);
  const json = String(Buffer.from(await (await open()).lines(LIMITS))).slice('{"v":'.length, -2);
  const [{ kind, values }] = await (await open()).columns(LIMITS);
  const cell = Buffer.from(values);
  const inColumn = kind === 'int64' ? String(cell.readBigInt64LE()) : String(cell).trim();
  if (inColumn !== json) throw new Error(`${json} is ${inColumn} in a column`);
  return json;
}

test("durations count the unit of the folder's first file", async (t) => {
  for (const [first, wanted] of Object.entries(PER_SECOND)) {
    for (const [own, stored] of Object.entries(PER_SECOND)) {
      const source = { types: { v: `duration(${first})` } };
      t.is(await readAs(source, `duration(${own})`, 90 * stored), String(90 * wanted));
    }
  }
  const seconds = { types: { v: 'duration(s)' } };
  t.is(await readAs(seconds, 'duration(us)', -50_000), '-0.05');
  t.is(await readAs({ ...seconds, typed: true }, 'duration(us)', 7), '7');
});

test('nested durations are matched by name, and other numbers are kept', async (t) => {
  const first = 'struct<b:map<string,duration(ms)>,a:list<duration(us)>,n:int64>';
  const own = 'struct<n:int64,a:list<duration(ns)>,b:map<string,duration(s)>>';
  t.is(
    await readAs({ types: { v: first } }, own, { n: 5, a: [2000, null], b: { x: 3 } }),
    '{"n":5,"a":[2,null],"b":{"x":3000}}',
  );
});

test('a fraction of a unit fails the job where it would be rounded or misread', async (t) => {
  const [types, differs] = [{ v: 'duration(ms)' }, { code: 'PARQUET_TYPES_DIFFER' }];
  const stepped = { types, boundColumns: ['v'], passesStep: true };
  t.is(await readAs(stepped, 'duration(us)', 2000), '2');
  await t.throwsAsync(readAs(stepped, 'duration(us)', 1500), differs);
  await t.throwsAsync(readAs({ types }, 'duration(ns)', '9007199254740993001'), differs);
});

test('text in a column that is decoded as bytes is read as its bytes', async (t) => {
  t.is(
    await readAs({ types: { v: 'binary' }, boundColumns: ['v'] }, 'string', 'word'),
    '"d29yZA=="',
  );
});

test('durations for which the first file has no unit are reported', (t) => {
  const own = { a: 'duration(s)', b: 'list<duration(s)>', c: 'duration(s)', d: 'int64' };
  t.deepEqual(unconvertedDurations({ types: { a: 'duration(ns)', c: 'null' } }, own), ['b', 'c']);
});

test('files that disagree on a unit which the first file lacks fail the job', async (t) => {
  const fs = await openFiles(simDisk().mount());
  t.teardown(() => fs.close());
  const sources = [{ file: 'in', pattern: true, types: { v: 'null' } }];
  const stages = [{ name: 's', protocol: 'text', from: [] }];
  const planWith = (format: string) =>
    ({ id: 'j', spec: { sources, stages, sink: { file: 'out', format, columns: [] } } }) as never;
  const plan = planWith('value');
  const warn = (warning) => storeWarnings(fs, 'j', [warning]);
  const open = (v: string) => checkLateDurations({ plan, index: 0, fs, warn }, 'later', { v });
  for (const type of ['duration(s)', 'null', 'duration(s)']) await open(type);
  t.is((await readWarnings(fs, 'j')).length, 1);
  await t.throwsAsync(open('duration(ms)'), { code: 'PARQUET_UNITS_DIFFER' });
  const copying = { plan: planWith('parquet'), index: 0, fs, warn };
  await t.throwsAsync(checkLateDurations(copying, 'later', { v: 'duration(s)' }), {
    code: 'PARQUET_UNIT_LATE',
  });
});
