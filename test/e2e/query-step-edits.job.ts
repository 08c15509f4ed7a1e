/** Edits of the Python steps around a running query. */
import { appendFileSync, mkdirSync, renameSync, rmSync } from 'node:fs';
import test, { type ExecutionContext } from 'ava';
import { oneLine } from '../helpers/one-line.ts';
import { until } from '../helpers/poll.ts';
import { scaled } from '../helpers/soak.ts';
import { EditedQuery } from './helpers/edited-query.ts';
import { sharedQuery } from './helpers/shared-query.ts';

const RUN = ['run', 'q.py'];
const QUERY = `totals = rainstorm.sql("SELECT country, count(*) AS n FROM 'in.csv' GROUP BY 1", follow=True)`;
const APPLY = "totals.to('sqlite:shop.db/t', apply=True)\nrainstorm.run()";

const after = (tag: string): string => `import rainstorm
${QUERY}
@totals.transform
def tagged(change):
    import tags
    if change['after']:
        change['after']['tag'] = tags.PREFIX + '${tag}'
    return change
${APPLY}`;

const before = (points: number): string => `import rainstorm
orders = rainstorm.csv('in.csv', follow=True)
@orders.transform
def scored(order):
    assert order['country'] != 'XX' or ${points} > 1
    return {'country': order['country'], 'points': ${points}}
query = 'SELECT country, sum(points) AS points FROM orders GROUP BY 1'
totals = rainstorm.sql(query, orders=orders, types={'country': 'VARCHAR', 'points': 'BIGINT'})
${APPLY}`;

async function update({ place }: EditedQuery, text: string, ...flags: string[]): Promise<string> {
  place.write('q.py', text);
  const { code, stdout, stderr } = await place.run(['update', 'q', ...flags]);
  return `${code} ${oneLine(stderr)} ${stdout}`.replace(/\s+/g, ' ');
}

test.serial('an edit of the steps after a query builds a new version', async (t) => {
  t.timeout(600_000);
  const job = new EditedQuery(t, '');
  job.place.write('tags.py', "PREFIX = ''");
  job.place.write('q.py', `import rainstorm\n${QUERY}\n${APPLY}`);
  job.start(RUN);
  await job.shows('DE|2 FR|1');
  t.regex(await update(job, after('a')), /^0 .*a new version/);
  t.is(job.rows(), 'DE|2|a FR|1|a');
  await job.suspend();
  job.place.write('tags.py', "PREFIX = 'new-'");
  job.start(RUN);
  await job.shows('DE|2|new-a FR|1|new-a');
});

test.serial('without its input, such an edit needs --keep-state', async (t) => {
  t.timeout(600_000);
  const job = new EditedQuery(t, '');
  job.place.write('tags.py', "PREFIX = ''");
  job.place.write('q.py', after('a'));
  job.start(RUN);
  await job.shows('DE|2|a FR|1|a');
  renameSync(job.place.path('in.csv'), job.place.path('in.csv.1'));
  job.place.write('in.csv', 'country,channel,price\nIT,1,1\n');
  await job.shows('DE|2|a FR|1|a IT|1|a');
  rmSync(job.place.path('in.csv.1'));
  t.regex(await update(job, after('b')), /^2 .*q\.py has changed.*been deleted.*pass --keep-state/);
  t.regex(await update(job, after('b'), '--keep-state'), /^0 /);
  appendFileSync(job.place.path('in.csv'), 'DE,1,1\n');
  await job.shows('DE|3|b FR|1|a IT|1|a');
});

/** A running job with the script `text`. With `before(1)`, the order from XX is a dead letter. */
async function started(
  t: ExecutionContext,
  text = before(1),
  rows = 'DE|2 FR|1',
  words = RUN,
): Promise<EditedQuery> {
  t.timeout(600_000);
  const job = new EditedQuery(t, '');
  add(job, 'XX');
  job.place.write('tags.py', "PREFIX = ''");
  job.place.write('q.py', text);
  job.start(words);
  await job.shows(rows);
  return job;
}

