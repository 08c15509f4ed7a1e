import test from 'ava';
import {
  type AnyReport,
  contentsOf,
  decodeMessage,
  encodeMessage,
  isReport,
  reportForVersion,
  type TaskFacts,
  type TaskStatus,
} from '../../src/wire/index.ts';

const view = {
  view: 'sales',
  table: 'live',
  method: 'key',
  key: ['id'],
  wholeReason: null,
  missingIndexes: [],
  problem: null,
  lagMs: 5,
  costMs: 6,
  refreshes: 7,
  writtenRows: 8,
} as const;
const ALL: TaskFacts = {
  watermark: { at: -5, heldBy: 'my "log".txt' },
  lag: { waitingMs: 1, passedMs: 2, freshnessMs: 3 },
  isMovable: true,
  views: [view],
};
const counts = { in: 3, 'watermark.in': 2 };

function sent(facts: TaskStatus['facts'], version: number): AnyReport {
  const task = { job: 'j', stage: 1, index: 0, epoch: 1, state: 'running', fault: null };
  const operator = { pids: [], operator: '', logFile: '', rate: 0 };
  const status = { kind: 'task-status', ...task, ...operator, counts, facts } as const;
  const frame = Buffer.concat(encodeMessage(reportForVersion({ ...status, pids: [] }, version)));
  const message = decodeMessage(frame.subarray(4));
  if (!isReport(message)) throw new Error(`${message.kind} is no report`);
  return message;
}

test('a leader gets the same facts by either protocol version', (t) => {
  const late = { watermark: { at: 1_772_366_400_000_000, heldBy: 'a' }, lag: { waitingMs: 0 } };
  for (const facts of [{}, ALL, late, { watermark: { at: null, heldBy: 'a' } }]) {
    for (const version of [6, 7]) t.deepEqual(contentsOf(sent(facts, version)), { counts, facts });
  }
});

test('an older leader gets the counts that release 1.0.0 reads, and no newer fact', (t) => {
  const report = sent({ ...ALL, later: 'x' }, 4);
  t.is(report.kind, 'task-report');
  t.deepEqual(report.counts, {
    ...counts,
    '@watermark [-5,"my \\"log\\".txt"]': 0,
    '@waitingMs': 1,
    '@passedMs': 2,
    '@freshnessMs': 3,
    '@movable': 1,
    '@view {"view":"sales","table":"live","method":"key","key":["id"],"wholeReason":null,"missingIndexes":[],"problem":null}': 0,
    '@view.lagMs 0': 5,
    '@view.costMs 0': 6,
    '@view.refreshes 0': 7,
    '@view.writtenRows 0': 8,
  });
});

test('a leader skips a fact that it does not know or cannot read', (t) => {
  const later = { ...ALL, later: { a: [1] }, lag: 'long', views: [{ ...view, method: 'x' }, view] };
  t.deepEqual(contentsOf(sent(later, 7)).facts, { ...ALL, lag: undefined });
});
