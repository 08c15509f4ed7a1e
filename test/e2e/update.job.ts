/** `rainstorm update` of a job that follows a log. Results are compared with counts kept here. */
import { appendFileSync } from 'node:fs';
import test, { type ExecutionContext } from 'ava';
import type { JobView } from '../../src/leader/index.ts';
import { placesOfUpdates } from '../crash/failpoint-plan.ts';
import { oneLine } from '../helpers/one-line.ts';
import { startRainstorm } from '../helpers/processes.ts';
import { type Ended, Place, type Running, range } from './helpers/place.ts';

const KEYS = 5;
const file = (steps: string): string =>
  `import rainstorm\ns = rainstorm.jsonl()\n${steps}\ns.run()\n`;
const COUNT = `@s.aggregate(key='k', emit='each')\ndef count(r, n=0):\n    return n + 1`;
const counting = (options: string): string =>
  `@s.aggregate(key='k', emit='each', ${options})\ndef tally(r, n={'n': 0}):\n    return {'n': n['n'] + 1}`;
const UPGRADED = counting("was='count', version=2, upgrade=lambda n, version: {'n': n}");

class Followed {
  readonly place: Place;
  #records = 0;

  constructor(t: ExecutionContext, steps: string, stage: object = {}) {
    this.place = new Place(t);
    this.edit(steps);
    this.place.write('in.log', '');
    this.describe(stage);
  }

  describe(stage: object): void {
    this.place.job({
      sources: [{ file: 'in.log', follow: true }],
      stages: [{ name: 's', type: 'aggregate', run: 's.py', ...stage }],
      sink: { file: 'out.txt', format: 'value' },
    });
  }

  edit(steps: string): void {
    this.place.write('s.py', file(steps));
  }

  start(t: ExecutionContext, ...options: string[]): Running {
    const running = this.place.start(['run', 'job.yaml', '--quiet', ...options]);
    t.teardown(() => suspend(running));
    return running;
  }