function add({ place }: EditedQuery, country: string): void {
  appendFileSync(place.path('in.csv'), `${country},1,1\n`);
}

async function hasLetter({ place }: EditedQuery): Promise<void> {
  await until(async () => (await place.run(['dlq', 'ls', 'q'])).stdout !== '', {
    what: 'a dead letter',
  });
}

function fileHolds({ place }: EditedQuery, row: string): Promise<unknown> {
  return until(() => place.files().includes('out.csv') && place.text('out.csv').includes(row), {
    what: row,
  });
}

async function save(t: ExecutionContext, job: EditedQuery): Promise<void> {
  await job.place.done(t, ['savepoint', 'q', 'saved', '--stop']);
  await job.suspend();
}

const RETRY = ['dlq', 'retry', 'q'];
const RESTORE = [...RUN, '--from', 'saved'];

/** The ways in which a running job gets a script that is already edited. */
const ROUTES: Record<
  string,
  (t: ExecutionContext, job: EditedQuery, flags: string[]) => Promise<unknown>
> = {
  update: (t, job, flags) => job.place.done(t, ['update', 'q', ...flags]),
  'dlq retry': (t, job, flags) => job.place.done(t, [...RETRY, ...flags]),
  async 'a run that resumes'(_, job, flags) {
    await job.suspend();
    job.start([...RUN, ...flags]);
  },
  async 'update of a suspended job'(t, job, flags) {
    await job.suspend();
    await job.place.done(t, ['update', 'q', ...flags]);
    job.start(RUN);
  },
  async 'dlq retry of a suspended job'(_, job, flags) {
    await job.suspend();
    job.start([...RETRY, ...flags]);
  },
  async 'run --from'(t, job, flags) {
    await save(t, job);
    job.start([...RESTORE, ...flags]);
  },
};

const suspended = sharedQuery('', async (_, job) => {
  add(job, 'XX');
  job.place.write('q.py', before(1));
  job.start(RUN);
  await job.shows('DE|2 FR|1');
  await hasLetter(job);
});

/** The job `before(1)` with its dead letter. It is running, unless `route` begins by suspending it. */
async function jobFor(t: ExecutionContext, route: string): Promise<EditedQuery> {
  if (/resumes|suspended/.test(route)) return suspended(t);
  const job = await started(t);
  await hasLetter(job);
  return job;
}

/** Other tests give --keep-state to `update`, and test/outcomes has each decision. */
const KEEPING = ['a run that resumes', 'dlq retry', 'run --from'];

for (const route of scaled(KEEPING, Object.keys(ROUTES))) {
  test.serial(`${route} keeps the old rows with --keep-state`, async (t) => {
    const job = await jobFor(t, route);
    job.place.write('q.py', before(10));
    await ROUTES[route](t, job, ['--keep-state']);
    const others = route.startsWith('dlq') ? 'FR|1 XX|10' : 'FR|1';
    add(job, 'DE');
    await job.shows(`DE|12 ${others}`);
    await job.suspend();
    add(job, 'DE');
    job.start(RUN);
    await t.notThrowsAsync(job.shows(`DE|22 ${others}`));
  });
}

for (const route of scaled(['dlq retry'], ['dlq retry', 'run --from'])) {
  test.serial(`${route} rebuilds a table after an edit of the steps after its query`, async (t) => {
    const job = await started(t, after('a'), 'DE|2|a FR|1|a XX|1|a');
    add(job, 'too,many,fields');
    await hasLetter(job);
    job.place.write('q.py', after('b'));
    await ROUTES[route](t, job, []);
    await job.shows('DE|2|b FR|1|b XX|1|b');
  });
}

test.serial('a restarted process does not run an edit that no command has applied', async (t) => {
  t.timeout(600_000);
  const job = new EditedQuery(t, '');
  const exit = "    if order['country'] == 'IT': __import__('os')._exit(9)\n    assert";
  job.place.write('q.py', before(1).replace('    assert', exit));
  const running = job.start(RUN);
  await job.shows('DE|2 FR|1');
  job.place.write('q.py', before(10));
  add(job, 'IT');
  await t.throwsAsync(job.shows('DE|2 FR|1 IT|10'), { message: /found\s+an\s+edit\s+of\s+q\.py/ });
  t.is((await running.ended).code, 1);
  job.start(RUN);
  await job.shows('DE|20 FR|10 IT|10');
});

