/** A job that branches and merges, on three nodes, one of which is killed. */
import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { isDeepStrictEqual } from 'node:util';
import test from 'ava';
import type { TaskView } from '../../src/leader/index.ts';
import { graphFiles, graphJob, graphOracle, graphResults } from '../helpers/graph-job.ts';
import { until } from '../helpers/poll.ts';
import { Cluster, LONG_MS } from './cluster.ts';

const LINES = 900;

test('each sink of a graph is exact on three nodes while it runs, although the leader is killed', async (t) => {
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
    if (code !== 0) throw new Error(`${words.join(' ')}: ${stderr}`);
    return stdout;
  };
  const local = (name: string, text: string): string => {
    writeFileSync(join(cluster.dir, name), text);
    return join(cluster.dir, name);
  };
  const store = async (verb: string, from: number, to: number): Promise<void> => {
    for (const [name, text] of graphFiles(to)) {
      await done(
        'fs',
        verb,
        name,
        local(
          name,
          text
            .split(/(?<=\n)/)
            .slice(from)
            .join(''),
        ),
      );
    }
  };
  const whenWritten = (lines: number): Promise<TaskView[]> => {
    const { length } = graphOracle(lines)['merged.txt'];
    const look = async (): Promise<TaskView[] | null> => {
      const tasks: TaskView[] = JSON.parse(await done('tasks', 'job', '--json'));
      const read = tasks
        .filter(({ stage }) => stage === 0)
        .every(({ counts }) => counts.in === lines);
      const writer = tasks.find(({ stageName }) => stageName === 'merged-sink');
      return read && writer?.counts.out === length ? tasks : null;
    };
    return until(look, { what: `the results of ${lines} lines`, deadlineMs: LONG_MS });
  };
  const whenPublished = (lines: number): Promise<true> => {
    const read = async (file: string): Promise<string> => (await run('fs', 'cat', file)).stdout;
    const look = async () => isDeepStrictEqual(await graphResults(read), graphOracle(lines));
    return until(look, { what: `the files of ${lines} lines`, deadlineMs: LONG_MS });
  };
  await store('create', 0, LINES / 2);
  const job = local('job.yaml', JSON.stringify(graphJob({ follow: true }, { again: 'replace' })));
  t.regex((await run('run', job, '--print')).stderr, /--print cannot choose among the 3 sinks/);

  await done('run', job, '--detach');
  const tasks = await whenWritten(LINES / 2);
  t.is(new Set(tasks.map(({ vm }) => vm)).size, 3);
  await whenPublished(LINES / 2);
  await leader.kill();
  await store('append', LINES / 2, LINES);
  await whenWritten(LINES);
  await whenPublished(LINES);
  await done('stop', 'job');
  await done('attach', 'job', '--quiet');
  t.deepEqual(await graphResults((file) => done('fs', 'cat', file)), graphOracle(LINES));
  t.regex(await done('verify', 'job'), /PROVED/);
});
