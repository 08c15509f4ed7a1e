/** Savepoints, `rainstorm state` and moved projects. Results are compared with counts kept here. */
import { appendFileSync, cpSync, existsSync, renameSync, statSync, truncateSync } from 'node:fs';
import { DatabaseSync } from 'node:sqlite';
import test, { type ExecutionContext } from 'ava';
import { type Ending, type JobView, Leader } from '../../src/leader/index.ts';
import { oneLine } from '../helpers/one-line.ts';
import { until } from '../helpers/poll.ts';
import { startRainstorm } from '../helpers/processes.ts';
import { patched } from '../sim/patched.ts';
import { Place, type Running, range } from './helpers/place.ts';

const KEYS = 5;
const COUNT = `import rainstorm
s = rainstorm.jsonl()

@s.aggregate(key='k', emit='each')
def count(r, n=0):
    return n + 1

s.run()
`;
const FOLLOW = ['run', 'j.py', 'in.log', '--follow', '--to', 'out.txt', '--quiet'];

const records = (from: number, to: number): string =>
  range(from, to)
    .map((id) => `${JSON.stringify({ k: id % KEYS })}\n`)
    .join('');

/** What counting records `from` to `to` gives, sorted. */
const counts = (from: number, to: number): string[] =>
  range(from, to)
    .map((id) => `{"k": ${id % KEYS}, "count": ${Math.floor(id / KEYS) + 1}}`)
    .sort();

function project(t: ExecutionContext, count: number): Place {
  const place = new Place(t);
  place.write('j.py', COUNT);
  place.write('in.log', records(0, count));
  return place;
}

async function suspend(running: Running): Promise<void> {
  running.interrupt();
  await running.ended;
}

function start(t: ExecutionContext, place: Place, words: readonly string[]): Running {
  const running = place.start(words);
  t.teardown(() => suspend(running));
  return running;
}

test('a followed job moves to another folder with fewer tasks, and resumes there after a kill', async (t) => {
  const old = project(t, 20);
  const running = start(t, old, [...FOLLOW, '--tasks', '2']);
  await old.untilLines(20);
  t.is((await old.run(['state', 'j', 'count', '3'])).stdout, '{"key": 3, "state": 4}\n');
  t.regex(
    oneLine((await old.run(['state', 'j', 'total'])).stderr),
    /no stateful step total; choose one of count/,
  );
  appendFileSync(old.path('in.log'), records(20, 40));
  const saved = await old.run(['savepoint', 'j', 'j.sp', '--stop', '--json']);
  const cut: number = JSON.parse(saved.stdout).records;
  t.regex((await running.ended).stderr, /was stopped at a savepoint/);
  t.deepEqual(old.lines().sort(), counts(0, cut));
  await old.done(t, ['savepoint', 'j', 'again.sp']);
  t.is(statSync(old.path('again.sp')).mode & 0o777, 0o600, 'only its owner may read it');
  t.deepEqual(old.bytes('again.sp'), old.bytes('j.sp'));

  const place = project(t, 50);
  const words = [...FOLLOW, '--from', old.path('j.sp')];
  const killed = startRainstorm(t, words, { cwd: place.dir });
  await place.untilLines(50 - cut);
  await killed.kill('SIGKILL');
  appendFileSync(place.path('in.log'), records(50, 60));
  const resumed = start(t, place, words);
  await place.untilLines(60 - cut);
  await suspend(resumed);
  t.regex((await resumed.ended).stderr, /resumed at in.log line 51/);
  t.deepEqual(place.lines().sort(), counts(cut, 60));
});

/** Stops a job whose first record is answered just after the shell command `condition` succeeds. Returns the cut. */
async function stopInFlight(t: ExecutionContext, place: Place, condition: string): Promise<number> {
  const slowStart = `open(${JSON.stringify(place.path('waiting'))}, 'w').close()
    if r['k'] == n == 0:
        while os.system(${JSON.stringify(condition)}):
            time.sleep(0.05)
        time.sleep(0.3)
    return`;
  place.write('j.py', `import os, time\n${COUNT.replace('return', slowStart)}`);
  const stages = [{ name: 's', type: 'aggregate', run: 'j.py' }];
  const [sources, sink] = [[{ file: 'in.log', rate: 5 }], { file: 'out.txt', format: 'value' }];
  place.write('job.yaml', JSON.stringify({ name: 'j', sources, stages, sink }));
  const running = start(t, place, ['run', 'job.yaml']);
  await until(() => existsSync(place.path('waiting')), { what: 'the first record' });
  const saved = await place.run(['savepoint', 'j', 'j.sp', '--stop', '--json']);
  t.regex((await running.ended).stderr, /was stopped at a savepoint/);
  return JSON.parse(saved.stdout).records;
}

