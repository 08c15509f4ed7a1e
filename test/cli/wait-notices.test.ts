import { PassThrough } from 'node:stream';
import { setImmediate } from 'node:timers/promises';
import test from 'ava';
import { withWaitNotices } from '../../src/cli/wait-notices.ts';
import { ManualClock } from '../transport/helpers/manual-clock.ts';

const VOTERS = ['a:1', 'b:1', 'c:1'];

/** A submission that the test answers, to a node whose view of the cluster the test changes. */
function submission() {
  const clock = new ManualClock();
  const lines: string[] = [];
  const stderr = new PassThrough().on('data', (text) => lines.push(String(text).trimEnd()));
  const node = { leader: 'a:1' as string | null, status: 'alive', isStalled: false };
  const answering = (value: unknown) => (node.isStalled ? new Promise(() => {}) : value);
  const cluster = {
    control: async () => answering({ leader: node.leader, voters: VOTERS }),
    members: async () => answering([{ address: 'b:1', status: node.status }]),
  };
  const answer = Promise.withResolvers<string>();
  const reached = { cluster, service: { submit: () => answer.promise } };
  const submitted = withWaitNotices(reached, { clock, stderr }).service.submit({});
  /** What the command prints in that time. */
  const pass = async (seconds: number): Promise<string[]> => {
    for (let second = 0; second < seconds; second++) {
      clock.advance(1000);
      await setImmediate();
    }
    return lines.splice(0);
  };
  return { node, answer, submitted, pass };
}

test('a slow submission names each thing that it waits for, and repeats it now and then', async (t) => {
  const { node, answer, submitted, pass } = submission();
  const planning = 'the leader to plan the job and to check its sources and sinks';
  t.deepEqual(await pass(9), []);
  t.deepEqual(await pass(33), [
    `no response after 12 s; waiting for ${planning}`,
    `no response after 42 s; waiting for ${planning}`,
  ]);
  node.status = 'suspect';
  t.regex(
    (await pass(9)).join('\n'),
    /^.* 45 s; waiting for b:1 to answer or to be declared dead$/,
  );
  node.leader = null;
  t.regex((await pass(9)).join('\n'), /^.* the election of a leader, .* of a:1, b:1, c:1$/);
  node.isStalled = true;
  t.regex((await pass(9)).join('\n'), /^.* waiting for the node to answer; .*$/);
  answer.resolve('new');
  t.is(await submitted, 'new');
  t.deepEqual(await pass(60), []);
});

test('an obstacle is named before ordinary work would be, and a failure ends the notices', async (t) => {
  const { node, answer, submitted, pass } = submission();
  node.leader = null;
  t.regex((await pass(3)).join('\n'), /^no response after 3 s; waiting for the election/);
  answer.reject(new Error('refused'));
  await t.throwsAsync(submitted, { message: 'refused' });
  t.deepEqual(await pass(60), []);
});
