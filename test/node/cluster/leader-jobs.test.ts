import test from 'ava';
import type { JobService } from '../../../src/api/index.ts';
import { type Clock, fault } from '../../../src/core/index.ts';
import { LeaderJobs } from '../../../src/node/cluster/leader-jobs.ts';
import type { Transport } from '../../../src/transport/index.ts';

/** Asks leaders that are each lost after the given time, and then one that answers. */
function askThrough(lostAfterMs: readonly number[], deadAfterMs = 0): Promise<string> {
  let now = 0;
  const clock: Clock = {
    now: () => now,
    wall: () => now,
    timer: (delayMs, fire) => {
      now += delayMs;
      queueMicrotask(fire);
      return { cancel: () => undefined };
    },
  };
  const here = () => ({}) as JobService;
  const options = { here, leader: () => null, deadAfterMs, transport: {} as Transport, clock };
  const remaining = [...lostAfterMs];
  return new LeaderJobs(options, new AbortController().signal).ask(() => {
    const duration = remaining.shift();
    if (duration === undefined) return 'answered';
    now += duration;
    throw fault('CONTROL_UNAVAILABLE', { reason: 'follower' });
  });
}

test('a long request survives several changes of leader', async (t) => {
  t.is(await askThrough([60_000, 0, 60_000, 0]), 'answered');
});

test('a request outlasts an election that --dead-after has delayed', async (t) => {
  t.is(await askThrough(Array(200).fill(0), 30_000), 'answered');
});

test('a request fails if no leader takes it for a while', async (t) => {
  await t.throwsAsync(askThrough([60_000, ...Array(200).fill(0)]), { code: 'LEADER_MISSING' });
});
