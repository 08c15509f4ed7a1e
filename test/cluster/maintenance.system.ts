/** Planned operations on real processes, while a job with state runs. */
import test from 'ava';
import { until } from '../helpers/poll.ts';
import { Cluster, LONG_MS } from './cluster.ts';
import { ClusterJob } from './cluster-job.ts';

async function untilSpread(job: ClusterJob, cluster: Cluster) {
  const isSpread = async () => {
    const tasks = await job.tasks();
    const counts = cluster.living.map(
      (node) => tasks.filter(({ vm }) => vm === node.address).length,
    );
    const areRunning = tasks.every(({ state }) => state === 'running');
    return areRunning && Math.max(...counts) - Math.min(...counts) <= 1;
  };
  await until(isSpread, { what: 'evenly spread tasks', deadlineMs: LONG_MS });
}

test('a job stays exact through a drain and clean stops, after which the last node stays down', async (t) => {
  t.timeout(5 * LONG_MS);
  const cluster = await Cluster.make(['--stay-member']);
  t.teardown(() => cluster.close());
  const nodes = await cluster.grow(3);
  await cluster.voters(3);
  await cluster.whole();
  const job = await ClusterJob.submit(cluster, { name: 'count', seed: 1, lines: 5000, rate: 5 });
  await job.reads(5);

  const leader = await cluster.leader();
  const other = nodes.find((node) => node !== leader);
  other.signal('SIGUSR1'); // as scripts for log rotation do
  const drain = ['drain', leader.address, '--cluster', other.address];
  const drained = await cluster.run(drain);
  t.is(drained.code, 0, drained.stderr);
  t.false((await job.tasks()).some(({ vm }) => vm === leader.address));
  t.not(await cluster.leader(), leader);
  const { stores } = await leader.ask((service) => service.points());
  t.like(
    stores.find(({ address }) => address === leader.address),
    { points: 1024, primary: 0 },
  );
  const row = (await other.members()).find(({ address }) => address === leader.address);
  t.regex(row.availability, /^drain/);

  t.is((await cluster.run([...drain, '--undo'])).code, 0);
  await untilSpread(job, cluster);
  await cluster.whole();

  t.notRegex(other.stderr, /debugger|inspector/i);
  for (const node of nodes) {
    node.signal('SIGTERM');
    t.is((await node.ended).code, 0, node.stderr);
  }
  for (const node of nodes.slice(0, 2)) await cluster.restart(node);
  t.is((await (await cluster.leader()).control()).voters.length, 3);
  await job.whenStarted();
  await job.readsMore(5);
  t.log(await job.drainsExactly());
});