/** Makes a script save its next text while it loads, as an editor might. */
const SAVES = "import glob, os\nfor draft in glob.glob('*.draft'): os.rename(draft, __file__)\n";

test.serial('a save while a job is submitted counts as an edit', async (t) => {
  t.timeout(600_000);
  const job = new EditedQuery(t, '');
  job.place.write('q.py', before(1).replace('orders =', `${SAVES}$&`));
  job.place.write('q.draft', before(10));
  job.start(RUN);
  await t.throwsAsync(job.shows('DE|2 FR|1'), { message: /found\s+an\s+edit\s+of\s+q\.py/ });
  job.start(RUN);
  await job.shows('DE|20 FR|10');
});

test.serial('a process does not run an edit that was undone while it loaded', async (t) => {
  const job = await suspended(t);
  job.place.write('q.py', before(10).replace('orders =', `${SAVES}$&`));
  job.place.write('q.draft', before(1));
  add(job, 'IT');
  job.start(RUN);
  await until(() => job.rows().includes('IT'), { what: 'the new row' });
  t.is(job.rows(), 'DE|2 FR|1 IT|1');
});

test.serial('a late import does not load an edit that no command has applied', async (t) => {
  const late = "    if order['country'] == 'IT':\n        import tags\n$&";
  const job = await started(t, before(1).replace('    assert', late));
  job.place.write('tags.py', "PREFIX = 'new-'");
  add(job, 'IT');
  await t.throwsAsync(job.shows('DE|2 FR|1 IT|1'), { message: /an\s+edit\s+of\s+tags\.py/ });
  job.start(RUN);
  await job.shows('DE|2 FR|1 IT|1');
});

test.serial('a savepoint detects other variables elsewhere, but no edit in a move', async (t) => {
  const text = before(1).replace("'points': 1", "'points': int(__import__('os').environ['N'])");
  const job = await started(t, text, 'DE|2 FR|1', [...RUN, '--env', 'N=1']);
  await save(t, job);
  add(job, 'DE');
  const moved = job.start([...RESTORE, '--env', 'N=1', '--tasks', '2', '--data', 'second']);
  await job.shows('DE|3 FR|1');
  await job.suspend();
  t.notRegex(moved.stderr(), /rebuilt/);
  const edited = [...RESTORE, '--env', 'N=10', '--data', 'third'];
  job.start(edited);
  await job.shows('DE|30 FR|10');
  await job.suspend();
  add(job, 'DE');
  job.start(edited);
  await job.shows('DE|40 FR|10');
});

for (const route of scaled(['run --from'], ['update', 'run --from'])) {
  test.serial(`${route} rebuilds a file of the latest results too`, async (t) => {
    const text = (points: number) =>
      before(points).replace('rainstorm.run', "totals.to('out.csv', apply=True)\n$&");
    const job = await started(t, text(1));
    await fileHolds(job, 'DE,2');
    job.place.write('q.py', text(10));
    await ROUTES[route](t, job, []);
    await job.shows('DE|20 FR|10 XX|10');
    await fileHolds(job, 'DE,20');
  });
}

const keyed = (points: number): string =>
  before(points).replace('apply=True', "keep='last', key='country'");
const untyped = (points: number): string => keyed(points).replace(/, types=\{.*\}/, '');

test.serial('an untyped query needs types to rebuild its table', async (t) => {
  const job = await started(t, untyped(1));
  t.regex(await update(job, untyped(10)), /^2 .*with types=.*--rebuild/);
  t.regex(await update(job, keyed(10), '--rebuild'), /^0 .*a new version/);
  t.is(job.rows(), 'DE|20 FR|10 XX|10');
});

