/** What the engine does for the rounds of a partitioned query. */
import test from 'ava';
import { type JobSpec, parseJobFile, planJob } from '../../src/job/index.ts';
import { inconsistency } from '../../src/job-manager/runs/cut.ts';
import { evenSlots } from '../../src/tuples/index.ts';
import { OutputSlots } from '../../src/worker/channels/output-slots.ts';
import { RoundPace } from '../../src/worker/channels/round-pace.ts';
import { SlotDrain } from '../../src/worker/channels/slot-drain.ts';
import { countsAfter } from '../../src/worker/commits/commit-strategy.ts';
import { noCounts } from '../../src/worker/counts.ts';
import { TransactionPace } from '../../src/worker/sources/transaction-pace.ts';
import { QueryMarkers } from '../../src/worker/tasks/query-markers.ts';
import { StageSlots } from '../../src/worker/tasks/stage-slots.ts';

function job(...stages: object[]): JobSpec {
  const named = stages.map((stage, i) => ({
    name: `s${i}`,
    run: 'x',
    type: 'transform',
    ...stage,
  }));
  const file = { name: 'j', sources: [{ file: 'in' }], stages: named, sink: { file: 'out' } };
  return parseJobFile(JSON.stringify(file), 'job.json', '/');
}

test('a new slot table of a query is complete only when the gaining task has drained too', (t) => {
  const spec = job({}, { tasksMax: 2 }, {});
  const stages = spec.stages.with(1, {
    ...spec.stages[1],
    part: { of: 'q', mode: 'keyed' } as never,
  });
  const completed = (queries: object[], turnedTo: number[]): number => {
    const plan = planJob('job', { ...spec, stages, queries: queries as never });
    const ports = turnedTo.map((version) => ({
      turnedTo: version,
      placedSeq: 0,
      sender: { hold() {} },
    }));
    const slots = new OutputSlots({
      plan,
      stage: 1,
      ports: ports as never,
      assigned: [],
    });
    slots.turn({ stage: 2, version: 2, table: evenSlots(2, 2).tasks });
    return slots.completedVersion(2);
  };
  const query = [{ of: 'q' }];
  t.deepEqual(
    [completed([], [2, 1]), completed(query, [2, 1]), completed(query, [2, 2])],
    [2, 1, 2],
  );
});

test('a task does not report a drained input while its flush is postponed', (t) => {
  const drain = new SlotDrain(1);
  drain.hear(0, { version: 2, after: 5 });
  const reported: number[] = [];
  const inbox = {
    committedSeq: () => 5,
    hasEnded: () => false,
    sendTurned: (n: number) => reported.push(n),
  };
  const slots = new StageSlots({
    slots: null,
    moves: null,
    drain,
    ports: [],
  } as never);
  slots.progressed(inbox as never, false);
  t.deepEqual(reported, []);
  slots.progressed(inbox as never, true);
  t.deepEqual(reported, [2]);
});

test('the reader waits while two rounds are unacknowledged by any task', (t) => {
  const pace = new RoundPace();
  const ports = [0, 1].map(() => ({ placedSeq: 0, ackedSeq: 0 }));
  const isFullAfter = (messages: number): boolean => {
    for (const port of ports) port.placedSeq += messages;
    pace.committed(ports);
    return pace.isFull(ports);
  };
  t.deepEqual([3, 0, 1].map(isFullAfter), [false, false, true]);
  ports[0].ackedSeq = 4;
  t.true(pace.isFull(ports));
  ports[1].ackedSeq = 3;
  t.false(pace.isFull(ports));
});

test('a source waits while a query has not acknowledged a small step, or four that were cut', (t) => {
  const port = { placedSeq: 0, ackedSeq: 0 };
  const pace = new TransactionPace([port]);
  const isFullAfter = (bytes: number, hasEnded = true): boolean => {
    port.placedSeq += 2;
    pace.sent({ bytes, transaction: { hasEnded } });
    return pace.isFull;
  };
  t.false(isFullAfter(1 << 20));
  t.true(isFullAfter(1));
  port.ackedSeq = 4;
  t.false(pace.isFull);
  for (const isFull of [false, false, false, true]) {
    t.false(isFullAfter(1, false));
    t.is(isFullAfter(1), isFull);
  }
});

test('a savepoint waits for the last part of a flush', (t) => {
  const batch = {
    inputs: [],
    outputs: [],
    deaths: [],
    keep: null,
    tuplesIn: 0,
    tuplesOut: 0,
    filtered: 0,
  };
  const during = countsAfter(noCounts, { ...batch, isPostponed: true });
  const problems = [during, countsAfter(during, batch)].map(({ postponed }) => {
    const task = { committedSeqs: [], ended: [], placed: [], moved: null, hasOwnState: false };
    const progress = {
      ...task,
      isWritten: true,
      isFinished: false,
      pendingRetries: 0,
      hasWrittenLetters: true,
      isPostponed: postponed !== undefined,
    };
    const sources = [{ position: null, records: 0, placed: [] }];
    return inconsistency(planJob('job', job({})), {
      sources,
      stages: [[], [progress]],
      deliveries: [],
    });
  });
  t.deepEqual(problems, ['s0 has not written all of its results', null]);
});

test('a query is settled only when its present process has had a marker and wants no more', (t) => {
  const operator = { restarts: 0 };
  const markers = new QueryMarkers(operator, true);
  t.true(markers.isSettled);
  operator.restarts += 1;
  t.false(markers.isSettled);
  t.truthy(markers.next(false));
  t.true(markers.isSettled);
  markers.hasParts = true;
  t.false(markers.isSettled);
});