test('a job that is stopped at a savepoint has no results of the records that were in flight', async (t) => {
  const place = project(t, 2000);
  const isWritten = `grep -rqs "RainStorm savepoint" ${place.path('.rainstorm/hydfs')}`;
  const cut = await stopInFlight(t, place, isWritten);
  t.deepEqual(place.lines().sort(), counts(0, cut));
});

test.serial(
  'a planted bug is detected: a job is cancelled at a savepoint without a pause',
  async (t) => {
    const place = project(t, 2000);
    async function cancelAtOnce(this: Leader, job: string, ending: Ending): Promise<boolean> {
      place.write('checked', '');
      await place.untilLines(1); // as if the request to cancel were slow
      await this.stop(job, 'now', ending);
      return true;
    }
    t.teardown(patched(Leader, 'cancelIf', () => cancelAtOnce));
    const cut = await stopInFlight(t, place, `test -e ${place.path('checked')}`);
    t.true(place.lines().length > cut);
  },
);

test('a savepoint does not wait for a slow step to process a whole file', async (t) => {
  t.timeout(600_000);
  const total = 4000;
  const place = project(t, total);
  place.write('j.py', `import time\n${COUNT.replace('return', 'time.sleep(0.05)\n    return')}`);
  const words = FOLLOW.filter((word) => word !== '--follow');
  const running = start(t, place, words);
  await place.untilLines(1);
  await place.done(t, ['savepoint', 'j', 'j.sp', '--stop']);
  t.regex((await running.ended).stderr, /was stopped at a savepoint/);
  t.true(place.lines().length < total);
  place.write('j.py', COUNT);
  await place.done(t, [...words, '--from', 'j.sp']);
  t.deepEqual(place.lines().sort(), counts(0, total));
});

test('a savepoint that does not fit is refused, and changes nothing', async (t) => {
  const place = project(t, 20);
  const running = start(t, place, FOLLOW);
  await place.untilLines(20);
  t.regex((await place.run(['savepoint', 'j', 'no/j.sp'])).stderr, /the folder no does not exist/);
  t.regex((await place.run(['savepoint', 'j', 'j.sp'])).stderr, /produces all later results again/);
  const { length } = place.bytes();
  appendFileSync(place.path('in.log'), records(20, 30));
  await place.untilLines(30);
  await suspend(running);
  const refuses = async (pattern: RegExp, ...options: string[]): Promise<void> => {
    const before = place.text();
    const { code, stderr } = await place.run([...FOLLOW, '--from', 'j.sp', ...options]);
    t.regex(oneLine(stderr), pattern);
    t.deepEqual([code, place.text()], [2, before]);
  };
  await refuses(/did not start from it/);
  await refuses(new RegExp(`truncate -s ${length}`), '--restart');
  truncateSync(place.path('out.txt'), length);
  place.write('j.py', COUNT.replace("key='k'", "key='other'"));
  await refuses(/the state of count does not fit the code/, '--restart');
  place.write('j.py', COUNT.replace('def count', 'def renamed'));
  await refuses(/add was='count'/, '--restart');
  place.write('j.py', COUNT);
  place.write('in.log', records(0, 19));
  await refuses(/in.log does not begin with what the job had read/, '--restart');
  place.write('in.log', records(0, 30));
  const whole = place.bytes('j.sp');
  place.write('j.sp', whole.subarray(0, -1));
  await refuses(/it is truncated/, '--restart');
  place.write('j.sp', whole);

  start(t, place, [...FOLLOW, '--from', 'j.sp', '--restart']);
  await place.untilLines(30);
  t.deepEqual(place.lines().sort(), counts(0, 30));
});

test('a killed job is saved, and continues its CSV file and its table with more tasks', async (t) => {
  const total = 2000;
  const place = project(t, total);
  const job = (rate: number, tasks: number): void => {
    place.write(
      'job.yaml',
      JSON.stringify({
        ...{ name: 'j', sources: [{ file: 'in.log', rate }] },
        stages: [{ name: 's', type: 'aggregate', run: 'j.py', tasks }],
        sinks: [
          { name: 'all', from: ['s'], file: 'all.csv', format: 'csv' },
          { name: 'last', from: ['s'], file: 'last.txt', format: 'value', keep: 'last' },
        ],
      }),
    );
  };
  job(20, 1);
  const killed = startRainstorm(t, ['run', 'job.yaml'], { cwd: place.dir });
  await place.untilLines(10, 'all.csv');
  await killed.kill('SIGKILL');
  await place.done(t, ['savepoint', 'j', 'j.sp', '--stop']);

  job(0, 2);
  await place.done(t, ['run', 'job.yaml', '--from', 'j.sp']);
  const [header, ...rows] = place.lines('all.csv');
  t.is(header, 'k,count');
  t.deepEqual(
    rows.map((row) => row.replace(/(\d+),(\d+)/, '{"k": $1, "count": $2}')).sort(),
    counts(0, total),
  );
  t.deepEqual(place.lines('last.txt').sort(), counts(total - KEYS, total));
});

