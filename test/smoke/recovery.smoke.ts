import test from 'ava';
import { isFault } from '../../src/core/index.ts';
import { Cluster } from '../cluster/cluster.ts';
import { until } from '../helpers/poll.ts';
import { Project, recordsOf } from './project.ts';
import { COUNT_VISITS, runningCounts, visits } from './visits.ts';

test.serial('a followed Python job counts each record once across two kills', async (t) => {
  const project = new Project(t, { 'count.py': COUNT_VISITS, 'visits.jsonl': visits(0, 500) });
  const first = project.start(['run', 'count.py']);
  await project.untilRecords('counts.jsonl', 500);
  await first.kill('SIGKILL');

  project.append('visits.jsonl', visits(500, 1000));
  const second = project.start(['run', 'count.py'], {
    RAINSTORM_FAILPOINT: 'task.logged-not-acked:1',
  });
  t.is((await second.ended).signal, 'SIGKILL');

  project.append('visits.jsonl', visits(1000, 1500));
  const third = project.start(['run', 'count.py']);
  await project.untilRecords('counts.jsonl', 1500);
  await project.run('stop', 'count');
  t.is((await third.ended).code, 0);
  t.deepEqual(recordsOf(project.text('counts.jsonl')), runningCounts(1500));
  await project.run('verify', 'count');
});

test.serial('a job that is restored from a savepoint continues its counts', async (t) => {
  const project = new Project(t, { 'count.py': COUNT_VISITS, 'visits.jsonl': visits(0, 20) });
  const saved = project.start(['run', 'count.py']);
  await project.untilRecords('counts.jsonl', 20);
  await project.run('savepoint', 'count', 'count.savepoint', '--stop');
  t.is((await saved.ended).code, 0);

  project.append('visits.jsonl', visits(20, 50));
  project.write('count.py', COUNT_VISITS.replace('counts.jsonl', 'later.jsonl'));
  project.start(['run', 'count.py', '--from', 'count.savepoint']);
  await project.untilRecords('later.jsonl', 30);
  t.deepEqual(recordsOf(project.text('later.jsonl')), runningCounts(50).slice(20));
});

function unlessMissing(error: unknown): null {
  if (isFault(error, 'FILE_MISSING')) return null;
  throw error;
}

test.serial('a job on three nodes counts each record once across a leader failover', async (t) => {
  const cluster = await Cluster.make();
  t.teardown(() => cluster.close());
  const nodes = await cluster.grow(3);
  await cluster.voters(3);
  await cluster.whole();
  const leader = await cluster.leader();
  const [survivor] = nodes.filter((node) => node !== leader);
  const service = await survivor.serve();
  t.teardown(() => service.close());
  const results = async () => {
    const chunks = await Array.fromAsync(service.read('counts.jsonl'));
    return recordsOf(Buffer.concat(chunks).toString());
  };
  const untilResults = (count: number) =>
    until(async () => (await results()).length >= count, { what: `${count} results` });

  await service.create('visits.jsonl');
  await service.append('visits.jsonl', Buffer.from(visits(0, 500)));
  const project = new Project(t, { 'count.py': COUNT_VISITS });
  await project.run('run', 'count.py', '--detach', '--cluster', survivor.address);
  await until(() => results().catch(unlessMissing), { what: 'the output file' });
  await untilResults(500);

  await service.append('visits.jsonl', Buffer.from(visits(500, 1000)));
  await leader.kill();
  await cluster.leader();
  await service.append('visits.jsonl', Buffer.from(visits(1000, 1500)));
  await untilResults(1500);
  await project.run('stop', 'count', '--cluster', survivor.address);
  t.deepEqual(await results(), runningCounts(1500));
});
