/** When a task samples its output, and how much it keeps. */
import test from 'ava';
import { OutputSamples } from '../../src/worker/tasks/output-samples.ts';

function setUp() {
  const time = { now: 0 };
  const samples = new OutputSamples({ now: () => time.now, wall: () => time.now });
  const commit = (...lines: string[]): void => {
    const bytes = Buffer.from(`${lines.join('\n')}\n`);
    samples.addOutputs([{ port: 0, count: lines.length, bytes }], 'plain');
  };
  return { time, samples, commit, request: () => samples.request().map(({ text }) => text) };
}

test('a task samples only after a request, and drops the records when requests stop', (t) => {
  const { time, samples, commit, request } = setUp();
  commit('before');
  t.is(samples.round, undefined);
  t.deepEqual(request(), []);
  commit('watched');
  time.now = 9000;
  t.deepEqual(request(), ['watched']);
  time.now = 19_001;
  t.is(samples.round, undefined);
  commit('after');
  t.deepEqual(request(), []);
});

test('samples are bounded in number and length, however often they are requested', (t) => {
  const { time, commit, request } = setUp();
  request();
  commit('1', '2', '3', '4', '5', '6');
  request();
  commit('7');
  time.now = 1000;
  t.deepEqual(request(), ['1', '2', '3', '4', '5']);
  commit('€'.repeat(100_000));
  t.deepEqual(request(), ['2', '3', '4', '5', `${'€'.repeat(500)}…`]);
});
