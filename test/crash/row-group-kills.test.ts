/** Whole jobs whose output log has the row groups of a query. */
import { readdirSync } from 'node:fs';
import test, { type ExecutionContext } from 'ava';
import { parquetMetadata, parquetReadObjects } from 'hyparquet';
import { Place, range } from '../e2e/helpers/place.ts';
import { until } from '../helpers/poll.ts';
import { startRainstorm } from '../helpers/processes.ts';

/** Several batches. The last row widens a column that the earlier row groups have as integers. */
const IDS = range(0, 150_000);
const FAILING_ID = 70_000;
const codeOf = (id: number): string => (id === IDS.length - 1 ? 'x' : String(id % 97));
const QUERY = `SELECT id, code, if(id = ${FAILING_ID}, error('bad'), id % 2) AS odd FROM 'in.csv'`;

function placeWith(t: ExecutionContext, ids: readonly number[]): Place {
  const place = new Place(t);
  place.write('in.csv', `id,code\n${ids.map((id) => `${id},${codeOf(id)}\n`).join('')}`);
  place.write('copy.sql', QUERY);
  return place;
}

async function rowsIn(bytes: Buffer): Promise<string[]> {
  const rows = await parquetReadObjects({ file: new Uint8Array(bytes).buffer });
  return rows.map(({ id, code }) => `${id} ${code}`);
}

/** The engine's own chunks have these statistics. */
function isSpliced(bytes: Buffer): boolean {
  const { row_groups } = parquetMetadata(new Uint8Array(bytes).buffer);
  return row_groups.some(({ columns }) => columns[0].meta_data?.encoding_stats === undefined);
}

function expected(ids: readonly number[]): string {
  return ids.flatMap((id) => (id === FAILING_ID ? [] : `${id} ${codeOf(id)}`)).join();
}

test.serial('row groups arrive once, despite kills, a dead letter and a wider type', async (t) => {
  const place = placeWith(t, IDS);
  const run = ['run', 'copy.sql', '--to', 'out.parquet'];
  for (const point of ['task.logged-not-acked:2', 'export.before-marker:1']) {
    const killed = startRainstorm(t, run, {
      cwd: place.dir,
      env: { RAINSTORM_FAILPOINT: point },
    });
    t.is((await killed.ended).signal, 'SIGKILL');
  }
  const { stderr } = await place.run(run);
  t.regex(stderr, /records out +149,999\n/);
  t.regex(stderr, /\{"id":0,"code":"?0"?,"odd":0\}/);
  const file = place.bytes('out.parquet');
  t.true((await rowsIn(file)).join() === expected(IDS));
  t.true(isSpliced(file));
  t.regex((await place.run(['verify', 'copy'])).stdout, /PROVED/);
  t.regex((await place.run(['dlq', 'show', 'copy'])).stdout, /70000/);
  t.regex((await place.run(['trace', 'copy', 'in.csv:5'])).stdout, /got \d+,\d+ lines/);
});

test.serial('a savepoint carries row groups into a folder, as single results', async (t) => {
  const ids = IDS.slice(0, 20_000);
  const place = placeWith(t, ids);
  const run = ['run', 'copy.sql', '--follow', '--to'];
  const first = place.start([...run, 'out.parquet']);
  const hasAll = async () => /20,000 +20,000/.test((await place.run(['jobs'])).stdout);
  await until(() => first.stderr().includes('starts'), { what: 'the job' });
  await until(hasAll, { what: 'all results' });
  await place.done(t, ['savepoint', 'copy', 'saved', '--stop']);
  await first.ended;
  const folder = ['out/', '--format', 'parquet'];
  const second = place.start([...run, ...folder, '--from', 'saved']);
  await until(() => second.stderr().includes('restored the savepoint'), {
    what: 'the restored job',
  });
  await place.done(t, ['stop', 'copy']);
  await second.ended;
  const part = place.bytes(
    `out/${readdirSync(place.path('out')).find((name) => name.startsWith('part'))}`,
  );
  t.true((await rowsIn(part)).join() === expected(ids));
  t.false(isSpliced(part));
});
