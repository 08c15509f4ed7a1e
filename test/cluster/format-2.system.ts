/**
 * Three nodes of the release with data format 2 were killed while they ran several Python jobs, one
 * of them in a state move. Restarted with this program, they finish every job with exact results.
 */
import test from 'ava';
import { command } from '../cli/helpers.ts';
import { checkInterruption, checkResults } from '../fixtures/format-2/checks.ts';
import {
  ARCHIVES,
  CLUSTER,
  CLUSTER_JOBS,
  JOBS,
  nodeArguments,
} from '../fixtures/format-2/contents.ts';
import { unpacedStarter } from '../fixtures/stored-rate.ts';

const LONG_MS = 280_000;

test('a cluster of format 2 resumes its Python jobs to their exact results', async (t) => {
  t.timeout(2 * LONG_MS);
  t.teardown(await ARCHIVES.cluster.reserve());
  const ids = ARCHIVES.cluster.extract();
  const cwd = ARCHIVES.cluster.folder;
  for (const name of CLUSTER_JOBS) checkInterruption(t, cwd, name, ids[name]);
  const start = await unpacedStarter();
  const nodes = CLUSTER.map((_, i) => start(t, nodeArguments(i), { cwd, deadlineMs: LONG_MS }));
  await Promise.all(nodes.map((node) => node.untilStderr(/listening on/)));
  const ask = async (...args: string[]): Promise<string> => {
    const { code, stdout, stderr } = await command(cwd, [...args, '--data', 'node-0']);
    t.is(code, 0, `${args.join(' ')}: ${stderr}${stdout}`);
    return stdout;
  };
  for (const name of CLUSTER_JOBS) {
    const attached = await command(cwd, ['attach', name, '--quiet', '--data', 'node-0']);
    t.is(attached.code, JOBS[name].deadLetters ? 4 : 0, attached.stderr);
    const output = await ask('fs', 'cat', `${name}.out`);
    await checkResults(t, { name, id: ids[name], output, ask });
  }
});
