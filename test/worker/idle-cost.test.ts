import { setImmediate } from 'node:timers/promises';
import test from 'ava';
import type { TaskStatus } from '../../src/wire/index.ts';
import { BacklogLooks } from '../../src/worker/delivery/backlog-looks.ts';
import { IdleReports } from '../../src/worker/idle-reports.ts';
import { ManualClock } from '../leader/helpers/manual-clock.ts';

test('an attempt that only waits sends every fourth periodic report, and any news at once', (t) => {
  const reports = new IdleReports();
  let waiting = 0;
  const admits = (records: number, isPeriodic = true): boolean => {
    waiting += 250;
    const report: Partial<TaskStatus> = { counts: { in: records, waiting } };
    return reports.admits(report as TaskStatus, isPeriodic);
  };
  const admitted = [1, 1, 1, 1, 1, 1, 2, 2].map((records) => admits(records));
  t.deepEqual(admitted, [true, false, false, false, true, false, true, false]);
  t.true(admits(2, false));
});

test('a task looks at an idle sink seldom, and soon after a commit', async (t) => {
  const [clock, stop] = [new ManualClock(), new AbortController()];
  const looks = new BacklogLooks(clock, stop.signal);
  const msUntil = async (due: Promise<void>): Promise<number> => {
    const began = clock.now();
    while (await Promise.race([due.then(() => false), setImmediate(true)])) clock.advance(100);
    return clock.now() - began;
  };
  t.is(await msUntil(looks.next(false)), 200);
  t.is(await msUntil(looks.next(true)), 2200);

  looks.wake(); // during a look, which may have missed the results
  t.is(await msUntil(looks.next(true)), 200);
  const woken = looks.next(true);
  looks.wake();
  t.is(await msUntil(woken), 200);

  const stopped = looks.next(true);
  stop.abort();
  t.deepEqual([await msUntil(stopped), clock.waiting], [0, 0]);
});
