/** A query that replaces a table shows no partial total, whatever stands between it and its source or its table. */
import { appendFileSync } from 'node:fs';
import test from 'ava';
import { Place } from './helpers/place.ts';
import { replaceTotals } from './helpers/replaced-totals.ts';

const ROW = '{"k":1}\n';
const ROWS = 200_000;
const TABLE = 'sqlite:totals.db/t';
const TOTALS = `totals = rainstorm.sql('SELECT k, count(*) AS n FROM r GROUP BY 1', r=rows, types={'k': 'INT'})`;
const NUMBERING = `seen = []
@rows.filter
def numbered(row):
    seen.append(0)
    return True`;

function script(...lines: string[]): string {
  return ['import rainstorm', ...lines].join('\n');
}

function started(place: Place, before: object, steps = '', tasks = {}): string[] {
  place.write('in.jsonl', ROW.repeat(ROWS));
  place.write(
    'before.py',
    script('rows = rainstorm.jsonl()', 'rows.transform(dict)', 'rows.run()'),
  );
  place.write('total.py', script('rows = rainstorm.jsonl()', steps, TOTALS, 'totals.run()'));
  const job = place.job({
    name: 'total',
    sources: [{ file: 'in.jsonl', follow: true }],
    stages: [
      { name: 'before', type: 'transform', ...before },
      { name: 'total', type: 'aggregate', run: 'total.py', ...tasks },
    ],
    sink: { file: TABLE, format: 'value' },
  });
  return [...job, '--overwrite'];
}

const JOBS: Readonly<Record<string, (place: Place) => string[]>> = {
  'a line operator that can scale out': (place) =>
    started(place, { run: 'identity', tasks: 2, tasksMax: 3 }),
  'a Python file and a partitioned query': (place) =>
    started(place, { run: 'before.py' }, '', { tasks: 1, tasksMax: 2 }),
  'a stage and a step with state in its variables': (place) =>
    started(place, { run: 'identity' }, NUMBERING),
  'steps before and after the query': (place) => {
    place.write('in.jsonl', ROW.repeat(ROWS));
    const source = "rows = rainstorm.jsonl('in.jsonl', follow=True)";
    const after = [
      'totals.transform(lambda change: change)',
      `totals.to('${TABLE}', apply=True, key='k')`,
    ];
    place.write(
      'total.py',
      script(source, 'rows.filter(bool)', TOTALS, ...after, 'rainstorm.run()'),
    );
    return ['run', 'total.py', '--overwrite'];
  },
};

for (const [kind, command] of Object.entries(JOBS)) {
  test.serial(`a table gets no partial total through ${kind}`, async (t) => {
    const place = new Place(t);
    const totals = replaceTotals(t, place, command(place));
    t.deepEqual(await totals.upTo(ROWS), [ROWS]);
    await totals.resume();
    appendFileSync(place.path('in.jsonl'), ROW);
    t.deepEqual(await totals.upTo(ROWS + 1), [ROWS, ROWS + 1]);
  });
}

test.serial('a new version of a query after a stage takes over with its whole total', async (t) => {
  const place = new Place(t);
  const totals = replaceTotals(t, place, started(place, { run: 'identity' }));
  await totals.upTo(ROWS);
  const edited = TOTALS.replace('count(*)', 'sum(2 * k)');
  place.write('total.py', script('rows = rainstorm.jsonl()', edited, 'totals.run()'));
  await place.done(t, ['update', 'total']);
  t.deepEqual(await totals.upTo(2 * ROWS), [ROWS, 2 * ROWS]);
});
