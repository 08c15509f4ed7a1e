import test from 'ava';
import { markerBlock, withNotice } from '../../src/tuples/index.ts';
import { InputQueue, type InputRules } from '../../src/worker/channels/input-queue.ts';

const PLAIN = new Uint8Array(10);

/** A queue that is filled by words: `0` is a block of producer 0, `0n` one with a notice, and `0.` its end. */
function queueOf(producers: number, rules: InputRules, words: string): InputQueue {
  const queue = new InputQueue(new Array<boolean>(producers).fill(false), rules);
  for (const word of words.split(' ')) {
    const from = { producer: Number(word[0]), fromEpoch: 1, lastSeq: 1 };
    const bytes = {
      n: withNotice(PLAIN, { split: 'a' }),
      m: markerBlock({}, { source: 0, line: 0 }),
    }[word[1]];
    if (word[1] === '.') queue.add({ kind: 'end', ...from });
    else
      queue.add({
        kind: 'block',
        ...from,
        bytes: bytes ?? PLAIN,
        firstSeq: from.lastSeq,
        takenSeq: from.lastSeq - 1,
      });
  }
  return queue;
}

/** The batches that can be taken now; `!` follows an end marker. */
function drained(queue: InputQueue): string[] {
  const batches: string[] = [];
  for (let batch = queue.take(100); batch !== null; batch = queue.take(100)) {
    const inputs = batch.inputs.map(({ producer, ended }) => `${producer}${ended ? '.' : ''}`);
    batches.push(inputs.join(' ') + (batch.isEndMarker ? '!' : ''));
  }
  return batches;
}

test('a batch mixes producers in arrival order unless the operator tells them apart', (t) => {
  t.deepEqual(drained(queueOf(2, {}, '1 0 1 0. 1.')), ['1 0 1 0. 1.']);
  t.deepEqual(drained(queueOf(2, { separatesProducers: true }, '1 0 1 0.')), ['1 1', '0 0.']);
});

test('a block that exceeds a batch is split evenly', (t) => {
  const queue = new InputQueue([false]);
  const seqs = { firstSeq: 1, takenSeq: 0, lastSeq: 210 };
  queue.add({ kind: 'block', producer: 0, fromEpoch: 1, bytes: PLAIN, ...seqs });
  t.deepEqual(
    [1, 2, 3].map(() => queue.take(100)?.tuples),
    [70, 70, 70],
  );
});

test('a block with a split notice is never merged', (t) => {
  t.deepEqual(drained(queueOf(1, {}, '0 0 0n 0n 0m 0 0')), ['0 0', '0', '0', '0', '0 0']);
});

test('every end but the last is a marker of its own', (t) => {
  const rules = { separatesProducers: true, marked: [0, 1, 3] };
  const batches = drained(queueOf(4, rules, '2. 1 1. 0 0. 3 3.'));
  t.deepEqual(batches, ['2.', '1', '1.!', '0', '0.!', '3 3.']);
});

test('each Python source takes its files in order, independently of the others', (t) => {
  const sequences = [
    [0, 1],
    [3, 2],
  ];
  const queue = queueOf(4, { separatesProducers: true, sequences }, '1 2 0 3 3.');
  t.deepEqual(drained(queue), ['0', '3 3.', '2']);
  queue.add({ kind: 'end', producer: 0, fromEpoch: 1, lastSeq: 1 });
  t.deepEqual(drained(queue), ['0.', '1']);
});

test('a paused producer waits until it is resumed or the others have ended', (t) => {
  const rules = { separatesProducers: true, components: [0, 1] };
  const queue = queueOf(2, rules, '0 1');
  queue.pause([0]);
  t.deepEqual(drained(queue), ['1']);
  t.true(queue.empty);
  queue.pause([]);
  t.deepEqual(drained(queue), ['0']);
  const ending = queueOf(2, rules, '0 1.');
  ending.pause([0]);
  t.deepEqual(drained(ending), ['1.', '0']);
});

test('a pause is ignored when nothing else could arrive', (t) => {
  const all = queueOf(2, { components: [0, 1] }, '0 1');
  all.pause([0, 1]);
  t.deepEqual(drained(all), ['0 1']);
  const first = queueOf(2, { components: [0, 1], sequences: [[0, 1]] }, '0 1');
  first.pause([0]);
  t.deepEqual(drained(first), ['0'], 'the other producer has to wait for this one');
  const linked = queueOf(2, { components: [7, 7] }, '0');
  linked.pause([0]);
  t.deepEqual(drained(linked), ['0'], 'backpressure would starve the other producer');
});

test('other input waits until all retried letters have been taken', (t) => {
  const rules = { separatesProducers: true, retryFeed: 1 };
  t.deepEqual(drained(queueOf(2, rules, '0 1 0')), ['1']);
  t.deepEqual(drained(queueOf(2, rules, '0 1 0 1.')), ['1 1.', '0 0']);
});
