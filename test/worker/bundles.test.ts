/** How a source distributes bundles, and how a consumer merges their results. `test/sim` runs both under faults. */
import test from 'ava';
import { seededRandom } from '../../src/core/index.ts';
import {
  type BundleShare,
  markerBlock,
  noticeOf,
  type SplitNotice,
  withNotice,
} from '../../src/tuples/index.ts';
import { InputQueue } from '../../src/worker/channels/input-queue.ts';
import { Bundles } from '../../src/worker/sources/bundles.ts';
import { BundleOutputs } from '../../src/worker/tasks/bundle-outputs.ts';
import { readerJob } from '../sim/reader-jobs.ts';

const PLAIN = new Uint8Array(10);
const options = {
  id: 'job',
  destination: 'out',
  follow: false,
  tasksMax: 0,
  hasRanges: false,
  files: 1,
  isMended: false,
};
const { plan } = readerJob(seededRandom(1), options);

/** A source with two readers, which acknowledge only when they are told to. */
function source() {
  const ports = [0, 1].map((toIndex) => ({ toStage: 1, toIndex, placedSeq: 0, ackedSeq: 0 }));
  const time = { ms: 0 };
  const now = (): number => time.ms;
  const claim = (): never => {
    throw new Error('it starts with several readers');
  };
  const bundles = Bundles.of({
    plan,
    source: 0,
    ports,
    count: undefined,
    assigned: [],
    now,
    claim,
  });
  if (bundles === null) throw new Error('the job has several readers');
  const send = (count = bundles.room()): number => {
    const [{ consumer }] = bundles.address([{ consumer: 0, count, bytes: PLAIN }], count);
    ports[consumer].placedSeq += count;
    return consumer;
  };
  const acknowledge = (reader: number, afterMs = 0): void => {
    time.ms += afterMs;
    ports[reader].ackedSeq = ports[reader].placedSeq;
  };
  return { bundles, send, acknowledge };
}

test('a reader that does not acknowledge gets no further bundle while another does', (t) => {
  const { send, acknowledge } = source();
  t.deepEqual([send(), send()], [0, 1]);
  for (let i = 0; i < 5; i++) {
    acknowledge(1);
    t.is(send(), 1);
  }
});

test('the first bundle of an attempt goes to the first reader, whichever has fetched it', (t) => {
  const { bundles } = source();
  const readerOfRange = (): number =>
    bundles.address([{ consumer: 0, count: 1, bytes: PLAIN }], 1, 1)[0].consumer;
  t.deepEqual([readerOfRange(), readerOfRange()], [0, 1]);
});

test('a source waits once each reader has three bundles', (t) => {
  const { bundles, send, acknowledge } = source();
  for (let i = 0; i < 6; i++) send();
  t.is(bundles.room(), 0);
  t.true(bundles.room(true) > 0, 'unless it holds them back itself');
  acknowledge(0);
  t.true(bundles.room() > 0);
});

test('bundles grow while they are acknowledged quickly, and shrink if one takes very long', (t) => {
  const { bundles, send, acknowledge } = source();
  const sizes = [10, 10, 10, 3000, 60_000].map((tookMs) => {
    acknowledge(send(), tookMs);
    return bundles.room();
  });
  t.deepEqual(sizes, [4, 16, 64, 64, 32]);
});

test('bundles grow although every acknowledgement is slow', (t) => {
  const { bundles, send, acknowledge } = source();
  for (let i = 0; i < 3; i++) acknowledge(send(), 5000);
  t.is(bundles.room(), 64);
});

test('a stage that an edit has added starts with the first bundle after the edit', (t) => {
  const outputs = new BundleOutputs(plan, 1);
  const last = plan.stages[2].tasks;
  const inputs = [{ producer: 0, fromEpoch: 1, lastSeq: 1, tuples: 1, ended: false }];
  const counts = { tuplesIn: 1, tuplesOut: 1, filtered: 0 };
  const staged = {
    inputs,
    outputs: [{ port: last, count: 1, bytes: PLAIN }],
    deaths: [],
    keep: null,
    ...counts,
  };
  const sharesOfLast = (stages: [number, number]): unknown[] => {
    const labelled = outputs.labelled(staged, { number: 9, shift: 0, lastSeq: 1, stages });
    const own = labelled.outputs.filter(({ port }) => port === last);
    return own.map(({ bytes }) => noticeOf(bytes)?.ofBundle);
  };
  t.deepEqual(sharesOfLast([2, 2]), []);
  t.deepEqual(sharesOfLast([2, 3]), [{ number: 9, isStart: true, isLast: true }]);
  t.deepEqual(sharesOfLast([3, 3]), [{ number: 9, isLast: true }]);
});