test.serial(
  'once input is gone, --keep-state counts each record once, by the old step or the new',
  async (t) => {
    const job = await started(t);
    await hasLetter(job);
    renameSync(job.place.path('in.csv'), job.place.path('in.csv.1'));
    job.place.write('in.csv', 'country,channel,price\nIT,1,1\n');
    await job.shows('DE|2 FR|1 IT|1');
    rmSync(job.place.path('in.csv.1'));
    job.place.write('q.py', before(10));
    const refused = await job.place.run(RETRY);
    t.regex(`${refused.code} ${refused.stderr}`, /^2 .*been deleted.*--keep-state/s);
    await job.place.done(t, [...RETRY, '--keep-state']);
    await job.shows('DE|2 FR|1 IT|1 XX|10');
  },
);

test.serial('so it does once results have left as a stream', async (t) => {
  const text = (points: number) =>
    before(points).replace('rainstorm.run', "totals.to('changes.jsonl')\n$&");
  const job = await started(t, text(1));
  t.regex(await update(job, text(10)), /^2 .*changes\.jsonl.*--keep-state/);
  t.regex(await update(job, text(10), '--keep-state'), /^0 /);
  add(job, 'DE');
  await job.shows('DE|12 FR|1');
});

/** More than the 8 MiB that a source reads ahead. */
const SLOW_ROWS = scaled(14_000, 30_000);

/** It takes minutes while the folder `slow` exists. */
const bounded = (points: number): string =>
  before(points)
    .replace(', follow=True', '')
    .replace("'sqlite:shop.db/t', apply=True", "'out.csv'")
    .replace(
      '    assert',
      "    if os.path.isdir('slow') and order['country'] == 'IT':\n        time.sleep(0.01)\n$&",
    )
    .replace('import rainstorm', 'import os, time, rainstorm');

async function startedBounded(t: ExecutionContext) {
  t.timeout(600_000);
  const job = new EditedQuery(t, '');
  const { place } = job;
  add(job, 'XX');
  appendFileSync(place.path('in.csv'), `IT,1,${'x'.repeat(1000)}\n`.repeat(SLOW_ROWS));
  mkdirSync(place.path('slow'));
  place.write('q.py', bounded(1));
  const running = job.start(RUN);
  await hasLetter(job);
  return { job, place, running };
}

for (const words of scaled([['update', 'q']], [['update', 'q'], RETRY])) {
  test.serial(`${words.join(' ')} continues a bounded job that it cannot rebuild`, async (t) => {
    const { place, running } = await startedBounded(t);
    place.write('q.py', bounded(1).replace("!= 'XX'", "!= ''"));
    t.regex((await place.run(words)).stderr, /still running.*--keep-state/s);
    await place.done(t, [...words, '--keep-state']);
    rmSync(place.path('slow'), { recursive: true });
    await running.ended;
    t.regex(place.text('out.csv'), RegExp(`IT,${SLOW_ROWS}\\b`));
  });
}

test.serial('run --from continues a bounded job that it cannot rebuild', async (t) => {
  t.timeout(600_000);
  const job = new EditedQuery(t, '');
  const { place } = job;
  const text = bounded(1).replace(/totals\.to.*/s, 'totals.run()');
  const run = (rate: number): string[] => {
    const stages = [{ name: 'q', type: 'aggregate', run: 'q.py' }];
    const files = { sources: [{ file: '-' }], sink: { file: 'out.jsonl', format: 'value' } };
    return ['run', place.write('q.json', JSON.stringify({ name: 'q', rate, stages, ...files }))];
  };
  add(job, 'XX');
  appendFileSync(place.path('in.csv'), 'IT,1,1\n'.repeat(30_000));
  place.write('q.py', text);
  job.start(run(20));
  await hasLetter(job);
  await save(t, job);
  place.write('q.py', `${text}\n# edited`);
  const restore = [...run(1e6), '--from', 'saved'];
  t.regex((await place.run(restore)).stderr, /cannot be rebuilt.*--keep-state/s);
  await place.doneWithLetters(t, [...restore, '--keep-state']);
  t.regex(place.text('out.jsonl'), /\b30000\b/);
});

