import test from 'ava';
import { describeLimit, limitOf, type StageView, type TimeShares } from '../../src/leader/index.ts';

function shares(working: number, heldBack = 0): TimeShares {
  return { working, heldBack, waiting: 1 - working - heldBack, syncing: 0 };
}

function wants(wanted: number): Partial<StageView> {
  return { trend: { speed: 0, busyTasks: 0, wanted } };
}

/** With both tasks at work. */
function takes(speed: number): Partial<StageView> {
  return { trend: { speed, busyTasks: 2 } };
}

/** A source and stages with two tasks each; `sent` is what each has given the next one. */
function stagesOf(
  ...rows: readonly { sent: number; taken: number; time: TimeShares; more?: Partial<StageView> }[]
): StageView[] {
  return rows.map(({ sent, taken, time, more }, stage) => {
    const about = { stage, name: `s${stage}`, kind: 'transform', tasks: 2, done: 0, rate: 100 };
    return { ...about, counts: { in: taken, out: sent }, time, ...more };
  });
}

test('the last stage that works all the time while its producer is held back is the limit', (t) => {
  const stages = stagesOf(
    { sent: 9000, taken: 9000, time: shares(0.1, 0.9), more: wants(240) },
    { sent: 9000, taken: 8990, time: shares(0.95, 0.05) },
    { sent: 4990, taken: 4990, time: shares(1), more: takes(100) },
    { sent: 4990, taken: 4990, time: shares(0.2) },
  );
  t.deepEqual(limitOf(stages), { stage: 2, isOneTask: false, tasks: 2, needed: 5 });
});

test('tuples that wait between two stages need their tasks too', (t) => {
  const stages = stagesOf(
    { sent: 9000, taken: 9000, time: shares(0.1, 0.9), more: wants(240) },
    { sent: 600, taken: 300, time: shares(0.1, 0.9) },
    { sent: 100, taken: 100, time: shares(1), more: takes(100) },
  );
  t.is(limitOf(stages)?.needed, 10);
});

test('what waits in front of a busy stage makes it the limit, also when the source has ended', (t) => {
  const source = { sent: 9000, taken: 9000, time: shares(0) };
  const busy = (taken: number) => stagesOf(source, { sent: 0, taken, time: shares(0.99) });
  t.like(limitOf(busy(4000)), { stage: 1, needed: null });
  t.is(limitOf(busy(8950)), null);
});

test('one busy task with a backlog is the limit, and more tasks would not help', (t) => {
  const source = { sent: 9000, taken: 9000, time: shares(0.1, 0.9), more: { wanted: 500 } };
  const hot = { sent: 0, taken: 10, time: shares(0.5), more: { busiest: 1, speed: 20 } };
  t.deepEqual(limitOf(stagesOf(source, hot)), {
    stage: 1,
    isOneTask: true,
    tasks: 2,
    needed: null,
  });
});

test('tasks that all work are the limit together, also while the mean of seconds is still low', (t) => {
  const source = { sent: 9000, taken: 9000, time: shares(0.1, 0.9), more: { wanted: 500 } };
  const stagesAt = (busy: number) =>
    stagesOf(source, {
      sent: 0,
      taken: 10,
      time: shares(0.8),
      more: { busy, busiest: 1, speed: 20 },
    });
  t.like(limitOf(stagesAt(1)), { stage: 1, isOneTask: false });
  t.like(limitOf(stagesAt(0.95)), { stage: 1, isOneTask: false });
  t.like(limitOf(stagesAt(0.7)), { stage: 1, isOneTask: true });
});

test('a job that keeps up, is paced or waits for the disk has no limit', (t) => {
  const source = { sent: 100, taken: 100, time: shares(0.1) };
  const atDisk = { working: 0.2, heldBack: 0, waiting: 0, syncing: 0.8 };
  for (const time of [shares(0.5), shares(0.99), atDisk]) {
    t.is(limitOf(stagesOf(source, { sent: 100, taken: 100, time })), null);
  }
});

test('a saturated reading task is the limit, although a later task is fully busy for a moment', (t) => {
  const reading = {
    tasks: 1,
    mostWorking: 0.99,
    busiest: 0.97,
    oneTaskReason: 'it reads all input',
  };
  const stages = stagesOf(
    { sent: 9000, taken: 9000, time: shares(0.1, 0.9) },
    { sent: 5000, taken: 5000, time: shares(0.99), more: reading },
    { sent: 0, taken: 4000, time: shares(0.8), more: { tasks: 3, mostWorking: 0.86, busiest: 1 } },
  );
  t.is(
    describeLimit(stages),
    's1 is the bottleneck; more tasks cannot help, because it reads all input',
  );
});

test('no more tasks are advised than a stage can have', (t) => {
  const stages = stagesOf(
    { sent: 9000, taken: 9000, time: shares(0.1, 0.9), more: wants(4750) },
    { sent: 100, taken: 100, time: shares(1), more: takes(100) },
  );
  t.regex(describeLimit(stages) ?? '', /; even 64 tasks, the most that it can have, would not/);
});
