/** A job that branches and merges, on three nodes, one of which is killed. */
import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import test from 'ava';
import type { TaskView } from '../../src/leader/index.ts';
import { graphFiles, graphJob, graphOracle, graphResults } from '../helpers/graph-job.ts';
import { until } from '../helpers/poll.ts';
import { Cluster, LONG_MS } from './cluster.ts';

const LINES = 900;

test('each sink of a graph is exact on three nodes, although the leader is killed', async (t) => {
  t.timeout(600_000);
  const cluster = await Cluster.make();
  t.teardown(() => cluster.close());
  const nodes = await cluster.grow(3);
  await cluster.voters(3);
  await cluster.whole();
  const leader = await cluster.leader();
  const others = nodes.filter((node) => node !== leader).map(({ address }) => address);
  const run = (...words: string[]) => cluster.run([...words, '--cluster', others.join(',')]);
  const done = async (...words: string[]): Promise<string> => {
    const { code, stdout, stderr } = await run(...words);
    t.is(code, 0, stderr);
    return stdout;
  };
  const local = (name: string, text: string): string => {
    writeFileSync(join(cluster.dir, name), text);
    return join(cluster.dir, name);
  };
  for (const [name, text] of graphFiles(LINES)) await done('fs', 'create', name, local(name, text));
  const job = local('job.yaml', JSON.stringify(graphJob({ rate: 450 })));
  t.regex((await run('run', job, '--print')).stderr, /--print cannot choose among the 3 sinks/);

  await done('run', job, '--detach');
  let tasks: TaskView[] = [];
  await until(
    async () => {
      tasks = JSON.parse(await done('tasks', 'job', '--json'));
      return tasks.some(({ stageName, counts }) => stageName === 'merged-sink' && counts.out > 0);
    },
    { what: 'the first results', deadlineMs: LONG_MS },
  );
  t.is(new Set(tasks.map(({ vm }) => vm)).size, 3);
  await leader.kill();
  await done('attach', 'job', '--quiet');
  t.deepEqual(await graphResults((file) => done('fs', 'cat', file)), graphOracle(LINES));
  t.regex(await done('verify', 'job'), /PROVED/);
});
