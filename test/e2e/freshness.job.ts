import { appendFileSync, existsSync, mkdirSync } from 'node:fs';
import test, { type ExecutionContext } from 'ava';
import { parseJobFile, specFingerprint } from '../../src/job/index.ts';
import { until } from '../helpers/poll.ts';
import { scaled } from '../helpers/soak.ts';
import {
  addUntilOneWaits,
  type CountingJob,
  jobView,
  lastTotal,
  untilCurrent,
  untilResting,
} from './helpers/freshness.ts';
import { Place, type Running } from './helpers/place.ts';

delete process.env.RAINSTORM_FRESHNESS;

const TOTAL = "SELECT sum(n)::INT AS total FROM 'in.jsonl'";

/** The job of `total.sql`, whose input begins with the number 1. */
class Total {
  readonly place: Place;
  readonly #t: ExecutionContext;

  constructor(t: ExecutionContext, query = TOTAL) {
    this.#t = t;
    this.place = new Place(t);
    this.place.write('total.sql', query);
    this.place.write('in.jsonl', '{"n":1}\n');
  }

  start(...options: string[]): Running {
    const running = this.place.start([
      'run',
      'total.sql',
      '--follow',
      '--to',
      'out.jsonl',
      ...options,
    ]);
    this.#t.teardown(async () => {
      if (!this.#t.passed) this.#t.log(running.stderr());
      running.interrupt();
      await running.ended;
    });
    return running;
  }

  /** Starts the job, and returns once a first change has begun a rest of an hour. */
  async startResting(): Promise<Running> {
    const running = this.start('--freshness', '1h');
    await this.reaches(1);
    await untilCurrent(this.place);
    this.add(1);
    await this.reaches(2);
    return running;
  }

  add(n: number, times = 1): void {
    appendFileSync(this.place.path('in.jsonl'), `{"n":${n}}\n`.repeat(times));
  }

  get shown(): number | undefined {
    if (!existsSync(this.place.path('out.jsonl'))) return undefined;
    return lastTotal(this.place.text('out.jsonl'));
  }

  counting(addRow: () => unknown = () => this.add(1)): CountingJob {
    return {
      addRow: async () => addRow(),
      shown: async () => this.shown,
      view: () => jobView(this.place),
    };
  }

  async reaches(total: number): Promise<void> {
    await until(() => this.shown === total, { what: `the total ${total}` });
  }
}

test('a trickle rests until the freshness is lowered, which does not restart the job', async (t) => {
  const job = new Total(t);
  await job.startResting();
  job.add(10);
  job.add(100);
  const resting = await untilResting(job.place);
  t.is(resting.freshnessMs, 3_600_000);
  t.is(job.shown, 2);

  const dryRun = ['update', 'total', '--freshness', '5s', '--dry-run'];
  t.regex((await job.place.run([...dryRun, '--keep-state'])).stdout, /freshness would become 5s$/m);
  job.place.write('total.sql', 'an edit that is not applied');
  t.regex((await job.place.run(dryRun)).stdout, /would become 5s, and it keeps its code/);
  const updated = await job.place.run(['update', 'total', '--freshness', '0']);
  t.regex(updated.stdout, /has a freshness of 0, and keeps its code/);
  await job.reaches(112);
  t.like(await untilCurrent(job.place), { job: resting.job, freshnessMs: 0 });
  const tasks = await job.place.list<{ epoch: number }[]>('tasks');
  t.deepEqual(new Set(tasks.map(({ epoch }) => epoch)), new Set([1]));
});

test('a backlog, a savepoint, an update and a stop do not wait for the rest', async (t) => {
  const job = new Total(t);
  const running = await job.startResting();
  const commands = [
    ['savepoint', 'total', 'saved'],
    ['update', 'total'],
    ['stop', 'total'],
  ];
  let total = await addUntilOneWaits(job.counting(), 2);
  job.add(1, 100_000);
  total += 100_000;
  await job.reaches(total);
  for (const command of commands) {
    total = await addUntilOneWaits(job.counting(), total);
    t.like(await job.place.run(command), { code: 0 });
    await job.reaches(total);
  }
  t.is((await running.ended).code, 0);
});

test('the new files of a folder rest until a stop', async (t) => {
  const job = new Total(t, "SELECT count(n) AS total FROM 'parts/*.jsonl'");
  mkdirSync(job.place.path('parts'));
  let files = 0;
  const counting = job.counting(() => job.place.write(`parts/${files++}.jsonl`, '{"n":1}\n'));
  await counting.addRow();
  job.start('--freshness', '1h');
  const total = await addUntilOneWaits(counting, 1);
  t.like(await job.place.run(['stop', 'total']), { code: 0 });
  await job.reaches(total);
});

test('the freshness is one second by default, and survives a restart', async (t) => {
  const job = new Total(t);
  const settings = [
    { options: [], freshnessMs: 1000 },
    { options: ['--freshness', '1.5s'], freshnessMs: 1500 },
    { options: [], freshnessMs: 1500 },
  ];
  const ids = new Set<string>();
  let total = 1;
  for (const { options, freshnessMs } of settings) {
    const running = job.start(...options);
    for (let i = 0; i < scaled(2, 3); i++) {
      await job.reaches(total);
      job.add(1);
      total += 1;
    }
    await job.reaches(total);
    const view = await untilCurrent(job.place);
    t.is(view.freshnessMs, freshnessMs);
    ids.add(view.job);
    running.interrupt();
    await running.ended;
  }
  t.is(ids.size, 1);
});

test('rows do not wait while their lookup table may change', async (t) => {
  const job = new Total(t, "SELECT total FROM 'in.jsonl' JOIN lookup('totals.csv') USING (n)");
  job.place.write('totals.csv', 'n,total\n1,10\n2,20\n3,30\n4,40\n');
  job.start('--freshness', '1h');
  for (const n of [2, 3, 4]) {
    await job.reaches(10 * (n - 1));
    job.add(n);
  }
  await job.reaches(40);
  t.is((await untilCurrent(job.place)).freshnessMs, 3_600_000);
});

test('a job file sets the freshness, and a bad value is refused', async (t) => {
  const place = new Place(t);
  for (const value of ['10', 'soon', '2h']) {
    const { code, stderr } = await place.run(['sql', 'SELECT 1', `--freshness=${value}`]);
    t.is(code, 2);
    t.regex(stderr, /--freshness must be 0, or a duration of up to 1h/);
  }
  const file = (line: string) =>
    parseJobFile(
      `${line}\nsources: [{ file: in.txt }]\nstages: [{ name: a, type: transform, run: identity }]\nsink: { file: out.txt }`,
      'job.yaml',
      place.dir,
    );
  t.deepEqual([file('freshness: 0').freshnessMs, file('freshness: 2m').freshnessMs], [0, 120_000]);
  t.is(specFingerprint(file('freshness: 2m')), specFingerprint(file('')));
  t.throws(() => file('freshness: 5'), { message: /freshness/ });
});
