/** Mirrors and queries over a followed table with generated columns, which PostgreSQL does not replicate. */
import test from 'ava';
import type { Running } from '../../e2e/helpers/place.ts';
import { oneLine } from '../../helpers/one-line.ts';
import { testUnless } from '../../helpers/skip.ts';
import { MirrorJob, untilHoldsIn } from './mirror-job.ts';
import { PostgresServer, postgresMissing } from './server.ts';

const server = new PostgresServer();

test.before(() => (postgresMissing === null ? server.start() : undefined));
test.after.always(() => server.remove());

const untilHolds = (running: Running, condition: string) =>
  untilHoldsIn(server, running, condition);
const hasTable = (name: string) => `EXISTS (SELECT FROM pg_class WHERE relname = '${name}')`;
const rowsOf = (table: string) => server.sql(`SELECT * FROM ${table} ORDER BY 1`);

testUnless(postgresMissing, 'a mirror lacks a generated column only by choice', async (t) => {
  await server.sql(`CREATE TABLE boxes (id int PRIMARY KEY, twice int GENERATED ALWAYS AS (2 * id) STORED);
    INSERT INTO boxes VALUES (4); CREATE TABLE boxes_own (LIKE boxes INCLUDING ALL)`);
  const job = new MirrorJob(t, server, 'boxes');
  const { code, stderr } = await job.start("changes.to(url('boxes_new'), apply=True)").ended;
  t.is(code, 1, stderr);
  t.regex(oneLine(stderr), /would lack the generated columns \(twice\).*generated=skip/);
  const running = job.start(`changes.to(url('boxes_own'), apply=True)
rainstorm.changes(url('boxes', '&generated=skip'), follow=True).to(url('boxes_new'), apply=True)`);
  await untilHolds(running, `EXISTS (TABLE boxes_own) AND ${hasTable('boxes_new')}`);
  await job.stop(running);
  t.deepEqual([await rowsOf('boxes_own'), await rowsOf('boxes_new')], [['4|8'], ['4']]);
});

testUnless(postgresMissing, '`*` lacks a generated column only by choice', async (t) => {
  await server.sql(`CREATE TABLE crates (id int PRIMARY KEY, twice int GENERATED ALWAYS AS (2 * id) STORED);
    INSERT INTO crates VALUES (4)`);
  const job = new MirrorJob(t, server, 'crates');
  const copy = (select: string, table: string, file: string) =>
    `rainstorm.sql('SELECT ${select} FROM c', c=${table}, changes=['c'], keys={'c': 'id'}).to('${file}')`;
  for (const steps of ['', 'changes.filter(bool)\n', 'changes.filter(bool, concurrency=2)\n']) {
    const { code, stderr } = await job.start(steps + copy('*', 'changes', 'all.jsonl')).ended;
    t.is(code, 1, stderr);
    t.regex(oneLine(stderr), /the generated columns \(twice\).*(EXCLUDE|generated=skip)/);
  }
  t.deepEqual(await server.sql("SELECT FROM pg_publication_tables WHERE tablename = 'crates'"), []);
  const running = job.start(`${copy('* EXCLUDE (twice)', 'changes', 'all.jsonl')}
skipping = rainstorm.changes(url('crates', '&generated=skip'), follow=True)
skipping.filter(bool, concurrency=2)
${copy('*', 'skipping', 'some.jsonl')}
rainstorm.changes(url('crates', '&generated=skip'), follow=True).to(url('crates_seen'), apply=True)`);
  await untilHolds(running, hasTable('crates_seen'));
  await job.stop(running);
  for (const file of ['all.jsonl', 'some.jsonl'])
    t.deepEqual(job.place.lines(file), ['{"op":"insert","before":null,"after":{"id":4}}']);
});
