/** The cookbook's appends to Delta and Iceberg are exactly-once, with the real libraries. */
import { execFileSync, spawnSync } from 'node:child_process';
import { appendFileSync } from 'node:fs';
import { delimiter, join } from 'node:path';
import type { ExecutionContext } from 'ava';
import { present } from '../../src/core/index.ts';
import { readPage } from '../../src/manual/index.ts';
import { Place, range } from '../e2e/helpers/place.ts';
import { until } from '../helpers/poll.ts';
import { projectRoot, startProcess, startRainstorm } from '../helpers/processes.ts';
import { testUnless } from '../helpers/skip.ts';
import { problemsOf, stepsOf } from './examples.ts';
import { LAKE_RECIPE } from './pages.ts';

const installer = join(projectRoot, 'test/servers/table-formats.sh');
const missing =
  spawnSync(installer, ['check']).status === 0
    ? null
    : 'deltalake and pyiceberg are not installed; run test/servers/table-formats.sh install';
const bin = execFileSync(installer, ['bin']).toString().trim();
const env = { PATH: [bin, process.env.PATH].join(delimiter), PYTHON: join(bin, 'python3') };

const [section] = present(LAKE_RECIPE.exec(readPage('cookbook')), 'the cookbook has the recipe');
const [events, ...steps] = stepsOf(section);
const [recipe] = steps.flatMap((step) => (step.kind === 'file' ? [step.text] : []));

/** A float cannot hold this price. */
const PRICE = '1234567890123456.78';
const COUNT = 100;

/** Both functions commit their first batch. Then they kill the engine and themselves, before either has answered. */
const KILLS = `import functools, os, signal, time

ENGINE = os.getppid()

def killed_once(append):
    @functools.wraps(append)
    def call(records, number):
        log = f'{append.__name__}.calls'
        is_first = not os.path.exists(log)
        append(records, number)
        with open(log, 'a') as file:
            print(number, records[-1]['id'], file=file)
        if is_first:
            while not all(os.path.exists(name) and os.path.getsize(name) for name in ('delta.calls', 'iceberg.calls')):
                time.sleep(0.05)
            try:
                os.kill(ENGINE, signal.SIGKILL)
            finally:
                os.kill(os.getpid(), signal.SIGKILL)
    return call

delta, iceberg = killed_once(delta), killed_once(iceberg)
`;

/** Prints, for each table, the number of rows and of ids, and the distinct other values. */
const SUMMARY = `from lake import *
catalog = load_catalog('local', uri='sqlite:///catalog.db', warehouse='warehouse')
for rows in DeltaTable('sales').to_pyarrow_table(), catalog.load_table('shop.sales').scan().to_arrow():
    print(len(rows), len(rows['id'].unique()), *rows['price'].unique(), *rows['at'].unique())
`;

/** The second call of a batch commits after the first has checked the number, and before it commits. */
const OVERLAP = `import types, pyarrow, lake

for append in lake.delta, lake.iceberg:
    def overtaken(records, schema):
        lake.pa = pyarrow
        append(records, 2)
        return pyarrow.Table.from_pylist(records, schema)

    append([{'id': 1}], 1)
    lake.pa = types.SimpleNamespace(Table=types.SimpleNamespace(from_pylist=overtaken))
    try:
        append([{'id': 2}], 2)
    except Exception as error:
        print(type(error).__name__)
`;

async function python(t: ExecutionContext, place: Place, script: string): Promise<string> {
  const options = { cwd: place.dir, env: { ...env, PYTHONPATH: join(projectRoot, 'operators') } };
  const ended = await startProcess(t, [env.PYTHON, '-c', script], options).ended;
  t.is(ended.code, 0, ended.stderr);
  return ended.stdout;
}

testUnless(missing, 'the recipe prints what the cookbook shows', async (t) => {
  t.deepEqual(await problemsOf(t, [events, ...steps], env), []);
});

testUnless(missing, 'a batch whose answer a kill has lost is appended once', async (t) => {
  const place = new Place(t);
  const sale = (id: number): string =>
    `{"id": ${id}, "type": "buy", "price": ${PRICE}, "at": "2026-01-31T22:10:00Z"}\n`;
  place.write(
    'events.jsonl',
    range(0, COUNT / 2)
      .map(sale)
      .join(''),
  );
  const followed = recipe.replace(', types=', ', follow=True, types=').replaceAll('1min', '200ms');
  place.write('lake.py', followed.replace(/^(?=sales = )/m, KILLS));
  const run = () => startRainstorm(t, ['run', 'lake.py', '--quiet'], { cwd: place.dir, env });
  const killed = await run().ended;
  t.is(killed.signal, 'SIGKILL', killed.stderr);

  // The repeated batch must not gain these rows, because the functions skip it.
  appendFileSync(
    join(place.dir, 'events.jsonl'),
    range(COUNT / 2, COUNT)
      .map(sale)
      .join(''),
  );
  const resumed = run();
  const calls = () => ['delta', 'iceberg'].map((name) => place.lines(`${name}.calls`));
  await until(() => calls().every((lines) => lines.at(-1)?.endsWith(` ${COUNT - 1}`)), {
    what: 'the last row in both tables',
  });
  await resumed.kill('SIGINT');
  t.is((await resumed.ended).code, 0, resumed.stderr());
  for (const [first, second] of calls()) t.is(second, first);
  const expected = `${COUNT} ${COUNT} ${PRICE} 2026-01-31 22:10:00+00:00\n`;
  t.is(await python(t, place, SUMMARY), expected.repeat(2));
});

testUnless(missing, 'of two overlapping calls with one batch, one fails', async (t) => {
  const place = new Place(t);
  place.write('lake.py', recipe);
  t.is(
    await python(t, place, OVERLAP + SUMMARY),
    'CommitFailedError\nCommitFailedException\n2 2 None None\n2 2 None None\n',
  );
});
