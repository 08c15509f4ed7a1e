/** `rainstorm.sql` as a step of a job: its sinks, its state and its updates. */
import { appendFileSync, mkdirSync, readdirSync } from 'node:fs';
import { DatabaseSync } from 'node:sqlite';
import test from 'ava';
import { until } from '../helpers/poll.ts';
import { Place } from './helpers/place.ts';

const job = (measure: string): string => `import rainstorm
stock = rainstorm.sql(
    "SELECT shelf, ${measure} AS n FROM 'moves.jsonl' GROUP BY 1",
    follow=True, keys={'moves.jsonl': 'id'}, changes=['moves.jsonl'],
)
stock.to('sqlite:shop.db/stock').to('stock.jsonl', keep='last').to('changes.jsonl')
rainstorm.run()
`;
const put = (id: number, shelf: number | null, n: number): string =>
  `${JSON.stringify({ op: 'update', after: { id, shelf, n } })}\n`;
const drop = (id: number): string => `${JSON.stringify({ op: 'delete', before: { id } })}\n`;

test.serial('a query keeps its sinks current across a resume and a savepoint', async (t) => {
  const place = new Place(t);
  place.write('j.py', job('sum(n)'));
  place.write('moves.jsonl', put(1, 7, 5) + put(2, null, 3) + put(3, 8, 1));
  const reach = async (expected: string[], ...flags: string[]): Promise<void> => {
    const running = place.start(['run', 'j.py', '--quiet', ...flags]);
    t.teardown(() => running.interrupt());
    const lines = (): string[] =>
      place.files().includes('stock.jsonl')
        ? place
            .lines('stock.jsonl')
            .map((line) => line.replaceAll(' ', ''))
            .sort()
        : [];
    const ended = running.ended.then(({ stderr }) => Promise.reject(new Error(stderr)));
    await Promise.race([ended, until(() => lines().join() === expected.join(), { what: 'stock' })]);
    running.interrupt();
    await running.ended;
  };
  await reach(['{"shelf":7,"n":5}', '{"shelf":8,"n":1}', '{"shelf":null,"n":3}']);

  place.write('j.py', job('max(n)'));
  const refused = await place.run(['update', 'j.py']);
  t.regex(refused.stderr.replace(/\s+/g, ' '), /its query would keep other state/);
  place.write('j.py', job('sum(n)'));

  appendFileSync(place.path('moves.jsonl'), drop(3) + put(4, null, 10));
  await reach(['{"shelf":7,"n":5}', '{"shelf":null,"n":13}']);
  await place.done(t, ['savepoint', 'j', 'saved']);
  await place.done(t, ['verify', 'j']);
  using database = new DatabaseSync(place.path('shop.db'), { readOnly: true });
  const rows = database.prepare('SELECT shelf, n FROM stock ORDER BY 1').all();
  t.deepEqual(
    rows.map(({ shelf, n }) => `${shelf} ${n}`),
    ['null 13', '7 5'],
  );

  appendFileSync(place.path('moves.jsonl'), drop(2) + put(1, null, 5));
  await reach(['{"shelf":null,"n":15}'], '--from', 'saved', '--restart');
});

/** Its first process postpones every flush, and each one spills. */
const POSTPONING = `import os, rainstorm
from rainstorm.runtime.query import state as query_state, step as query
def spilling(plan, role, threads, memory, folder, view=query_state.PartView, **more):
    os.mkdir(folder)
    return view(plan, role, threads, memory, folder, **more)
query_state.PartView = spilling
if not os.path.exists('postponed'):
    query.QueryOperator.flush = lambda self: open('postponed', 'w').close()
rainstorm.sql("SELECT sum(n) AS n FROM 'in.jsonl'", follow=True).run()
`;

test.serial(
  'a postponed flush is emitted after a savepoint, and no spill folder stays',
  async (t) => {
    const place = new Place(t);
    const spilled = (): string[] =>
      readdirSync(place.path('.rainstorm')).filter((name) => name.startsWith('sql-spill'));
    place.write('j.py', POSTPONING);
    place.write('in.jsonl', '{"n":5}\n');
    const first = place.start(['run', 'j.py', '--to', 'out.txt']);
    t.teardown(() => first.interrupt());
    await until(() => place.files().includes('postponed'), { what: 'the postponed flush' });
    t.is(spilled().length, 1);
    first.interrupt();
    await first.ended;
    t.deepEqual(spilled(), []);

    mkdirSync(place.path('.rainstorm/sql-spill-1-of-a-killed-node'));
    await place.done(t, ['savepoint', 'j', 'saved']);
    const second = place.start(['run', 'j.py', '--to', 'new.txt', '--from', 'saved', '--restart']);
    t.teardown(() => second.interrupt());
    await place.untilLines(1, 'new.txt');
    await place.done(t, ['stop', 'j']);
    await second.ended;
    t.deepEqual(place.lines('new.txt'), ['{"op":"insert","before":null,"after":{"n":5}}']);
    t.deepEqual(spilled(), []);
  },
);

test.serial('a retry with a changed query is refused, and the job keeps running', async (t) => {
  const place = new Place(t);
  place.write('sizes.jsonl', '{"size":"4"}\n{"size":"XL"}\n{"size":"5"}\n');
  const each = "SELECT cast(size AS INTEGER) AS n FROM 'sizes.jsonl'";
  place.write('each.sql', each);
  const running = place.start(['run', 'each.sql', '--follow', '--to', 'each.jsonl']);
  const hasLetter = async (): Promise<boolean> =>
    (await place.run(['dlq', 'ls', 'each'])).stdout.includes('XL');
  await place.untilLines(2, 'each.jsonl');
  await until(hasLetter, { what: 'the dead letter' });
  place.write('each.sql', each.replace('cast', 'try_cast'));
  const { code, stderr } = await place.run(['dlq', 'retry', 'each']);
  t.is(code, 1);
  t.regex(stderr, /because the query has changed/);
  appendFileSync(place.path('sizes.jsonl'), '{"size":"6"}\n');
  await place.untilLines(3, 'each.jsonl');
  running.interrupt();
  t.is((await running.ended).code, 4);
});
