/** Whole jobs over `files()` and other tables. */
import { renameSync, rmSync } from 'node:fs';
import test from 'ava';
import { between, seededRandom, systemClock } from '../../../src/core/index.ts';
import type { JobHealth } from '../../../src/health/index.ts';
import { DataPlace } from '../../../src/page/index.ts';
import { Viewer } from '../../../src/page/viewer.ts';
import { Place } from '../../e2e/helpers/place.ts';
import { until } from '../../helpers/poll.ts';
import { rainstorm, startRainstorm } from '../../helpers/processes.ts';
import { scaled } from '../../helpers/soak.ts';
import { embedded, indexScript, started, untilRows } from './indexed-folder.ts';

test('an index follows its folder through edits, a pause and updates, and embeds each text once', async (t) => {
  const place = new Place(t);
  place.write('docs/a.md', 'one\n\ntwo');
  place.write('docs/b.md', 'two');
  place.write('index.py', indexScript(place));
  let job = started(t, place, ['run', 'index.py']);
  const expect = (...rows: string[]) => untilRows(place, rows, { log: () => job.stderr() });
  await expect('docs/a.md 0 one ONE', 'docs/a.md 1 two TWO', 'docs/b.md 0 two TWO');
  place.write('docs/a.md', 'three');
  renameSync(place.path('docs/b.md'), place.path('docs/c.md'));
  await expect('docs/a.md 0 three THREE', 'docs/c.md 0 two TWO');

  job.interrupt();
  await job.ended;
  rmSync(place.path('docs/a.md'));
  place.write('docs/d.md', 'one\n\nbad');
  place.write('docs/e.md', Buffer.from([0xff]));
  job = started(t, place, ['run', 'index.py']);
  await expect('docs/c.md 0 two TWO');

  place.write('index.py', indexScript(place, { first: 1 }).replace("'bad'", "'worse'"));
  await place.done(t, ['update', 'index']);
  await expect('docs/c.md 1 two TWO', 'docs/d.md 1 one ONE', 'docs/d.md 2 bad BAD');
  t.regex((await place.run(['dlq', 'ls', 'index'])).stdout, /not valid utf-8/);
  t.regex(await place.done(t, ['dlq', 'retry', 'index']), /will retry 1 record/);
  await place.run(['stop', 'index']);
  await job.ended;
  t.regex((await place.run(['verify', 'index'])).stdout, /PROVED/);
  t.deepEqual(embedded(place), ['one', 'two', 'three', 'bad']);
});

for (let seed = 0; seed < scaled(1, 20); seed++) {
  test(`an index ends as in a fresh run after random edits, kills, updates and a restore (${seed})`, async (t) => {
    const place = new Place(t);
    const random = seededRandom(seed);
    const pick = (count: number): number => between(random, 0, count);
    const docs = new Map<string, string>();
    const change = (): void => {
      const [path, other] = [`docs/${pick(20)}.md`, `docs/${20 + pick(5)}.md`];
      const text = docs.get(path);
      docs.delete(path);
      const kind = (['edit', 'edit', 'delete', 'rename'] as const)[pick(4)];
      if (text === undefined || kind === 'edit') {
        docs.set(path, Array.from({ length: 1 + pick(3) }, () => `w${pick(50)}`).join('\n\n'));
        place.write(path, docs.get(path) ?? '');
      } else if (kind === 'delete') {
        rmSync(place.path(path));
      } else {
        renameSync(place.path(path), place.path(other));
        docs.set(other, text);
      }
    };
    const changeSome = (): void => {
      for (let left = 8; left > 0; left--) change();
    };
    for (let round = 0; round < 4; round++) {
      const first = round % 3 === 0 ? 0 : 1;
      const rows = () =>
        [...docs].flatMap(([path, text]) =>
          text.split('\n\n').map((word, n) => `${path} ${n + first} ${word} ${word.toUpperCase()}`),
        );
      changeSome();
      place.write('index.py', indexScript(place, { first }));
      const scale = round < 3 ? ['--tasks', '2'] : ['--tasks', '3', '--from', 'index.savepoint'];
      const job = startRainstorm(t, ['run', 'index.py', ...scale], { cwd: place.dir });
      await untilRows(place, rows(), { log: () => job.stderr() });
      changeSome();
      await untilRows(place, rows(), { log: () => job.stderr() });
      // The kill comes while the model has the first of these texts, or soon after.
      docs.set(`docs/last${round}.md`, `last${round}`);
      place.write(`docs/last${round}.md`, `last${round}`);
      changeSome();
      await until(() => embedded(place).includes(`last${round}`), { what: 'the call' });
      if (round === 2) await place.done(t, ['savepoint', 'index', 'index.savepoint', '--stop']);
      await (round === 2 ? job.ended : job.kill('SIGKILL'));
    }
    // Only a kill repeats calls, and none comes between the savepoint and its restore.
    t.is(embedded(place).filter((text) => text === 'last2').length, 1);
  });
}

