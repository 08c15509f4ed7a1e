/** The Helm chart: a real API server accepts it, and its pods keep a job exact when they are replaced. */
import { randomBytes } from 'node:crypto';
import { appendFileSync, existsSync, readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { networkMissing } from '../cluster/network.ts';
import { linesOf, range } from '../e2e/helpers/place.ts';
import { freePorts } from '../helpers/free-ports.ts';
import { until } from '../helpers/poll.ts';
import { testUnless } from '../helpers/skip.ts';
import { tmpDir } from '../helpers/tmp-dir.ts';
import { startServer } from '../servers/owned-server.ts';
import { kubernetesMissing, render, SCRIPT, tool } from './kubernetes/chart.ts';
import { Pods } from './kubernetes/pods.ts';

const ORDERS = 300;
const TOTALS = `import rainstorm

orders = rainstorm.jsonl('orders.jsonl', follow=True)

@orders.process(key='shop')
def running(order, total=0):
    yield {'id': order['id'], 'total': total + order['id']}
    return total + order['id']

orders.to('totals.jsonl')
rainstorm.run()
`;
const OBJECTS = {
  key: { 'cluster.key': randomBytes(32).toString('hex') },
  jobs: { 'totals.py': TOTALS },
};
const CLUSTER = { keySecret: 'key', job: { configMap: 'jobs' } };
const JOB = { mode: 'job', job: { configMap: 'jobs', args: ['/jobs/totals.py'] } };
const podsMissing = kubernetesMissing ?? networkMissing();
const serial = { isSerial: true };

function ordersOf(round: number): string {
  const ids = range(round * ORDERS, (round + 1) * ORDERS);
  return ids.map((id) => `${JSON.stringify({ id, shop: id % 7 })}\n`).join('');
}

function expectedTotals(rounds: number): object[] {
  const totals = Array(7).fill(0);
  return range(0, rounds * ORDERS).map((id) => {
    totals[id % 7] += id;
    return { id, total: totals[id % 7] };
  });
}

/** Waits for the results of `rounds`. */
async function totalsIn(read: () => Promise<string> | string, rounds: number): Promise<object[]> {
  const look = async (): Promise<string | null> => {
    const text = await read();
    return text.split('\n').length > rounds * ORDERS ? text : null;
  };
  const lines = linesOf(await until(look, { what: `the totals of ${rounds} rounds` }));
  return lines.map((line) => JSON.parse(line)).sort((a, b) => a.id - b.id);
}

testUnless(
  kubernetesMissing,
  'an API server accepts the chart in a namespace with the restricted security standard',
  async (t) => {
    const dir = tmpDir(t);
    const server = await startServer(SCRIPT, { port: await freePorts(3), dir });
    t.teardown(() => server.stop());
    const options = ['--kubeconfig', join(dir, 'kubeconfig'), '--cache-dir', join(dir, 'cache')];
    const kubectl = (args: string[], input?: string) =>
      tool('kubectl', [...options, ...args], input);
    kubectl(['create', 'namespace', 'streams']);
    kubectl(['label', 'namespace', 'streams', 'pod-security.kubernetes.io/warn=restricted']);
    const strictly = ['--dry-run=server', '--validate=strict', '--warnings-as-errors'];
    const apply = (manifests: string): string =>
      kubectl(['create', '-n', 'streams', ...strictly, '-f', '-'], manifests);
    const extras = {
      ui: { tlsSecret: 'tls', host: 'streams.example.com' },
      secretFiles: ['database'],
      secretVariables: ['broker'],
      env: [{ name: 'TZ', value: 'UTC' }],
      storage: { className: 'fast' },
    };
    for (const values of [CLUSTER, JOB, { ...CLUSTER, ...extras }, { ...JOB, ...extras }])
      t.regex(apply(render(values)), /statefulset.apps\/rs created/);
    const asRoot = render(CLUSTER).replace('runAsNonRoot: true', 'runAsNonRoot: false');
    t.throws(() => apply(asRoot), { message: /violate PodSecurity/ });
    t.throws(() => render({}), { message: /set keySecret/ });
  },
  serial,
);

testUnless(
  podsMissing,
  'a job stays exact while the pods of a cluster are replaced by ones with new addresses',
  async (t) => {
    const pods = new Pods(t, CLUSTER, OBJECTS);
    const ordinals = [2, 1, 0];
    pods.start(2);
    await pods.until(2, 'livenessProbe');
    t.is(await pods.probe(2, 'readinessProbe'), 503, 'its seed has no name in DNS yet');
    pods.start(1);
    pods.start(0);
    for (const ordinal of ordinals) await pods.until(ordinal, 'readinessProbe');

    const addresses = ordinals.map((ordinal) => `${pods.hostOf(ordinal)}:7070`).join(',');
    const rainstorm = (...args: string[]): Promise<string> =>
      pods.command([...args, '--cluster', addresses, '--key-file', '/key/cluster.key']);
    const send = (round: number): Promise<string> => {
      writeFileSync(join(pods.volumeOf('client'), 'new.jsonl'), ordersOf(round));
      return rainstorm('fs', round === 0 ? 'create' : 'append', 'orders.jsonl', 'new.jsonl');
    };
    await send(0);
    await rainstorm('run', '/jobs/totals.py', '--tasks', '3', '--detach');
    for (const [turn, ordinal] of ordinals.entries()) {
      const [{ code, stderr }] = await Promise.all([pods.terminate(ordinal), send(turn + 1)]);
      t.is(code, 0, stderr);
      pods.start(ordinal);
      await pods.until(ordinal, 'readinessProbe');
    }
    const totals = await totalsIn(() => rainstorm('fs', 'cat', 'totals.jsonl'), 4);
    t.deepEqual(totals, expectedTotals(4));
    await Promise.all(ordinals.map((ordinal) => pods.terminate(ordinal)));
  },
  serial,
);

testUnless(
  podsMissing,
  'a single job continues exactly in a new pod',
  async (t) => {
    const pods = new Pods(t, JOB, OBJECTS);
    const output = join(pods.volumeOf(0), 'totals.jsonl');
    const read = (): string => (existsSync(output) ? readFileSync(output, 'utf8') : '');
    for (const round of [0, 1]) {
      appendFileSync(join(pods.volumeOf(0), 'orders.jsonl'), ordersOf(round));
      pods.start(0);
      await pods.until(0, 'readinessProbe');
      t.deepEqual(await totalsIn(read, round + 1), expectedTotals(round + 1));
      t.regex((await pods.terminate(0)).stderr, /is suspended/);
    }
  },
  serial,
);
