/** `healthOf` on the simulated site, where it is known what has become of each record and node. */
import test from 'ava';
import { between, seededRandom } from '../../src/core/index.ts';
import { limitOf } from '../../src/leader/index.ts';
import { scaled } from '../helpers/soak.ts';
import { ObservedJob } from './observed-job.ts';

const SEEDS = scaled(4, 200);
/** A source looks at its input, and an idle task reports, once a second. */
const NOTICED_MS = 2500;
/** The leader waits this long for a report. */
const SILENT_MS = 3500;

test('whatever fails, no check says "yes" against the facts, and each says it again in the end', async (t) => {
  const seen = new Set<string>();
  for (let seed = 1; seed <= SEEDS; seed++) {
    const random = seededRandom(seed);
    const job = new ObservedJob(seed, [1, 30]);
    await job.submit({ follow: true, records: 0 });
    for (let round = 0; round < 6; round++) {
      if (round === 3 && seed % 2 === 0) await job.write('bad');
      await job.watch(between(random, 1000, 5000));
      job.strike(random);
      await job.write(between(random, 1, 150));
    }
    await job.watch(30_000);

    const failedAt = job.fates.get('bad')?.doneAt ?? Infinity;
    for (const { at, health, downMs } of job.readings) {
      const { running, keepingUp, processed } = health;
      const where = `seed ${seed} at ${at} ms`;
      if (running.answer === 'yes') t.true(downMs <= SILENT_MS, where);
      const mayBeStale = downMs > 0 && downMs <= SILENT_MS;
      if (keepingUp.reason === 'caught-up' && !mayBeStale)
        t.true(job.trueLagAt(at) <= NOTICED_MS, where);
      if (processed.answer === 'yes' && !mayBeStale) t.true(at <= failedAt + NOTICED_MS, where);
      for (const { reason } of [running, keepingUp, processed]) seen.add(reason);
    }
    t.like(job.readings.at(-1)?.health, {
      running: { answer: 'yes' },
      keepingUp: { reason: 'caught-up' },
      processed: { answer: seed % 2 === 0 ? 'no' : 'yes' },
      backlog: { records: 0 },
      deadLetters: seed % 2 === 0 ? 1 : 0,
    });
  }
  const reasons = ['silent', 'recovering', 'unmeasured', 'trailing', 'uncounted', 'dead-letters'];
  t.deepEqual(new Set(reasons).difference(seen), new Set());
});

test('the lag follows the age of the oldest record, and never exceeds it', async (t) => {
  const job = new ObservedJob(1, [4, 20]);
  await job.submit({ follow: true, records: 0 });
  await job.feed({ bursts: 30, size: 300, everyMs: 1000 });
  for (const { at, view, health } of job.readings.slice(10)) {
    const { lagMs = Number.NaN } = view;
    const truths = [job.trueLagAt(at), job.trueLagAt(at - 1000)];
    t.true(lagMs <= Math.max(...truths) + 1000, `${lagMs} ms against ${truths}`);
    t.true(lagMs >= Math.min(...truths) - NOTICED_MS, `${lagMs} ms against ${truths}`);
    t.not(health.keepingUp.reason, 'caught-up');
  }
  t.like(job.readings.at(-1)?.health, {
    keepingUp: { reason: 'behind' },
    backlog: { isGrowing: true },
  });
});

test('a bounded job reports its backlog until it has finished', async (t) => {
  const job = new ObservedJob(1, [1, 10]);
  await job.submit({ follow: false, records: 930 });
  await job.watch(15_000);
  const running = job.readings.filter(({ health }) => health.keepingUp.reason === 'bounded');
  t.true(running.length > 20);
  for (const { at, health } of running) {
    const left = [...job.fates.values()].filter(({ doneAt }) => doneAt > at);
    t.true(Number(health.backlog?.records) >= left.length, `at ${at} ms`);
  }
  t.false(job.readings.some(({ health }) => health.keepingUp.reason === 'caught-up'));
  t.like(job.readings.at(-1)?.health, { keepingUp: { reason: 'finished' } });
});

test('a burst every five seconds gets steady advice', async (t) => {
  // 65 records a second, of 100 ms each, need 7 tasks.
  const job = new ObservedJob(1, [0, 100]);
  await job.submit({ follow: true, records: 0 });
  await job.feed({ bursts: 14, size: 325, everyMs: 5000 });
  const advice = job.readings.flatMap(({ view }) => limitOf(view.stages)?.needed ?? []);
  t.true(advice.length > job.readings.length / 2);
  t.deepEqual(new Set(advice).difference(new Set([6, 7, 8])), new Set());
});

test('input that arrives in batches has a steady rate', async (t) => {
  const job = new ObservedJob(1, [0, 1]);
  await job.submit({ follow: true, records: 0 });
  await job.feed({ bursts: 10, size: 60, everyMs: 3000 });
  const readings = job.readings.slice(-60);
  for (const { view } of readings) {
    const { rate, meanRate = rate } = view.stages[0];
    t.true(Math.abs(meanRate - 20) <= 2, `${meanRate} records a second`);
  }
});

test('one large append is a backlog, and no rate that needs more tasks', async (t) => {
  const job = new ObservedJob(1, [0, 100]);
  await job.submit({ follow: true, records: 0 });
  await job.watch(20_000);
  await job.write(2000);
  await job.watch(20_000);
  const limits = job.readings.flatMap(({ view }) => limitOf(view.stages) ?? []);
  t.deepEqual(new Set(limits.map(({ needed }) => needed)), new Set([null]));
});

test('a backlog that drains after an overload is not growing', async (t) => {
  const job = new ObservedJob(1, [0, 100]);
  await job.submit({ follow: true, records: 0 });
  await job.feed({ bursts: 25, size: 40, everyMs: 1000 });
  t.like(job.readings.at(-1)?.health.backlog, { isGrowing: true, isShrinking: false });
  await job.watch(12_000);
  t.like(job.readings.at(-1)?.health.backlog, { isGrowing: false, isShrinking: true });
});
