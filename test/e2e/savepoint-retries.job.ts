/** Retries and dead letters that race with a savepoint, or with `stop`, `update` or `scale`. */
import { rmSync } from 'node:fs';
import test, { type ExecutionContext } from 'ava';
import { LetterRetry } from '../../src/job-manager/retry/letter-retry.ts';
import { type JobView, Leader } from '../../src/leader/index.ts';
import { sqlite } from '../connectors/sqlite/python-client.ts';
import { until } from '../helpers/poll.ts';
import { rainstorm } from '../helpers/processes.ts';
import { scaled } from '../helpers/soak.ts';
import { patched } from '../sim/patched.ts';
import type { Ended } from './helpers/place.ts';
import { ordersScript, PLAIN, RetriedOrders } from './helpers/retried-orders.ts';

const TWO_TASKS = ['--tasks', '2'];
const keyed = (value: string): string => `@s.process(key='id')
def seen(order, count=0):
    yield ${value}
    return count + 1`;
const KEYED = `${keyed('priced(order)')}\ns.to('out.jsonl')`;
const MERGED = `@s.process(key=lambda order: 0)
def numbered(order, count=0):
    yield order
    return count + 1`;

type Graphs = Record<string, readonly [steps: string, options?: string[]]>;

/** The graphs with a merge begin with these. */
const shorterGraphs: Graphs = {
  'before a keyed step': [`s.transform(priced)\n${keyed('order')}\ns.to('out.jsonl')`, TWO_TASKS],
  'in a keyed step': [KEYED, TWO_TASKS],
};

const graphs: Graphs = {
  ...scaled({}, shorterGraphs),
  'in a keyed step before a merge': [
    `${keyed('priced(order)')}\n${MERGED}\ns.to('out.jsonl')`,
    TWO_TASKS,
  ],
  'before a keyed step and a merge': [
    `s.transform(priced)\n${keyed('order')}\n${MERGED}\ns.to('out.jsonl')`,
    TWO_TASKS,
  ],
  'before a query': ["s.transform(priced)\nrainstorm.sql('SELECT id FROM s', s=s).to('out.jsonl')"],
};

async function retried(
  t: ExecutionContext,
  steps = PLAIN,
  options: string[] = [],
): Promise<RetriedOrders> {
  const job = new RetriedOrders(t, steps, options);
  await job.fail();
  job.write('fixed', '');
  await job.retry();
  return job;
}

/** A suspended job whose retry was killed at `place`. */
async function killedRetry(t: ExecutionContext, place: string): Promise<RetriedOrders> {
  const job = new RetriedOrders(t);
  await job.fail();
  await job.suspend();
  job.write('fixed', '');
  const env = { RAINSTORM_FAILPOINT: place };
  t.is((await rainstorm(t, ['dlq', 'retry', 'shop'], { cwd: job.dir, env })).signal, 'SIGKILL');
  return job;
}

test.serial('a savepoint waits for a retried record, and includes its result', async (t) => {
  const job = await retried(t);
  t.notRegex((await job.save('--stop')).stderr, /dead letter/);
  t.deepEqual(job.ids(), [1, 2, 3]);
  const { code, stdout } = await job.run(['verify', 'shop']);
  t.regex(stdout, /^PROVED: .* up to the savepoint/m);
  t.is(code, 0);
});

for (const [where, [steps, options]] of Object.entries(graphs)) {
  test.serial(`a savepoint includes a record that is retried ${where}`, async (t) => {
    const job = await retried(t, steps, options);
    await job.save('--stop');
    t.deepEqual(job.ids(), [1, 2, 3]);
    t.deepEqual(await job.restore(), [1, 2, 3, 4]);
  });
}

test.serial('a planted bug is detected: the cut ignores retries', async (t) => {
  const job = await retried(t);
  t.teardown(patched(LetterRetry, 'entries', () => async () => []));
  await job.save('--stop');
  t.deepEqual(job.ids(), [1, 3]);
});

