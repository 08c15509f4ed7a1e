/** Whole jobs whose output log has the row groups of a query. */
import test, { type ExecutionContext } from 'ava';
import { parquetMetadata, parquetReadObjects } from 'hyparquet';
import { filesIn } from '../connectors/parts/archives.ts';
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

/** The parts below a folder, in the order in which each partition got them. */
function partsIn(place: Place, folder: string): Buffer[] {
  return filesIn(place.path(folder)).map((path) => place.bytes(`${folder}/${path}`));
}

async function rowsOfParts(place: Place, folder: string): Promise<string> {
  return (await Promise.all(partsIn(place, folder).map(rowsIn))).flat().join();
}

async function killAt(
  t: ExecutionContext,
  place: Place,
  run: string[],
  points: readonly string[],
): Promise<void> {
  for (const point of points) {
    const killed = startRainstorm(t, run, { cwd: place.dir, env: { RAINSTORM_FAILPOINT: point } });
    t.is((await killed.ended).signal, 'SIGKILL', `${point}: ${killed.stderr()}`);
  }
}

test.serial('row groups arrive once, despite kills, a dead letter and a wider type', async (t) => {
  const place = placeWith(t, IDS);
  const run = ['run', 'copy.sql', '--to', 'out.parquet'];
  await killAt(t, place, run, ['task.logged-not-acked:2', 'export.before-marker:1']);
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

test.serial(
  'a file, a folder and partitions each get their row groups once, despite kills',
  async (t) => {
    const place = placeWith(t, IDS);
    place.write(
      'copy.sql',
      `CREATE VIEW source AS SELECT id, code, 'r' || id % 2 AS rest FROM 'in.csv' WHERE id <> ${FAILING_ID};
    COPY (FROM source) TO 'out.parquet';
    COPY (FROM source WHERE id < 10) TO 'few.parquet';
    COPY (FROM source) TO 'folder/?roll.size=1MiB' (format 'parquet');
    COPY (FROM source) TO 'divided/' (format 'parquet', partition_by (rest));`,
    );
    const run = ['run', 'copy.sql', '--types', 'code=VARCHAR'];
    await killAt(t, place, run, [
      'task.logged-not-acked:1',
      'part.stored:1',
      'delivery.appended-not-logged:1',
    ]);
    const { stderr } = await place.run(run);
    t.is(stderr.match(/\(149,999 records\)/g)?.length, 3, stderr);
    t.true((await rowsIn(place.bytes('out.parquet'))).join() === expected(IDS));
    t.is((await rowsIn(place.bytes('few.parquet'))).join(), expected(range(0, 10)));
    t.true((await rowsOfParts(place, 'folder')) === expected(IDS));
    for (const rest of [0, 1]) {
      const ids = IDS.filter((id) => id % 2 === rest);
      t.true((await rowsOfParts(place, `divided/rest=r${rest}`)) === expected(ids));
    }
    t.true(isSpliced(place.bytes('out.parquet')));
    for (const folder of ['folder', 'divided'])
      t.true(partsIn(place, folder).some(isSpliced), folder);
    t.regex((await place.run(['verify', 'copy'])).stdout, /PROVED/);
    const tasks = (await place.run(['tasks', 'copy'])).stdout;
    t.regex(tasks, /150,000 +450,007/);
    t.regex(tasks, /149,999 +149,999/);
  },
);

test.serial('a folder rejects one row of a batch of row groups, despite a kill', async (t) => {
  const ids = IDS.slice(0, 80_000);
  const place = placeWith(t, ids);
  place.write(
    'copy.sql',
    `SELECT id, code, if(id = ${FAILING_ID}, repeat('x', 300), 'a') AS kind FROM 'in.csv'`,
  );
  const run = ['run', 'copy.sql', '--to', 'out/?partitionBy=kind', '--format', 'parquet'];
  await killAt(t, place, run, ['delivery.rejected-not-written:1']);
  await place.run(run);
  t.true((await rowsOfParts(place, 'out')) === expected(ids));
  const letters = (await place.run(['dlq', 'show', 'copy'])).stdout;
  t.is(letters.match(/"id":70000,"code":63,"kind":"xxx/g)?.length, 1, letters);
  t.regex((await place.run(['verify', 'copy'])).stdout, /PROVED/);
});

test.serial('a savepoint carries the row groups of a file into partitions', async (t) => {
  const ids = IDS.slice(0, 20_000);
  const place = placeWith(t, ids);
  const run = ['run', 'copy.sql', '--follow', '--to'];
  const first = place.start([...run, 'out.parquet']);
  const hasAll = async () => /20,000 +20,000/.test((await place.run(['jobs'])).stdout);
  await until(() => first.stderr().includes('starts'), { what: 'the job' });
  await until(hasAll, { what: 'all results' });
  await place.done(t, ['savepoint', 'copy', 'saved', '--stop']);
  await first.ended;
  const folder = ['out/?partitionBy=odd', '--format', 'parquet'];
  const second = place.start([...run, ...folder, '--from', 'saved']);
  await until(() => second.stderr().includes('restored the savepoint'), {
    what: 'the restored job',
  });
  await place.done(t, ['stop', 'copy']);
  await second.ended;
  for (const odd of [0, 1]) {
    const own = ids.filter((id) => id % 2 === odd);
    t.true((await rowsOfParts(place, `out/odd=${odd}`)) === expected(own));
  }
});