test('state that only the operator knows is refused', async (t) => {
  const place = project(t, 5);
  const sources = [{ file: 'in.log', follow: true }];
  start(
    t,
    place,
    place.job({ sources, stages: [{ name: 'n', type: 'aggregate', run: 'count_by_key' }] }),
  );
  await place.untilLines(5);
  const { code, stderr } = await place.run(['savepoint', 'job', 'j.sp']);
  t.regex(stderr, /the state of n exists only inside its process/);
  t.deepEqual([code, place.files().filter((name) => name.startsWith('j.sp'))], [2, []]);
});

test('a copy of a project resumes, and leaves the original alone', async (t) => {
  const old = project(t, 10);
  const running = start(t, old, FOLLOW);
  await old.untilLines(10);
  await suspend(running);
  const place = new Place(t);
  cpSync(old.dir, place.dir, { recursive: true });
  appendFileSync(place.path('in.log'), records(10, 15));
  const resumed = start(t, place, FOLLOW);
  await place.untilLines(15);
  await place.done(t, ['stop', 'j']);
  await resumed.ended;
  t.deepEqual([old.lines().sort(), place.lines().sort()], [counts(0, 10), counts(0, 15)]);
});

test('a copied or moved project writes to its own SQLite database', async (t) => {
  const words = FOLLOW.with(FOLLOW.indexOf('out.txt'), 'sqlite:out.db/counts');
  const rows = (place: Place): unknown => {
    const database = new DatabaseSync(place.path('out.db'), { readOnly: true, timeout: 60_000 });
    try {
      return database.prepare('SELECT count(*) AS n FROM counts').get()?.n;
    } finally {
      database.close();
    }
  };
  const deliver = async (place: Place, count: number): Promise<void> => {
    const running = start(t, place, words);
    const isDelivered = async (): Promise<boolean> => {
      const { code, stdout } = await place.run(['jobs', '--json']);
      const jobs: JobView[] = code === 0 ? JSON.parse(stdout) : [];
      return jobs[0]?.stages.at(-1)?.counts.delivered === count;
    };
    await until(isDelivered, { what: `${count} rows` });
    await suspend(running);
  };
  const old = project(t, 10);
  await deliver(old, 10);
  const place = new Place(t);
  cpSync(old.dir, place.dir, { recursive: true });
  appendFileSync(place.path('in.log'), records(10, 15));
  await deliver(place, 15);
  t.deepEqual([rows(old), rows(place)], [10, 15]);

  const moved = new Place(t);
  renameSync(place.dir, moved.dir);
  t.regex((await moved.run(['state', 'j', 'count'])).stderr, /resume the job there first/);
  appendFileSync(moved.path('in.log'), records(15, 20));
  await deliver(moved, 20);
  t.is(rows(moved), 20);
});

test('a join keeps its watermarks and reloads its table when a source is added before the others', async (t) => {
  const place = new Place(t);
  const script = (first: string, last: string): string => `import rainstorm
${first}
s = rainstorm.jsonl('logs/*.log', follow=True).timed('at', late='0s')
names = rainstorm.jsonl('names.jsonl')

@s.join(names, key='k')
def named(r, name):
    return {'at': r['at'], 'name': name['name']}

s.to('out.jsonl')
${last}
rainstorm.run()
`;
  const log = (...times: number[]): string =>
    times.map((at) => `{"k": 1, "at": ${1_800_000_000 + at}}\n`).join('');
  place.write('j.py', script('', ''));
  place.write('names.jsonl', '{"k": 1, "name": "saved"}\n');
  place.write('logs/a.log', log(1, 7));
  place.write('logs/b.log', log(2, 3));
  const running = start(t, place, ['run', 'j.py']);
  await place.untilLines(3, 'out.jsonl');
  await place.done(t, ['savepoint', 'j', 'j.sp', '--stop']);
  await running.ended;

  place.write('names.jsonl', '{"k": 1, "name": "edited"}\n');
  place.write('more.jsonl', '{"new": true}\n');
  place.write('j.py', script("more = rainstorm.jsonl('more.jsonl')", "more.to('copy.jsonl')"));
  appendFileSync(place.path('logs/a.log'), log(9));
  appendFileSync(place.path('logs/b.log'), log(4, 10));
  start(t, place, ['run', 'j.py', '--from', 'j.sp', '--tasks', '2']);
  await place.untilLines(6, 'out.jsonl');
  await place.untilLines(1, 'copy.jsonl');
  const expected = [1, 2, 3, 4, 7, 9].map(
    (at) => `{"at": ${1_800_000_000 + at}, "name": "${at <= 3 ? 'saved' : 'edited'}"}`,
  );
  t.deepEqual(place.lines('out.jsonl'), expected);
});
