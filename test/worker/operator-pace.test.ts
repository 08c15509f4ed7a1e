import test from 'ava';
import { systemClock } from '../../src/core/index.ts';
import { OperatorPace } from '../../src/worker/tasks/operator-pace.ts';

/** Gives an operator as much as its pace allows, for some rounds; returns the last sizes. */
function run(options: { tupleMs: (place: number) => number; processes: number; rounds: number }) {
  let now = 0;
  let place = 0;
  const pace = new OperatorPace({
    clock: { ...systemClock, now: () => now },
    processes: options.processes,
  });
  const waiting: number[] = [];
  let [batch, ahead] = [0, 0];
  for (let round = 0; round < options.rounds; round++) {
    while (!pace.full && waiting.length < 1000) {
      batch = Math.min(8192, pace.tuplesMax);
      waiting.push(batch);
      pace.given(batch);
    }
    ahead = waiting.reduce((sum, size) => sum + size, 0);
    const answered = waiting.shift() ?? 0;
    for (let i = 0; i < answered; i++) now += options.tupleMs(place++) / options.processes;
    pace.answered(answered);
  }
  return { batch, ahead };
}

test('a fast operator is given full batches after a few answers', (t) => {
  t.is(run({ tupleMs: () => 0.005, processes: 1, rounds: 6 }).batch, 8192);
});

test('a slow first answer does not keep batches small', (t) => {
  const tupleMs = (place: number): number => (place === 0 ? 5000 : 0.005);
  t.is(run({ tupleMs, processes: 1, rounds: 12 }).batch, 8192);
});

test('a query may have several seconds of work queued, and a replica only one', (t) => {
  const isFullAfter = (processes: number, windowScale: number): boolean => {
    let now = 0;
    const clock = { ...systemClock, now: () => now };
    const pace = new OperatorPace({ clock, processes, windowScale });
    pace.given(3100);
    now = 100;
    pace.answered(100);
    return pace.full;
  };
  t.deepEqual([isFullAfter(1, 9), isFullAfter(4, 4), isFullAfter(4, 1)], [false, true, true]);
});

test('an overhead that the operator reports does not shrink its batches', (t) => {
  let now = 0;
  const pace = new OperatorPace({ clock: { ...systemClock, now: () => now }, processes: 1 });
  for (let round = 0; round < 20; round++) {
    const batch = pace.tuplesMax;
    pace.given(batch);
    now += 500 + batch;
    pace.answered(batch, 500);
  }
  t.true(pace.tuplesMax > 3400 && pace.tuplesMax <= 3500, `${pace.tuplesMax}`);
});

test('a slow operator has about a second of work ahead', (t) => {
  const { batch, ahead } = run({ tupleMs: () => 20, processes: 1, rounds: 50 });
  t.is(batch, 10);
  t.true(ahead >= 50 && ahead <= 60, `${ahead}`);
});

test('every process of a very slow operator has one tuple', (t) => {
  const { batch, ahead } = run({ tupleMs: () => 8000, processes: 4, rounds: 50 });
  t.is(batch, 1);
  t.is(ahead, 4);
});

test('an operator that becomes slow is soon given little', (t) => {
  const tupleMs = (place: number): number => (place < 100_000 ? 0.005 : 50);
  const { ahead } = run({ tupleMs, processes: 1, rounds: 80 });
  t.true(ahead <= 30, `${ahead}`);
});

test('a program that takes long to start is given what has gathered', (t) => {
  let now = 0;
  const clock = { ...systemClock, now: () => now };
  const pace = new OperatorPace({ clock, processes: 1, restartsPerBatch: true });
  let starts = 0;
  for (let left = 50_000, gathered = 5; left > 0; starts++) {
    const batch = Math.min(left, gathered, pace.tuplesMax);
    pace.given(batch);
    const ms = 700 + batch * 0.01;
    now += ms;
    pace.answered(batch);
    left -= batch;
    gathered = gathered - batch + Math.round(ms * 8);
  }
  t.true(starts < 20, `${starts}`);
});

test('a program that is slow at each line gets few of them', (t) => {
  let now = 0;
  const clock = { ...systemClock, now: () => now };
  const pace = new OperatorPace({ clock, processes: 1, restartsPerBatch: true });
  for (let run = 0; run < 10; run++) {
    const batch = pace.tuplesMax;
    pace.given(batch);
    now += 5 + batch * 300;
    pace.answered(batch);
  }
  t.true(pace.tuplesMax <= 2, `${pace.tuplesMax}`);
});

test('a program that began with large batches gets small ones, also when its lines take longer', (t) => {
  let now = 0;
  const clock = { ...systemClock, now: () => now };
  const pace = new OperatorPace({ clock, processes: 1, firstTuples: 8192, restartsPerBatch: true });
  for (const tupleMs of [1, 10]) {
    for (let run = 0; run < 5; run++) {
      const batch = Math.min(8192, pace.tuplesMax);
      pace.given(batch);
      now += 5 + batch * tupleMs;
      pace.answered(batch);
    }
    t.true(pace.tuplesMax * tupleMs <= 400, `${pace.tuplesMax}`);
  }
});

test('an operator that begins with large batches has the next one before its first answer', (t) => {
  const pace = new OperatorPace({ clock: systemClock, processes: 1, firstTuples: 1000 });
  t.is(pace.tuplesMax, 1000);
  pace.given(600);
  t.false(pace.full);
  pace.given(600);
  t.true(pace.full);
});

/** A pace that knows its operator to take a millisecond for each record. */
function afterCommits(commits: readonly { ms: number; blocks: number }[]): OperatorPace {
  let now = 0;
  const pace = new OperatorPace({ clock: { ...systemClock, now: () => now }, processes: 1 });
  pace.given(100);
  now = 100;
  pace.answered(100);
  for (const commit of commits) pace.committed(commit);
  return pace;
}

test('batches grow with the cost of a commit and the number of its blocks, up to a limit', (t) => {
  const sizes = [
    { ms: 5, blocks: 1 },
    { ms: 20, blocks: 1 },
    { ms: 5, blocks: 9 },
    { ms: 5000, blocks: 50 },
  ].map((commit) => afterCommits(new Array(200).fill(commit)).batchMs);
  t.deepEqual(sizes, [200, 320, 400, 500]);
  t.is(afterCommits([{ ms: 5000, blocks: 1 }]).tuplesMax, 500);
});

test('one stalled commit is soon forgotten', (t) => {
  const quick = new Array(5).fill({ ms: 2, blocks: 1 });
  t.is(afterCommits([{ ms: 60_000, blocks: 1 }, ...quick]).tuplesMax, 200);
});

test('stretched batches do not lengthen the queue that a pause awaits', (t) => {
  for (let ms = 0; ms < 100; ms++) {
    const pace = afterCommits(new Array(50).fill({ ms, blocks: 0 }));
    let queued = 0;
    for (; !pace.full; queued += pace.tuplesMax) pace.given(pace.tuplesMax);
    t.true(queued <= 1200, `${queued} with commits of ${ms} ms`);
  }
});