for (const words of scaled([RETRY], [RUN, RETRY])) {
  test.serial(`${words.join(' ')} rebuilds an unfinished job that follows nothing`, async (t) => {
    const { job, place } = await startedBounded(t);
    await job.suspend();
    place.write('q.py', bounded(10));
    rmSync(place.path('slow'), { recursive: true });
    await place.done(t, words);
    const [, ...rows] = place.text('out.csv').trim().split(/\s+/);
    t.is(rows.sort().join(' '), `DE,20 FR,10 IT,${10 * SLOW_ROWS} XX,10`);
  });
}

test.serial('dlq retry says that it does not rerun a stopped job', async (t) => {
  const job = await started(t);
  await hasLetter(job);
  await job.place.doneWithLetters(t, ['stop', 'q']);
  await job.suspend();
  const { code, stderr } = await job.place.run(RETRY);
  t.is(code, 2);
  t.regex(stderr.replace(/\s+/g, ' '), /a retry does not rerun a job that followed \S*in\.csv/);
});

/** No `import` line and no file name shows the module. */
const LOADERS = `import importlib, importlib.util, os, sys
folder = os.path.join(os.path.dirname(__file__), 'LIB'.lower())
sys.path.append(folder)
def by_name():
    return importlib.import_module('RULES'.lower())
def by_path():
    spec = importlib.util.spec_from_file_location('found', os.path.join(folder, 'RULES.PY'.lower()))
    module = importlib.util.module_from_spec(spec)
    spec.loader.exec_module(module)
    return module
`;
const scoredBy = (module: string): string =>
  before(1).replace("'points': 1", `'points': ${module}.POINTS`);

const DYNAMIC_IMPORTS = [
  ['update', 'a step imports by name', scoredBy('by_name()')],
  ['a run that resumes', 'a step loads by path', scoredBy('by_path()')],
  ['run --from', 'the script loads by path', `rules = by_path()\n${scoredBy('rules')}`],
  [
    'update',
    'a function of the query imports',
    `import rainstorm
def points(price: int) -> int: return by_name().POINTS
query = "SELECT country, sum(points(price)) AS points FROM 'in.csv' GROUP BY 1"
totals = rainstorm.sql(query, follow=True, functions=[points])
${APPLY}`,
  ],
];

for (const [route, how, text] of DYNAMIC_IMPORTS) {
  test.serial(`${route} detects an edit of a module that ${how}`, async (t) => {
    t.timeout(600_000);
    const job = new EditedQuery(t, '');
    mkdirSync(job.place.path('lib'));
    job.place.write('lib/rules.py', 'POINTS = 1');
    job.place.write('q.py', LOADERS + text);
    job.start(RUN);
    await job.shows('DE|2 FR|1');
    job.place.write('lib/rules.py', 'POINTS = 10');
    await ROUTES[route](t, job, []);
    add(job, 'IT');
    await until(() => job.rows().includes('IT'), { what: 'the new row' });
    t.is(job.rows(), 'DE|20 FR|10 IT|10');
  });
}

test.serial('steps that pass changes to a query are not edited in place', async (t) => {
  t.timeout(600_000);
  const text = (least: number): string => `import rainstorm
c = rainstorm.jsonl('changes.log', follow=True)
@c.filter
def large(change):
    return (change['after'] or change['before'])['n'] >= ${least}
totals = rainstorm.sql('SELECT id, sum(n) AS n FROM c GROUP BY 1', c=c, changes=['c'], keys={'c': 'id'})
totals.to('history.jsonl')
${APPLY}`;
  const job = new EditedQuery(t, '');
  job.place.write('changes.log', '{"op": "c", "before": null, "after": {"id": 1, "n": 5}}\n');
  job.place.write('q.py', text(1));
  job.start(RUN);
  await job.shows('1|5');
  // The new filter would drop the deletion of that row.
  t.regex(await update(job, text(10)), /^2 .*cannot be rebuilt.*--keep-state/);
  t.regex(await update(job, text(10), '--keep-state'), /^0 /);
});
