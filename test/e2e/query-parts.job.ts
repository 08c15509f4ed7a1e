/** Flushes that take several commits, with a lowered limit and a process that dies between them. */
import { appendFileSync } from 'node:fs';
import { DatabaseSync } from 'node:sqlite';
import test from 'ava';
import { until } from '../helpers/poll.ts';
import { Place } from './helpers/place.ts';

/** Dies once while it logs a flush, and once while it emits the results. */
const CRASHING = `import os, rainstorm
from rainstorm.sql.read import numbered_results
from rainstorm.sql.run import state, view
view.PART_BYTES = 2000
def crash_in(owner, name):
    method, calls = getattr(owner, name), []
    def call(*given):
        calls.append(name)
        if len(calls) == 3 and not os.path.exists(name):
            open(name, 'w').close()
            os._exit(9)
        return method(*given)
    setattr(owner, name, call)
crash_in(state.State, '_next_part')
crash_in(numbered_results.NumberedLines, 'part')
`;
const numbers = Array.from({ length: 600 }, (_, n) => n);

test.serial('final rows leave in parts, once and in order', async (t) => {
  const place = new Place(t);
  place.write('in.csv', `n\n${numbers.join('\n')}\n`);
  const query = "SELECT n, count(*) AS c FROM 'in.csv' GROUP BY 1 ORDER BY 1 DESC";
  place.write('j.py', `${CRASHING}rainstorm.sql("${query}").run()`);
  await place.done(t, ['run', 'j.py', '--to', 'out.jsonl']);
  t.deepEqual(place.lines('out.jsonl'), numbers.map((n) => `{"n":${n},"c":1}`).reverse());
  t.true(['_next_part', 'part'].every((name) => place.files().includes(name)));
});

/** The first process waits for each next batch, and notes whether the end shares its answer with input. */
const PATIENT = `from rainstorm.hosts import combining, worker
view.PART_BYTES = 100_000
if not os.path.exists('unanswered'):
    combining.SECONDS_MAX = combining.BACKLOG_SECONDS = 120
    settle = worker.settle
    def noting(runner, guard, has_batch, is_closing):
        settle(runner, guard, has_batch, is_closing)
        if is_closing:
            with open('unanswered', 'w') as file:
                print(runner.context.unanswered, file=file)
            if DIES:
                os._exit(9)
    worker.settle = noting
`;

for (const [when, dies] of Object.entries({ before: 'True', after: 'False' })) {
  test.serial(
    `the last input and the end share a commit, and survive a crash ${when} it`,
    async (t) => {
      const place = new Place(t);
      const ids = Array.from({ length: 24_000 }, (_, n) => n);
      const rows = ids.map((n) => `${n},${'x'.repeat(230)}`);
      place.write('in.csv', `n,unread\n${rows.join('\n')}\n`);
      const query = "SELECT n, count(*) AS c FROM 'in.csv' GROUP BY 1 ORDER BY 1";
      place.write('j.py', `${CRASHING}DIES = ${dies}\n${PATIENT}rainstorm.sql("${query}").run()`);
      await place.done(t, ['run', 'j.py', '--to', 'out.jsonl']);
      t.true(place.text('out.jsonl') === ids.map((n) => `{"n":${n},"c":1}\n`).join(''));
      t.true(Number(place.text('unanswered')) > 0);
      t.true(['_next_part', 'part'].every((name) => place.files().includes(name)));
    },
  );
}

test.serial('a table with a key of its own gets all parts in one transaction', async (t) => {
  const place = new Place(t);
  using database = new DatabaseSync(place.path('shop.db'));
  database.exec(`PRAGMA journal_mode = WAL; PRAGMA busy_timeout = 30000;
    CREATE TABLE places (place INTEGER PRIMARY KEY, n INTEGER)`);
  place.write('in.jsonl', '{"shift":0}\n');
  place.write(
    'j.py',
    `${CRASHING}rainstorm.sql("""SELECT n, n + max(shift) AS place FROM 'in.jsonl', range(600) r(n)
  GROUP BY 1""", follow=True).to('sqlite:shop.db/places', key='place')
rainstorm.run()`,
  );
  const running = place.start(['run', 'j.py']);
  t.teardown(() => running.interrupt());
  const ended = running.ended.then(({ stderr }) => Promise.reject(new Error(stderr)));
  const totals = database.prepare("SELECT count(*) || ' ' || total(place - n) AS seen FROM places");
  const next = async (before: string): Promise<unknown> => {
    await Promise.race([ended, until(() => totals.get()?.seen !== before, { what: 'a change' })]);
    return totals.get()?.seen;
  };
  t.is(await next('0 0.0'), '600 0.0');
  appendFileSync(place.path('in.jsonl'), '{"shift":1}\n');
  t.is(await next('600 0.0'), '600 600.0');
  await place.done(t, ['stop', 'j']);
  t.notRegex((await running.ended).stderr, /only a part/);
  t.true(['_next_part', 'part'].every((name) => place.files().includes(name)));
});