test('a query reads files(), once or as a changing table', async (t) => {
  const place = new Place(t);
  place.write('docs/a.md', 'one');
  place.write('docs/sub/b.md', Buffer.from([0xff, 0]));
  const once = await place.run([
    'sql',
    "SELECT path, hex(bytes) AS h FROM files('docs', bytes := true)",
  ]);
  t.is(
    once.stdout,
    '{"path":"docs/a.md","h":"6F6E65"}\n{"path":"docs/sub/b.md","h":"FF00"}\n',
    once.stderr,
  );
  t.regex((await place.run(['sql', "FROM files('docs/*.dm')"])).stderr, /no file matches/);
  const query = "SELECT count(*) AS n, sum(length(text)) AS letters FROM files('docs/*.md')";
  const job = started(t, place, ['sql', query, '--follow', '-o', 'sqlite:search.db/sizes']);
  const expect = (row: string) => untilRows(place, [row], { table: 'sizes', log: job.stderr });
  await expect('1 3');
  place.write('docs/a.md', 'seven');
  place.write('docs/c.md', 'x');
  await expect('2 6');
  rmSync(place.path('docs/a.md'));
  await expect('1 1');
  job.interrupt();
  await job.ended;
});

test('steps over a table feed a query and follow one, and an edit of them needs no rebuild', async (t) => {
  const place = new Place(t);
  const script = (convert: string): string => `import rainstorm
docs = rainstorm.files('docs', follow=True)

@docs.transform
def words(doc):
    for word in doc['text'].split():
        yield {'word': word.${convert}()}

counts = rainstorm.table(rainstorm.sql('SELECT word, count(*) AS n FROM docs GROUP BY 1', docs=docs))
counts.filter(lambda row: row['n'] > 1)
counts.transform(lambda row: {'word': row['word'], 'stars': '*' * row['n']})
counts.to('sqlite:search.db/stars', key='word')
rainstorm.run()
`;
  place.write('docs/a', 'a a b');
  place.write('count.py', script('lower'));
  const job = started(t, place, ['run', 'count.py']);
  const expect = (...rows: string[]) => untilRows(place, rows, { table: 'stars', log: job.stderr });
  await expect('a **');
  place.write('docs/b', 'a b');
  await expect('a ***', 'b **');
  place.write('docs/a', 'b');
  await expect('b **');
  place.write('count.py', script('upper'));
  const update = await place.run(['update', 'count']);
  t.regex(update.stdout, /is running revision 2/, update.stderr);
  await expect('B **');
  await place.run(['stop', 'count']);
  t.is((await job.ended).code, 0);
});

test('a folder that is not followed gives its rows once, with their types', async (t) => {
  const place = new Place(t);
  place.write('docs/a.bin', Buffer.from([1, 2]));
  const step = "lambda file: [file['path'], list(file['bytes']), type(file['modified']).__name__]";
  place.write(
    'once.py',
    `import rainstorm\nrainstorm.files('docs', bytes=True).transform(${step}).run()\n`,
  );
  const { stdout, stderr } = await rainstorm(t, ['run', 'once.py'], { cwd: place.dir });
  t.is(stdout, '["docs/a.bin", [1, 2], "datetime"]\n', stderr);
});

test('status and the web UI show a step that waits out an outage, which makes no dead letter', async (t) => {
  const place = new Place(t);
  place.write('in.txt', 'alert\n');
  place.write(
    'alerts.py',
    `import os, rainstorm
alerts = rainstorm.lines('in.txt')

@alerts.transform
def send(alert):
    if not os.path.exists(${JSON.stringify(place.path('up'))}):
        raise rainstorm.Unavailable('HTTP 503', retry_after=0.1)
    return alert

alerts.run()
`,
  );
  const job = started(t, place, ['run', 'alerts.py']);
  const status = async () => (await place.run(['status', 'alerts'])).stdout;
  await until(() => job.stderr().includes('HTTP 503'), { what: 'the outage' });
  t.regex(await status(), /waiting for the step send \(HTTP 503\)/);
  const [{ health }] = await place.list<{ health: JobHealth }[]>('jobs');
  t.deepEqual(health.keepingUp, { answer: 'no', reason: 'outage' });
  const data = new DataPlace(place.path('.rainstorm'), true, systemClock);
  t.teardown(() => data.close());
  const viewer = new Viewer({ place: data, clock: systemClock, mayStop: false, reach: () => '' });
  const { answers, jobs } = await viewer.view();
  t.like(answers[1], { says: 'No, alerts is paused', isBad: true });
  t.regex(jobs[0].warning, /aiting for the step send \(HTTP 503\)/);
  place.write('up', '');
  t.like(await job.ended, { code: 0, stdout: 'alert\n' });
});