  add(count: number): void {
    const ids = range(this.#records, this.#records + count);
    this.#records += count;
    const lines = ids.map((id) => `${JSON.stringify({ id, k: id % KEYS, odd: id % 2 })}\n`);
    appendFileSync(this.place.path('in.log'), lines.join(''));
  }

  async feed(count: number): Promise<void> {
    this.add(count);
    await this.place.untilLines(this.#records);
  }

  update(...options: string[]): Promise<Ended> {
    return this.place.run(['update', 'job', ...options]);
  }

  results(): { k: number; odd?: number; count?: number; tally?: { n: number } }[] {
    return this.place.lines().map((line) => JSON.parse(line));
  }

  /** Each key has been counted 1, 2, 3, ... up to the number of its records. */
  isExact(t: ExecutionContext): void {
    for (const key of range(0, KEYS)) {
      const counts = this.results().filter(({ k }) => k === key);
      const expected = range(1, this.#records / KEYS + 1);
      t.deepEqual(
        counts.map(({ count, tally }) => count ?? tally?.n),
        expected,
      );
    }
  }
}

async function suspend(running: Running): Promise<void> {
  running.interrupt();
  await running.ended;
}

test('a step with two tasks is renamed and upgraded while records flow', async (t) => {
  const job = new Followed(t, COUNT, { tasks: 2 });
  const running = job.start(t);
  await job.feed(50);
  const scaled = await job.place.run(['scale', 'job', 's', '3']);
  t.regex(scaled.stderr, /cannot scale s while it runs, because the state of this aggregate/);
  job.edit(`s.filter(lambda r: True)\n${UPGRADED}`);
  const updating = job.update();
  job.add(5000);
  const { code, stdout, stderr } = await updating;
  t.is(code, 0, stderr);
  t.regex(stdout, /^job job \(\w{8}\) is running revision 2\n$/);
  await job.feed(50);
  t.true(
    job
      .results()
      .slice(-50)
      .every(({ tally }) => tally !== undefined),
  );
  const [{ events }] = await job.place.list<JobView[]>('jobs');
  t.is(events.filter(({ kind }) => kind === 'job-updated').length, 1);

  // The snapshot after the update has retired the old name and version.
  await suspend(running);
  job.edit(counting('version=2'));
  job.start(t);
  await job.feed(50);
  job.isExact(t);
  t.is((await job.place.run(['verify', 'job'])).code, 0);
});

test('code that does not load or fit is refused, and the old code keeps running', async (t) => {
  const job = new Followed(t, COUNT);
  job.start(t);
  await job.feed(10);
  const refusals: readonly (readonly [steps: string, says: RegExp, ...options: string[]])[] = [
    [`import no_such_module\n${COUNT}`, /No module named 'no_such_module'/],
    [COUNT.replace("'k'", "'odd'"), /count in s\.py.*the key \(odd\).*--drop-state count/],
    [counting("name='other'"), /has been removed.*was='count'/],
    [counting("was='count', version=2"), /version=2 has no upgrade= function/],
    [UPGRADED.replace("{'n': n}", "n['n']"), /upgrade= raised TypeError: .* for the key \d/],
    [`${COUNT}\ns.branch().to('copy.jsonl')`, /it adds the sink copy.*`rainstorm savepoint`/s],
    [COUNT, /no stateful step of that name \(it has count\)/, '--drop-state', 'cuont'],
  ];
  for (const [steps, says, ...options] of refusals) {
    job.edit(steps);
    const { code, stderr } = await job.update(...options);
    t.not(code, 0);
    t.regex(oneLine(stderr), says);
    t.regex(stderr, /keeps running its old code/);
  }
  await job.feed(10);
  job.isExact(t);
  const [{ events }] = await job.place.list<JobView[]>('jobs');
  t.is(events.filter(({ kind }) => kind === 'job-started').length, 1);
});

test('--drop-state empties one step once, in an update and in a resumed run', async (t) => {
  const job = new Followed(t, `s.unique('id')\n${COUNT}`);
  let running = job.start(t);
  await job.feed(10);
  job.edit(`s.unique('id')\n${COUNT.replace("'k'", "'odd'")}`);
  t.regex((await job.update('--drop-state', 'count')).stderr, /the state of count is dropped/);
  appendFileSync(job.place.path('in.log'), '{"id": 0, "odd": 0}\n'); // still a duplicate
  const next = async (): Promise<(number | undefined)[]> => {
    await job.feed(2);
    return job
      .results()
      .slice(-2)
      .map(({ count }) => count);
  };
  t.deepEqual(await next(), [1, 1]);
  await suspend(running);
  running = job.start(t);
  t.deepEqual(await next(), [2, 2]);
  await suspend(running);
  job.start(t, '--drop-state', 'count');
  t.deepEqual(await next(), [1, 1]);
});

test('a job file may change arguments, and other settings are refused by name', async (t) => {
  const steps = COUNT.replace('n + 1', 'n + int(__import__("sys").argv[1])');
  const job = new Followed(t, steps, { args: ['1'] });
  const running = job.start(t);
  await job.feed(5);
  job.describe({ args: ['10'] });
  await job.place.done(t, ['update', 'job.yaml']);
  await job.feed(5);
  t.is(job.results().at(-1)?.count, 11);
  job.describe({ args: ['10'], tasks: 2 });
  const difference = /stages\[0\]\.tasks was 1 and is now 2/;
  t.regex(oneLine((await job.place.run(['update', 'job.yaml'])).stderr), difference);
  await suspend(running);
  t.regex(oneLine((await job.place.run(['run', 'job.yaml'])).stderr), difference);
  job.describe({ args: ['10'] });
  job.start(t);
  await job.feed(5);
  t.is(job.results().at(-1)?.count, 21);
});

test('a script of the line protocol is started before it replaces the old one', async (t) => {
  const job = new Followed(t, '', { type: 'transform' });
  const script = (value: string): string => `import sys
for key in sys.stdin:
    next(sys.stdin)
    print('forward', key.rstrip(), 'value: ${value}', sep='\\n', flush=True)
`;
  job.place.write('s.py', script('old'));
  job.start(t);
  await job.feed(1);
  job.place.write('s.py', `import no_such_module\n${script('broken')}`);
  t.regex((await job.update()).stderr, /keeps running its old code.*no_such_module/s);
  await job.feed(1);
  job.place.write('s.py', script('new'));
  await job.place.done(t, ['update', 's.py', '--name', 'job']);
  await job.feed(1);
  t.deepEqual(job.place.lines(), ['old', 'old', 'new']);
});

for (const failpoint of placesOfUpdates) {
  test(`nothing is lost or repeated when the engine is killed at ${failpoint}`, async (t) => {
    const job = new Followed(t, COUNT);
    const cwd = job.place.dir;
    const env = { RAINSTORM_FAILPOINT: failpoint };
    const killed = startRainstorm(t, ['run', 'job.yaml', '--quiet'], { cwd, env });
    await job.feed(50);
    job.edit(UPGRADED);
    job.add(2000);
    const updated = await job.update();
    t.is((await killed.ended).signal, 'SIGKILL');
    t.regex(updated.stdout, /is updated to revision 2, and is suspended/, updated.stderr);
    job.start(t);
    await job.feed(50);
    job.isExact(t);
  });
}

test('--drop-state is not advised where it would not help', async (t) => {
  const steps = (kind: string): string =>
    `class ${kind}(dict): pass\ns.transform(${kind})\ns.timed(lambda r: 1800000000 + r['id'], late='4s')`;
  const job = new Followed(t, steps('Visit'));
  job.start(t);
  job.add(10);
  await job.place.untilLines(5);
  job.edit(steps('Renamed'));
  t.regex(oneLine((await job.update()).stderr), /cannot load .* with --drop-state timed, or run/);
  const { stderr } = await job.update('--drop-state', 'timed');
  t.regex(
    oneLine(stderr),
    /cannot load the stored state of timed .*`\), or run the job from the start/,
  );
});