/** Producers 0 and 1 are readers, whose bundle 4 is next. Producer 2 is another part. */
function consumer() {
  const readers = [{ stage: 1, producers: [0, 1] }];
  const rules = { separatesProducers: true, marked: [0, 1, 2], components: [0, 0, 1] };
  const queue = new InputQueue([false, false, false], { ...rules, readers, nextBundles: { 1: 4 } });
  const add = (producer: number, ofBundle?: BundleShare, block = PLAIN): void => {
    const bytes = ofBundle === undefined ? block : withNotice(block, { ofBundle });
    queue.add({
      kind: 'block',
      producer,
      fromEpoch: 1,
      firstSeq: 1,
      takenSeq: 0,
      lastSeq: 1,
      bytes,
    });
  };
  return { queue, add };
}

/** The producers of each batch that can be taken now; `!` follows an end marker. */
function batchesOf(queue: InputQueue): string[] {
  const batches: string[] = [];
  for (let batch = queue.take(100); batch !== null; batch = queue.take(100)) {
    const producers = batch.inputs.map(({ producer }) => producer);
    batches.push(producers.join(' ') + (batch.isEndMarker ? '!' : ''));
  }
  return batches;
}

test('consecutive bundles of several readers share a batch', (t) => {
  const { queue, add } = consumer();
  add(0, { number: 5, isLast: true });
  add(1, { number: 4 });
  t.deepEqual(batchesOf(queue), ['1']);
  t.true(queue.empty);
  add(1, { number: 4, isLast: true });
  add(1, { number: 6, isLast: true });
  t.deepEqual(batchesOf(queue), ['1 0 1']);
});

test('a round is awaited until all of its bundles have arrived', (t) => {
  const { queue, add } = consumer();
  const arrivals: [number, BundleShare][] = [
    [1, { number: 5, isLast: true, isMidRound: true }],
    [0, { number: 4, isLast: true, isMidRound: true }],
    [1, { number: 7, isLast: true }],
    [0, { number: 6, isLast: true, isMidRound: true }],
  ];
  const awaited = arrivals.map(([reader, share]) => {
    add(reader, share);
    return queue.endsMidRound;
  });
  t.deepEqual(awaited, [false, true, true, false]);
});

test('the results of retried letters follow the earlier bundles, and share no batch', (t) => {
  const { queue, add } = consumer();
  add(0, { number: 5, isRetry: true });
  add(0, { number: 5, isLast: true });
  t.deepEqual(batchesOf(queue), []);
  add(1, { number: 4, isLast: true });
  t.deepEqual(batchesOf(queue), ['1', '0', '0']);
});

test('a reader takes retried letters after the bundles that preceded the retry', (t) => {
  const queue = new InputQueue([false, false], { retryFeed: 1, beforeRetry: new Map([[0, 1]]) });
  const add = (producer: number, seq: number): void => {
    const seqs = { firstSeq: seq, takenSeq: seq - 1, lastSeq: seq };
    queue.add({ kind: 'block', producer, fromEpoch: 1, ...seqs, bytes: PLAIN });
  };
  add(1, 1);
  add(0, 1);
  add(0, 2);
  t.deepEqual(batchesOf(queue), ['0', '1']);
});

test('pausing the first reader pauses all', (t) => {
  const { queue, add } = consumer();
  add(1, { number: 4 });
  queue.pause([0]);
  t.deepEqual(batchesOf(queue), []);
  queue.pause([]);
  t.deepEqual(batchesOf(queue), ['1']);
});

test('only the end of the last reader is a marker', (t) => {
  const { queue } = consumer();
  for (const producer of [0, 1]) queue.add({ kind: 'end', producer, fromEpoch: 1, lastSeq: 0 });
  t.deepEqual(batchesOf(queue), ['0', '1!']);
});

test('a batch of a reader is from one bundle, and a slot table is not for its operator', (t) => {
  const queue = new InputQueue([false]);
  const add = (notice: SplitNotice, block = PLAIN): void => {
    const seqs = { firstSeq: 1, takenSeq: 0, lastSeq: 1 };
    queue.add({
      kind: 'block',
      producer: 0,
      fromEpoch: 1,
      ...seqs,
      bytes: withNotice(block, notice),
    });
  };
  for (const number of [0, 0, 2]) add({ bundle: { number, shift: 0, lastSeq: 1, stages: [3, 3] } });
  t.deepEqual(batchesOf(queue), ['0 0', '0']);
  add({ slots: { stage: 2, version: 2, table: [] } }, markerBlock({}, { source: 0, line: 0 }));
  t.true(queue.take(100)?.isForEngine);
});