test.serial('a savepoint waits for a finished stage that a retry has reopened', async (t) => {
  const job = new RetriedOrders(t);
  const script = (body: string): string => `import os, time, rainstorm
s = rainstorm.jsonl()
@s.transform
def step(order):
    ${body}
    return order
s.run()
`;
  job.write('first.py', script("assert order['id'] != 2 or os.path.exists('fixed')"));
  job.write('second.py', script("while os.path.exists('held'): time.sleep(0.02)"));
  job.write('idle.txt', '');
  job.useJobFile({
    sources: [
      { name: 'orders', file: 'orders.jsonl' },
      { name: 'idle', file: 'idle.txt', follow: true },
    ],
    stages: [
      { name: 'first', type: 'transform', run: 'first.py', from: ['orders'] },
      { name: 'second', type: 'transform', run: 'second.py', from: ['first'] },
      { name: 'same', type: 'transform', run: 'identity', from: ['idle'] },
    ],
    sinks: [
      { name: 'out', from: ['second'], file: 'out.jsonl', format: 'value' },
      { name: 'other', from: ['same'], file: 'other.txt' },
    ],
  });
  await job.fail();
  job.write('fixed', '');
  await job.retry();
  const hasPassedFirst = async (): Promise<boolean> =>
    (await job.list<JobView[]>('jobs'))[0].stages[1].counts.out === 3;
  await until(hasPassedFirst, { what: 'the retry in the first stage' });
  await job.save();
  t.deepEqual(job.ids(), [1, 2, 3]);
});

test.serial('a savepoint without --stop includes a retried record', async (t) => {
  const job = await retried(t, KEYED);
  await job.save();
  await job.suspend();
  t.deepEqual(await job.restore('--restart'), [1, 2, 3, 4]);
});

test.serial('a savepoint resumes a suspended job for its retried record', async (t) => {
  const job = await retried(t, KEYED);
  await job.suspend();
  await job.save();
  t.deepEqual(job.ids(), [1, 2, 3]);
  t.like(await job.list('jobs'), [{ state: 'suspended' }]);
});

test.serial('a retried record that fails again stays an open dead letter', async (t) => {
  const job = new RetriedOrders(t);
  await job.fail();
  await job.retry();
  await job.save('--stop');
  t.is((await job.letters()).length, 2);
  await job.restore();
  t.is((await job.letters('--earlier')).length, 1);
});

test.serial('a dead letter moves with each savepoint, and gives exit code 4', async (t) => {
  const job = new RetriedOrders(t);
  await job.fail();
  await job.save('--stop');
  for (const id of [4, 5]) {
    rmSync(job.path('.rainstorm'), { recursive: true });
    await job.restoreWith(id);
    t.regex((await job.letters('--earlier')).join('\n'), /^[^\n]*orders\.jsonl[^\n]*$/);
    await job.save('--stop', '--overwrite');
    t.is((await job.run(['stop', 'shop'])).code, 4);
  }
  await job.done(t, ['dlq', 'dismiss', 'shop']);
  await job.restoreWith(6);
  await job.done(t, ['stop', 'shop']);
});

for (const steps of [PLAIN, KEYED]) {
  const kind = steps === PLAIN ? 'stateless' : 'stateful';
  test.serial(`a savepoint writes the dead letter that a killed ${kind} task owes`, async (t) => {
    const job = new RetriedOrders(t, steps);
    const env = { RAINSTORM_FAILPOINT: 'letters.before-write' };
    t.is((await rainstorm(t, ['run', 'shop.py'], { cwd: job.dir, env })).signal, 'SIGKILL');
    await job.save('--stop');
    t.is((await job.letters()).length, 1);
  });
}

for (const place of ['retry.entry-written', 'retry.decided']) {
  test.serial(`a savepoint completes a retry that was killed at ${place}`, async (t) => {
    const job = await killedRetry(t, place);
    await job.save('--stop');
    t.deepEqual(job.ids(), [1, 2, 3]);
  });
}

test.serial('a planted bug is detected: a savepoint leaves a retry undecided', async (t) => {
  const job = await killedRetry(t, 'retry.entry-written');
  t.teardown(patched(LetterRetry, 'complete', () => async () => false));
  await job.save('--stop');
  t.deepEqual(job.ids(), [1, 3]);
});

