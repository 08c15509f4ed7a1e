/** The order and the pauses of a rolling upgrade, against a scripted cluster in virtual time. */
import test from 'ava';
import type { Clock } from '../../src/core/index.ts';
import { type ClusterStatus, pendingRecovery } from '../../src/provision/recovery.ts';
import { rollingUpgrade } from '../../src/provision/rolling-upgrade.ts';

const NAMES = ['a', 'b', 'c'];
const job = { job: 'j', name: 'orders', state: 'running', reason: null };
const healthy: ClusterStatus = {
  members: NAMES.map((address) => ({ id: `${address}#1`, address, status: 'alive' })),
  voters: { leader: 'a', voters: NAMES, nodes: NAMES.map((name) => `${name}#1`) },
  points: { points: 1024, health: { complete: 1024 } },
  jobs: [job],
  tasks: [{ job: 'j', state: 'running' }],
};
const voters = (change: Partial<ClusterStatus['voters']>): ClusterStatus => {
  return { ...healthy, voters: { ...healthy.voters, ...change } };
};
const repairing = (complete: number): ClusterStatus => {
  return { ...healthy, points: { points: 1024, health: { complete } } };
};
const recovering = { ...healthy, tasks: [{ job: 'j', state: 'recovering' }] };

/** After each restart the cluster answers with `after(name)`, and repeats the last answer. */
async function upgrade(after: (name: string) => (ClusterStatus | null)[] | 'exits') {
  const events: string[] = [];
  let answers: (ClusterStatus | null)[] = [healthy];
  let problem: string | null = null;
  let now = 0;
  const clock: Clock = {
    now: () => now,
    wall: () => now,
    timer(delayMs, fire) {
      now += delayMs;
      queueMicrotask(fire);
      return { cancel: () => undefined };
    },
  };
  const nodes = NAMES.map((name) => ({
    name,
    address: name,
    say: () => undefined,
    status: async () => (answers.length > 1 ? answers.shift() : answers[0]) ?? null,
    async restart() {
      events.push(answers.length === 1 ? name : `${name} too early`);
      const next = after(name);
      if (next === 'exits') problem = `the host ${name} failed`;
      else answers = next;
    },
  }));
  const { signal } = new AbortController();
  const stopped = await rollingUpgrade({ nodes, voters: 5, problem: () => problem, clock, signal });
  return { events, message: stopped?.message ?? '' };
}

test('the leader goes last, and each node waits until the cluster has recovered', async (t) => {
  const steps = [null, voters({ voters: ['a', 'c'] }), repairing(1000), recovering];
  const { events, message } = await upgrade(() => [...steps, healthy]);
  t.deepEqual([events, message], [['b', 'c', 'a'], '']);
});

test('a node that exits, a job that fails and a stalled repair each stop the upgrade', async (t) => {
  const failed = { ...healthy, jobs: [{ ...job, state: 'failed', reason: 'no state\nmore' }] };
  const cases: [ClusterStatus[] | 'exits', RegExp][] = [
    ['exits', /after 1 of 3 nodes because the host c failed/],
    [[failed], /job orders failed \(no state\)/],
    [[repairing(9)], /still waiting for replicas \(9 of 1024 points complete\) after 600 s/],
  ];
  for (const [outcome, wanted] of cases) {
    const { events, message } = await upgrade((name) => (name === 'c' ? outcome : [healthy]));
    t.deepEqual(events, ['b', 'c']);
    t.regex(message, wanted);
  }
});

test('a repair may take any time while it makes progress', async (t) => {
  const slow = [1, 2, 3].flatMap((complete) => Array(1000).fill(repairing(complete)));
  t.is((await upgrade(() => [...slow, healthy])).message, '');
});

test('a cluster has recovered when it has its leader, voters, replicas and tasks', (t) => {
  const pending = (now: ClusterStatus, before = healthy, max = 5): string =>
    pendingRecovery(now, before, max) ?? 'nothing';
  t.is(pending(healthy), 'nothing');
  t.is(pending(voters({ leader: null })), 'a leader');
  t.is(pending(voters({ nodes: ['a#1', 'b#0', 'c#1'] })), 'b to be admitted');
  t.is(pending(voters({ voters: ['a', 'b', 'd'] })), 'the voter d');
  const two = voters({ voters: ['a', 'b'] });
  t.is(pending(two), 'voters (2 of 3)');
  t.is(pending(two, two), 'voters (2 of 3)', 'also after an interrupted upgrade');
  t.is(pending({ ...two, members: healthy.members.slice(0, 2) }), 'nothing');
  t.is(pending(voters({ voters: ['a'] }), healthy, 1), 'nothing');
  t.regex(pending(recovering), /^job orders/);
  t.is(pending(recovering, recovering), 'nothing', 'the job was stuck before');
});
