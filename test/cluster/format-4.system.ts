/**
 * Three nodes of the release with data format 4 were killed while they ran several queries and a cut
 * Python job. Restarted with this program, they finish those jobs, and restore the cluster's savepoints.
 */
import { join } from 'node:path';
import test from 'ava';
import { command } from '../cli/helpers.ts';
import {
  asking,
  checkResumed,
  recordsIn,
  rewriteJobFile,
  sorted,
} from '../fixtures/format-4/checks.ts';
import {
  ARCHIVES,
  CLUSTER_JOBS,
  JOBS,
  nodeCommands,
  runArguments,
} from '../fixtures/format-4/contents.ts';
import { unpacedStarter } from '../fixtures/stored-rate.ts';

const LONG_MS = 280_000;

test('a cluster of format 4 continues its jobs and savepoints to their exact results', async (t) => {
  t.timeout(2 * LONG_MS);
  t.teardown(await ARCHIVES.cluster.reserve());
  const ids = ARCHIVES.cluster.extract();
  const dir = ARCHIVES.cluster.folder;
  const start = await unpacedStarter();
  const nodes = nodeCommands().map((args) => start(t, args, { cwd: dir, deadlineMs: 2 * LONG_MS }));
  await Promise.all(nodes.map((node) => node.untilStderr(/listening on/)));
  const ask = asking(t, (args) => command(dir, [...args, '--data', 'node-0']));
  for (const name of CLUSTER_JOBS) {
    if (JOBS[name].end === 'savepoint') {
      rewriteJobFile(join(dir, `${name}.json`), { tasks: 3 });
      await ask(...runArguments(name), '--from', `${name}.savepoint`);
    } else {
      await ask('attach', name, '--quiet');
      await checkResumed(t, { name, id: ids[name], ask });
    }
    const found = recordsIn(await ask('fs', 'cat', `${name}.out`));
    t.deepEqual(sorted(found), sorted(JOBS[name].expected), name);
  }
});
