/** Upgrades of the packages that the functions of a query use. */
import { appendFileSync, mkdirSync } from 'node:fs';
import test, { type ExecutionContext } from 'ava';
import { oneLine } from '../helpers/one-line.ts';
import { EditedQuery } from './helpers/edited-query.ts';

const RUN = ['run', 'q.py'];
const TOTALS = "SELECT country, sum(points(price)) AS points FROM 'in.csv' GROUP BY 1";
const UPGRADED = /^[12] .*shop-rules was 1 and is now 10.*unpinned=\['shop-rules'\]/;

/** Only a call shows which package the function uses. */
const script = (query: string, options = ''): string => `import importlib, os, sys, rainstorm
sys.path.append(os.path.join(os.path.dirname(__file__), 'SITE-PACKAGES'.lower()))
def points(price: int) -> int: return importlib.import_module('rules').POINTS
rows = rainstorm.sql("${query}", follow=True, functions=[points], ${options})
rows.to('sqlite:shop.db/t')
rainstorm.run()`;

function install({ place }: EditedQuery, name: string, version: number, points = version): void {
  const info = `site-packages/shop_${name}-0.dist-info`;
  mkdirSync(place.path(info), { recursive: true });
  place.write(`site-packages/${name}.py`, `POINTS = ${points}`);
  place.write(`${info}/RECORD`, `${name}.py,,\n`);
  place.write(`${info}/METADATA`, `Name: Shop_${name}\nVersion: ${version}\n`);
}

async function started(t: ExecutionContext, query = TOTALS, rows = 'DE|2 FR|1') {
  t.timeout(600_000);
  const job = new EditedQuery(t, '');
  for (const name of ['rules', 'unused']) install(job, name, 1);
  job.place.write('q.py', script(query));
  job.start(RUN);
  await job.shows(rows);
  return job;
}

async function outcome(job: EditedQuery, words: string[]): Promise<string> {
  const { code, stderr } = await job.place.run(words);
  return `${code} ${oneLine(stderr)}`.replace(/\s+/g, ' ');
}

async function resumed(job: EditedQuery, rows: string, words = RUN): Promise<void> {
  appendFileSync(job.place.path('in.csv'), 'IT,1,1\n');
  job.start(words);
  await job.shows(rows);
  await job.suspend();
}

test.serial('update refuses an upgraded package, and --rebuild applies it', async (t) => {
  const job = await started(t);
  install(job, 'rules', 10);
  t.regex(await outcome(job, ['update', 'q']), UPGRADED);
  await job.place.done(t, ['update', 'q', '--rebuild']);
  t.is(job.rows(), 'DE|20 FR|10');
});

test.serial('a job resumes only if an upgraded package is unused or unpinned', async (t) => {
  const job = await started(t);
  await job.suspend();
  install(job, 'unused', 10);
  await resumed(job, 'DE|2 FR|1 IT|1');
  install(job, 'rules', 10, 1);
  t.regex(await outcome(job, RUN), UPGRADED);
  job.place.write('q.py', script(TOTALS, "unpinned=['shop_rules']"));
  await resumed(job, 'DE|2 FR|1 IT|2');
});

test.serial('a savepoint keeps the versions, also for more tasks', async (t) => {
  const job = await started(t);
  await job.place.done(t, ['savepoint', 'q', 'saved', '--stop']);
  await job.suspend();
  const restore = [...RUN, '--from', 'saved', '--tasks', '2'];
  install(job, 'rules', 10);
  t.regex(await outcome(job, restore), UPGRADED);
  install(job, 'rules', 1);
  await resumed(job, 'DE|2 FR|1 IT|1', restore);
  install(job, 'rules', 10);
  t.regex(await outcome(job, restore), UPGRADED);
});

test.serial('a query without state resumes after an upgrade', async (t) => {
  const query = "SELECT country, points(price) AS points FROM 'in.csv' WHERE country <> 'DE'";
  const job = await started(t, query, 'FR|1');
  await job.suspend();
  install(job, 'rules', 10, 1);
  await resumed(job, 'FR|1 IT|1');
  t.is(job.rows(), 'FR|1 IT|1');
});
