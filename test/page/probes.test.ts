/** The probes' server, and when a node counts as ready. `package/kubernetes.release.ts` has real processes. */
import test from 'ava';
import { isFault } from '../../src/core/index.ts';
import { nodeReadiness, openProbes } from '../../src/page/index.ts';

test('a probe gets only a status, and each new reason is reported once', async (t) => {
  const answers = ['a leader', 'a leader', new Error('offline'), null];
  const reasons: (string | null)[] = [];
  const options = {
    host: '127.0.0.1',
    readiness: async () => {
      const answer = answers.shift();
      if (answer instanceof Error) throw answer;
      return answer;
    },
    changed: (awaited) => reasons.push(awaited),
  };
  const probes = await openProbes({ ...options, port: 0 });
  t.teardown(() => probes.close());
  const ask = async (path: string, method = 'GET'): Promise<string> => {
    const response = await fetch(`http://127.0.0.1:${probes.port}${path}`, { method });
    return `${response.status}${await response.text()}`;
  };
  t.is(await ask('/livez'), '200');
  for (const status of ['503', '503', '503', '200']) t.is(await ask('/readyz'), status);
  t.deepEqual(reasons, ['a leader', 'an answer (offline)', null]);
  t.deepEqual([await ask('/metrics'), await ask('/livez', 'POST')], ['404', '405']);
  const taken = await t.throwsAsync(openProbes({ ...options, port: probes.port }));
  t.true(isFault(taken, 'PROBES_NOT_SERVED'));
});

test('a node is ready once the replicas are complete, and after that while it has a leader', async (t) => {
  const seen = { leader: 'a', complete: 3 };
  const cluster = {
    control: async () => ({ leader: seen.leader, voters: ['a'], nodes: ['a#1'] }),
    members: async () => [{ id: 'a#1', address: 'a', status: 'alive' }],
    points: async () => ({ points: 4, health: { complete: seen.complete } }),
  };
  const readiness = nodeReadiness(() => ({ ask: (body) => body({ cluster }) }), 3);
  t.is(await readiness(), 'replicas (3 of 4 points complete)');
  seen.complete = 4;
  t.is(await readiness(), null);
  seen.complete = 3;
  t.is(await readiness(), null);
  seen.leader = null;
  t.is(await readiness(), 'a leader');
  t.regex(await nodeReadiness(() => null, 3)(), /to open its data/);
});