test.serial('a retry that arrives during a final savepoint is refused', async (t) => {
  const job = new RetriedOrders(t);
  await job.fail();
  job.write('fixed', '');
  const retries: Promise<Ended>[] = [];
  const restore = patched(Leader, 'cancelIf', (cancelIf) => {
    return function retryFirst(this: Leader, ...args) {
      retries.push(job.run(['dlq', 'retry', 'shop']));
      return cancelIf.apply(this, args);
    };
  });
  t.teardown(restore);
  await job.save('--stop');
  t.not((await retries[0]).code, 0);
  t.notRegex((await job.letters())[0], /retried/);
});

test.serial('a savepoint delivers a rejected result that is resent', async (t) => {
  const steps = "s.branch().to('out.jsonl')\ns.to('sqlite:shop.db/orders')";
  const job = new RetriedOrders(t, steps);
  const sql = (text: string) => sqlite(job.path('shop.db'), text);
  await sql(`CREATE TABLE orders (id INTEGER);
    CREATE TRIGGER picky BEFORE INSERT ON orders WHEN new.id = 2 BEGIN SELECT raise(ABORT, 'no'); END`);
  await job.fail();
  await sql('DROP TRIGGER picky');
  await job.retry();
  await job.save('--stop');
  t.deepEqual(await sql('SELECT id FROM orders ORDER BY id'), ['1', '2', '3']);
});

test.serial('stop waits for a retried record', async (t) => {
  const job = await retried(t, KEYED, TWO_TASKS);
  const stopped = job.done(t, ['stop', 'shop']);
  await job.releaseWhen('stopping');
  await stopped;
  await job.untilLines(3, 'out.jsonl');
  t.deepEqual(job.ids(), [1, 2, 3]);
});

test.serial('stop completes a retry that was killed before its decision', async (t) => {
  const job = await killedRetry(t, 'retry.entry-written');
  await job.done(t, ['stop', 'shop']);
  t.like(await job.list('jobs'), [{ state: 'stopped', retried: 1 }]);
  t.deepEqual(job.ids(), [1, 2, 3]);
});

test.serial(
  'a stop that arrives while a retry has paused the job waits for that retry',
  async (t) => {
    const job = new RetriedOrders(t);
    await job.fail();
    job.write('fixed', '');
    const arrived = Promise.withResolvers<void>();
    const stops: Promise<string>[] = [];
    const announce = patched(LetterRetry, 'drain', (drain) => {
      return function announced(this: LetterRetry, id) {
        const drained = drain.call(this, id);
        setImmediate(arrived.resolve);
        return drained;
      };
    });
    t.teardown(announce);
    const stopFirst = patched(Leader, 'whileResting', (whileResting) => {
      return function stopped<T>(this: Leader, id: string, work: () => Promise<T>): Promise<T> {
        return (whileResting<T>).call(this, id, async () => {
          stops.push(job.done(t, ['stop', 'shop']));
          await arrived.promise;
          return work();
        });
      };
    });
    t.teardown(stopFirst);
    await job.done(t, ['dlq', 'retry', 'shop']);
    await stops[0];
    await job.untilLines(3, 'out.jsonl');
    t.deepEqual(job.ids(), [1, 2, 3]);
  },
);

test.serial('a retried record survives an update', async (t) => {
  const job = await retried(t, KEYED);
  job.write('shop.py', ordersScript(KEYED).replace("'held'", "'never'"));
  await job.done(t, ['update', 'shop']);
  await job.untilLines(3, 'out.jsonl');
  t.deepEqual(job.ids(), [1, 2, 3]);
});

test.serial('a retried record survives rescaling', async (t) => {
  const job = new RetriedOrders(t, `${keyed('priced(order)')}\ns.run()`);
  job.useJobFile({
    sources: [{ file: '-' }],
    stages: [{ name: 'shop', type: 'aggregate', run: 'shop.py', tasks: 1, tasksMax: 3 }],
    sink: { file: 'out.jsonl', format: 'value' },
  });
  await job.fail();
  job.write('fixed', '');
  await job.retry();
  const releaseAfter = patched(Leader, 'scale', (scale) => {
    return async function released(this: Leader, ...args) {
      await scale.apply(this, args);
      job.release();
    };
  });
  t.teardown(releaseAfter);
  await job.done(t, ['scale', 'shop', 'shop', '3']);
  await job.untilLines(3, 'out.jsonl');
  t.deepEqual(job.ids(), [1, 2, 3]);
});
