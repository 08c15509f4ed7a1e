/** The engine's side of the batch protocol for a part, against scripted frames. */
import test from 'ava';
import { batchProtocol } from '../../../src/operator/batch/batch-protocol.ts';
import { frameHead } from '../../../src/operator/batch/frames.ts';
import type { OperatorPoolOptions, PartOpening } from '../../../src/operator/index.ts';
import { PendingBatch } from '../../../src/operator/pending-batch.ts';
import { encodeMessage, MessageKind, Messages } from '../../../src/tuples/index.ts';

const csv = { format: 'csv', delimiter: ',', names: ['a'], decimals: [] } as const;
const opening: PartOpening = {
  part: {
    name: 'p',
    plan: { parallel: true, splitSources: [] },
    outputs: [{ kind: 'part', name: 'q' }],
  },
  inputs: [
    { source: 's', name: 's.csv', records: csv, bounded: true, splits: false },
    { part: 'o' },
  ],
  unbounded: [],
  followed: [],
  dataFormat: 4,
};

function started(kind = 'transform') {
  const protocol = batchProtocol({ opening, command: {} } as OperatorPoolOptions);
  const session = protocol.open({ write: () => {}, endInput: () => {} });
  const say = (head: object, data = ''): void => {
    session.push(Buffer.concat([frameHead(head, data.length), Buffer.from(data)]));
  };
  const source = { format: 'csv' };
  const part = { name: 'p', mode: 'serial', stateful: true, reason: '', steps: ['step'] };
  const graph = {
    source,
    sources: [{ name: 's', path: null, options: source }],
    steps: [{ name: 'step', kind }],
    sinks: [{ name: 'output', path: null }],
    plan: [{ ...part, sources: ['s'], outputs: [{ kind: 'sink', name: 'output' }] }],
  };
  say({ kind: 'stream', version: 2, ...graph });
  const answer = (members: object, data = ''): void =>
    say({ kind: 'results', records: 1, results: 0, ...members }, data);
  return { protocol, session, answer };
}

test('the remainder of a batch keeps the position and line of each record', (t) => {
  const { protocol } = started();
  const tags = { input: 0, position: 10, line: 100, notice: { split: 'x' } };
  const batch = new PendingBatch({ text: Buffer.from('"a\nb"\nc\nd\n'), count: 3, tags }, protocol);
  t.is(batch.send(1).toString(), '"a\nb"\n', 'records are cut in the format of their producer');
  batch.bury({ index: 1, reason: 'exited with 1', trace: '' });
  batch.skipDeadToSend();
  t.deepEqual(batch.nextTags(1), { ...tags, position: 12, line: 102, partial: true });
});

test('suspects from another part are sent as ranges of their messages', (t) => {
  const records = encodeMessage({ kind: MessageKind.records, size: 5 });
  const text = Buffer.concat([records, encodeMessage({ kind: MessageKind.watermark }), records]);
  const batch = new PendingBatch({ text, count: 11, tags: { input: 1 } }, started().protocol);
  const ranges = (inputs: number): string =>
    new Messages(batch.send(inputs)).list.map(({ from, until }) => `${from}-${until}`).join(' ');
  t.deepEqual([1, 2, 4, 4].map(ranges), ['0-1', '1-3', '3-5 0-1 0-1', '1-5']);
});

test('results that answer no record commit with the next part, and the newest feedback counts', (t) => {
  const { session, answer } = started();
  const watermark = { at: 5, heldBy: 's' };
  const kept = { watermark, keys: 7, samples: { parse: ['a'] } };
  answer(
    {
      records: 0,
      results: 1,
      paused: [0],
      postponed: true,
      ...kept,
      newest: { 0: { x: 1, y: 1 } },
    },
    '0 0 1 2\na\n',
  );
  t.is(session.answered, 0);
  answer({ results: 1, satisfied: [1], newest: { 0: { x: 2 } } }, '0 1 1 2\nb\n');
  const { answers, feedback } = session.take(1);
  t.is(Buffer.from(answers).toString(), '0 0 1 2\na\n0 1 1 2\nb\n');
  t.deepEqual(feedback, {
    outliers: undefined,
    paused: [],
    satisfied: [1],
    postponed: undefined,
    queries: undefined,
    unflushed: undefined,
    ...kept,
    newest: { 0: { x: 2, y: 1 } },
  });
  t.deepEqual(session.lastWords().outputs, []);
});

test('a failure without a record blames no input', (t) => {
  const { session, answer } = started();
  const about = { record: null, reason: 'KeyError', trace: 'trace', value: 'v' };
  const origin = { input: 0, line: 7, text: 'row' };
  answer({ failed: [about, { ...about, origin }, { ...about, text: 'shown', retry: 'payload' }] });
  const { dead, detached = [] } = session.take(1);
  t.deepEqual(dead, []);
  t.like(detached, [
    { value: 'v' },
    { value: 'row', origin: { input: 0, line: 7 }, trace: 'trace' },
    { value: 'shown', retry: 'payload', trace: 'trace' },
  ]);
});

test('an opaque record is neither quoted nor blamed for a crash, and nor is a marker', (t) => {
  const { protocol } = started();
  for (const tags of [{ input: 1 }, { input: 0, retry: true }] as const) {
    t.notRegex(protocol.quote(Buffer.from('c2VjcmV0\n'), tags), /c2VjcmV0/);
    t.truthy(protocol.objection?.({ tags, count: 5 }));
  }
  t.truthy(protocol.objection?.({ tags: { input: 0, marker: true }, count: 1 }));
  for (let i = 0; i < 10; i++) t.is(protocol.objection?.({ tags: { input: 0 }, count: 5 }), null);
});

test('with event time, only two records are blamed while the watermark stands still', (t) => {
  const { protocol, answer } = started('timed');
  const isBlamed = (): boolean => protocol.objection?.({ tags: { input: 0 }, count: 5 }) === null;
  t.deepEqual([isBlamed(), isBlamed()], [true, true]);
  answer({ watermark: { at: 5, heldBy: 's' } });
  t.deepEqual([isBlamed(), isBlamed()], [true, true]);
  answer({ watermark: { at: 5, heldBy: 'other' } });
  t.false(isBlamed());
});

test('an answer for several batches gives each its dead letters, and the last one the rest', (t) => {
  const { session, answer } = started();
  const failed = [1, 2, 5].map((record) => ({ record, reason: 'bad', trace: '' }));
  answer({ records: 6, results: 1, state: 2, failed }, 'row\nST');
  const taken = [2, 3, 1].map((n) => {
    const { dead, answers, changes = [], isContinued } = session.take(n);
    return [dead.map(({ index }) => index), `${Buffer.concat([answers, ...changes])}`, isContinued];
  });
  t.deepEqual(taken, [
    [[1], '', true],
    [[0], '', true],
    [[0], 'row\nST', false],
  ]);
});
