/** Jobs that the release 30461201 was running when it was killed take more input, and give their exact results. */
import { globSync } from 'node:fs';
import { DatabaseSync } from 'node:sqlite';
import test, { type ExecutionContext } from 'ava';
import { parquetReadObjects } from 'hyparquet';
import { command } from '../cli/helpers.ts';
import { asking, checkResumed, sorted } from '../fixtures/format-4/checks.ts';
import {
  ARCHIVE,
  ARCHIVED,
  EDIT,
  feed,
  hasConsumed,
  JOBS,
  type JobName,
  RUN,
  sales,
} from '../fixtures/format-4-30461201/contents.ts';
import { until } from '../helpers/poll.ts';
import { Place } from './helpers/place.ts';

const PARTS = 'archive/*/*';

async function extract(t: ExecutionContext, name: JobName) {
  const { dir, id } = await ARCHIVE.extractJob(t, name);
  const place = new Place(t, dir);
  const ask = asking(t, (words) => command(dir, words));

  /** Resumes the job, and stops it once it has consumed `count` sales in all. */
  async function continueTo(count: number): Promise<void> {
    feed(dir, JOBS[name].stored, count);
    const running = place.start(RUN);
    t.teardown(async () => {
      running.interrupt();
      await running.ended;
    });
    await until(() => /resum/.test(running.stderr()), { what: 'the job to resume' });
    await until(async () => hasConsumed(await ask('jobs', '--json'), count), { what: 'all sales' });
    await ask('stop', 'q');
    t.is((await running.ended).code, 0, running.stderr());
    await checkResumed(t, { name: 'q', id, ask });
  }
  return { place, continueTo };
}

/** The rows of the Parquet files that match `pattern`. A partition's folder has the name of the shop. */
async function rowsIn(place: Place, pattern: string): Promise<string[]> {
  const rows = [];
  for (const path of globSync(pattern, { cwd: place.dir })) {
    const file = new Uint8Array(place.bytes(path)).buffer;
    const partition = /shop=(\w+)/.exec(path)?.[1];
    for (const { id, amount, shop = partition } of await parquetReadObjects({ file }))
      rows.push(`${id} ${amount} ${shop}`);
  }
  return rows.sort();
}

function expectedRows(count: number): string[] {
  const rows = sales(count).map(({ id, amount, shop }) => `${id} ${amount} ${shop}`);
  return rows.sort();
}

test.serial('a stored archive gets the rows of its open part once', async (t) => {
  const { place, continueTo } = await extract(t, 'open-part');
  t.deepEqual(await rowsIn(place, PARTS), expectedRows(ARCHIVED));
  const finished = globSync(PARTS, { cwd: place.dir });
  const contents = () => finished.map((path) => place.bytes(path));
  const before = contents();
  await continueTo(600);
  t.deepEqual(await rowsIn(place, PARTS), expectedRows(600));
  t.deepEqual(contents(), before, 'finished parts never change');
});

test.serial(
  'a stored archive writes an interrupted part again, and removes its draft',
  async (t) => {
    const { place, continueTo } = await extract(t, 'drafted-part');
    const hasDrafts = () => place.files().some((name) => name.endsWith('.tmp'));
    t.true(hasDrafts());
    await continueTo(600);
    t.deepEqual(await rowsIn(place, PARTS), expectedRows(600));
    t.false(hasDrafts());
  },
);

test.serial('row groups in a stored log reach a file and an archive once', async (t) => {
  const { place, continueTo } = await extract(t, 'row-groups');
  t.deepEqual(await rowsIn(place, PARTS), []);
  await continueTo(40_000);
  // A diff of so many rows would take minutes.
  const expected = expectedRows(40_000).join();
  for (const pattern of [PARTS, 'out.parquet'])
    t.true((await rowsIn(place, pattern)).join() === expected, pattern);
});

test.serial('after a stored edit from now on, the old query finishes its window', async (t) => {
  const { place, continueTo } = await extract(t, 'from-now');
  await continueTo(600);
  using database = new DatabaseSync(place.path('shop.db'));
  const table = (name: string) => sorted(database.prepare(`SELECT * FROM ${name}`).all());

  const byMinute = Map.groupBy(sales(600), ({ id }) => Math.floor(id / 60));
  const minutes = [...byMinute.values()].map((group) => {
    const isOfOldQuery = group[0].id < EDIT.after;
    const peak = isOfOldQuery ? null : Math.max(...group.map(({ amount }) => amount));
    return { window_start: group[0].ts, n: group.length, peak };
  });
  t.deepEqual(table('minutes'), sorted(minutes));

  const totals = [...Map.groupBy(sales(600), ({ shop }) => shop)].map(([shop, group]) => ({
    shop,
    total: group.reduce((sum, { amount }) => sum + amount, 0),
  }));
  t.deepEqual(table('totals'), sorted(totals));
});
