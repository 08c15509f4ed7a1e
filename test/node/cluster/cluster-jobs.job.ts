/** Jobs of a cluster of one node, in this process. */
import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import test, { type ExecutionContext } from 'ava';
import type { Service } from '../../../src/api/index.ts';
import { silentLog, systemRandom } from '../../../src/core/index.ts';
import { type JobSpec, parseJobFile } from '../../../src/job/index.ts';
import { collectPackage, storePackage } from '../../../src/job-compiler/index.ts';
import type { JobView } from '../../../src/leader/index.ts';
import { clusterJobs } from '../../../src/node/cluster/cluster-jobs.ts';
import { ClusterNode } from '../../../src/node/index.ts';
import {
  keyedSockets,
  makeKeyFile,
  readKeyFile,
  TcpTransport,
} from '../../../src/transport/index.ts';
import { freePort } from '../../connectors/http/tools.ts';
import { holdSources } from '../../e2e/helpers/held-sources.ts';
import { until } from '../../helpers/poll.ts';
import { steadyClock } from '../../helpers/steady-clock.ts';
import { tmpDir } from '../../helpers/tmp-dir.ts';

interface Place {
  readonly data?: string;
  readonly port?: number;
  readonly keyFile?: string;
}

async function openNode(t: ExecutionContext, place: Place = {}): Promise<ClusterNode> {
  const node = await ClusterNode.open({
    data: place.data ?? join(tmpDir(t), 'data'),
    bind: '127.0.0.1',
    port: place.port ?? 0,
    join: [],
    keyFile: place.keyFile ?? null,
    voters: 1,
    dropRate: 0,
    clock: steadyClock,
    console: silentLog,
  });
  t.teardown(() => node.close());
  return node;
}

function job(more = '', stage = ''): JobSpec {
  return parseJobFile(
    `name: copy
sources: [{ file: in.txt }]
stages: [{ name: same, type: transform, run: identity, tasks: 2${stage} }]
sink: { file: out.txt }
${more}`,
    'copy.yaml',
    '/nowhere',
  );
}

async function stored(service: Service, lines: number): Promise<void> {
  await service.create('in.txt');
  const text = Array.from({ length: lines }, (_, i) => `line ${i}\n`).join('');
  await service.append('in.txt', Buffer.from(text));
}

async function end(service: Service, id: string): Promise<JobView> {
  let last = await service.job(id);
  for await (const view of service.watch(id)) last = view;
  return last;
}

async function text(service: Service, name: string): Promise<string> {
  const pieces: Uint8Array[] = [];
  for await (const piece of service.read(name)) pieces.push(piece);
  return Buffer.concat(pieces).toString();
}

const once = { overwrite: false, restart: false };

test('a node alone runs a job from HyDFS to HyDFS, and proves it', async (t) => {
  const { service } = await openNode(t);
  await stored(service, 5000);
  const { job: id, kind } = await service.submit({ spec: job(), ...once });
  t.is(kind, 'new');
  t.is((await end(service, id)).state, 'finished');
  const lines = (await text(service, 'out.txt')).trimEnd().split('\n');
  const expected = Array.from({ length: 5000 }, (_, i) => `in.txt:${i}: line ${i}`);
  t.deepEqual(lines.sort(), expected.sort());
  t.true((await service.verify('copy')).proved);
});

test.serial(
  'a job of a node that was killed goes on at its next start, without being submitted again',
  async (t) => {
    const data = join(tmpDir(t), 'data');
    const first = await openNode(t, { data });
    const port = Number(first.address.split(':')[1]);
    await stored(first.service, 100);
    const release = holdSources(t, 10);
    const { job: id } = await first.service.submit({ spec: job(), ...once });
    for await (const view of first.service.watch(id)) {
      if ((view.stages.at(-1)?.counts.out ?? 0) > 0) break;
    }
    await first.close();
    release();
    const { service } = await openNode(t, { data, port });
    const view = await end(service, id);
    t.is(view.state, 'finished');
    const lines = (await text(service, 'out.txt')).trimEnd().split('\n');
    t.is(new Set(lines).size, 100);
    t.is(lines.length, 100);
  },
);

test.serial(
  'the tasks of a node that died while nobody was there to hear of it go to another one',
  async (t) => {
    const data = join(tmpDir(t), 'data');
    const first = await openNode(t, { data });
    await stored(first.service, 10);
    const release = holdSources(t, 1);
    const { job: id } = await first.service.submit({ spec: job(), ...once });
    for await (const view of first.service.watch(id)) if (view.state === 'running') break;
    await first.close();
    release();
    const { service } = await openNode(t, { data }); // at another port: not the same place
    t.is((await end(service, id)).state, 'finished');
    const tasks = await service.tasks(id);
    t.is(tasks.length, 3);
  },
);

test('a node whose logs could not be asked for is named beside the logs of the others', async (t) => {
  const keyFile = join(tmpDir(t), 'cluster.key');
  await makeKeyFile(keyFile);
  const keys = await readKeyFile(keyFile);
  const { service, address } = await openNode(t, { keyFile });
  await stored(service, 3);
  const { job: id } = await service.submit({ spec: job(), ...once });
  await end(service, id);
  const identity = { node: 'asker', role: 'node' as const, term: () => 0 };
  const closed = `127.0.0.1:${await freePort()}`;
  const jobs = clusterJobs({
    here: () => service,
    leader: () => address,
    deadAfterMs: 0,
    nodes: () => [closed, address],
    transport: new TcpTransport({
      identity,
      clock: steadyClock,
      log: silentLog,
      secure: keyedSockets(() => keys),
    }),
    clock: steadyClock,
    random: systemRandom,
  });
  t.teardown(() => jobs.close());
  const { files, silent } = await jobs.logs(id);
  t.deepEqual(files, (await service.logs(id)).files);
  t.true(files.length > 0);
  t.deepEqual(
    silent.map(({ vm }) => vm),
    [closed],
  );
  t.true(silent[0].problem.includes(closed), silent[0].problem);
});

test('the list of members tells what tasks a node has and how fast they are', async (t) => {
  const node = await openNode(t);
  const load = async () => (await node.members())[0].load;
  await stored(node.service, 100_000); // it lasts for as long as anybody looks
  const { job: id } = await node.service.submit({ spec: { ...job(), rate: 100 }, ...once });
  const busy = async (): Promise<boolean> => {
    const { tasks = 0, tuplesInPerSecond = 0, tuplesOutPerSecond = 0 } = (await load()) ?? {};
    return tasks === 3 && tuplesInPerSecond > 0 && tuplesOutPerSecond > 0;
  };
  await until(busy, { what: 'three tasks with rates in the list' });
  await node.service.stop(id, 'drain');
  t.is((await end(node.service, id)).state, 'stopped');
  const idle = async (): Promise<boolean> => (await load())?.tasks === 0;
  t.true(await until(idle, { what: 'a list without tasks' }));
});

test('a local path is refused by the node that is asked', async (t) => {
  const { service } = await openNode(t);
  const plain = job();
  const spec = { ...plain, sink: { ...plain.sink, file: '/tmp/out.txt' } };
  await t.throwsAsync(service.submit({ spec, ...once }), { code: 'PATH_IN_CLUSTER' });
  t.deepEqual(await service.jobs(), []);
});

test('a job whose operator has a long command line harms no node', async (t) => {
  const { service } = await openNode(t);
  await stored(service, 3);
  const spec = job('', `, args: [${'x'.repeat(20_000)}]`);
  const { job: id } = await service.submit({ spec, ...once });
  t.is((await end(service, id)).state, 'finished');
  const { operator = '' } = (await service.tasks(id)).at(-1) ?? {};
  t.true(operator.startsWith('identity x'), operator.slice(0, 20));
  t.is(operator.length, 256);
});

test('a Python stream is stored with the version of its package', async (t) => {
  const { service } = await openNode(t);
  await stored(service, 1);
  const baseDir = tmpDir(t);
  writeFileSync(join(baseDir, 'same.py'), 'import rainstorm\nrainstorm.lines().run()\n');
  const plain = job();
  const spec = { ...plain, baseDir, stages: [{ ...plain.stages[0], run: 'same.py' }] };
  const id = 'a'.repeat(32);
  const local = await collectPackage(spec);
  await storePackage(service, id, local, () => undefined);
  await service.submit({ spec, id, manifest: local.manifest, ...once });
  t.is((await end(service, id)).state, 'finished');
  t.is((await service.spec(id)).pythonApi, 8);
});
