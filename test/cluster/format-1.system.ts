/**
 * A cluster of format 1 whose three nodes were killed in the middle of a job is started by this
 * program: it has its voters and files again, and the job goes on to its exact result.
 */
import { readFileSync, writeFileSync } from 'node:fs';
import { createServer } from 'node:net';
import { join } from 'node:path';
import test, { type ExecutionContext } from 'ava';
import { writeJob } from '../crash/jobs.ts';
import { askOracle } from '../crash/kills.ts';
import { CLUSTER, CLUSTER_JOB, SEED } from '../fixtures/format-1/contents.ts';
import { until } from '../helpers/poll.ts';
import { type Ended, rainstorm, startRainstorm } from '../helpers/processes.ts';
import { unpack } from '../helpers/stored-data.ts';
import { tmpDir } from '../helpers/tmp-dir.ts';

const PORT = 7070;
const LONG_MS = 140_000;

/** The nodes come back at their addresses, which are the same in every run of this test. */
async function untilFree(address: string): Promise<void> {
  const free = (): Promise<boolean> =>
    new Promise((resolve) => {
      const server = createServer();
      server.once('error', () => resolve(false));
      server.listen(PORT, address, () => server.close(() => resolve(true)));
    });
  await until(free, { what: `${address} to be free`, deadlineMs: LONG_MS });
}

async function ask(t: ExecutionContext, cwd: string, args: readonly string[]): Promise<Ended> {
  const ended = await rainstorm(t, [...args, '--data', 'node-0'], { cwd, deadlineMs: LONG_MS });
  t.is(ended.code, 0, `${args.join(' ')}: ${ended.stderr}${ended.stdout}`);
  return ended;
}

test('a cluster of format 1 leads, serves its files and finishes its job', async (t) => {
  t.timeout(2 * LONG_MS);
  const dir = unpack(t, 'cluster');
  await Promise.all(CLUSTER.map(untilFree));
  const nodes = CLUSTER.map((address, i) => {
    const seeds = i === 0 ? [] : ['--join', `${CLUSTER[0]}:${PORT}`];
    const args = ['node', '--bind', address, '--data', `node-${i}`, ...seeds];
    return startRainstorm(t, args, { cwd: dir, deadlineMs: 2 * LONG_MS });
  });
  await Promise.all(nodes.map((node) => node.untilStderr(/listening on/)));
  await ask(t, dir, ['attach', 'count-1', '--quiet']);
  t.true(
    nodes.some((node) => /job count-1 \(.*\) finished/.test(node.stderr())),
    'it ended here, not before',
  );
  const source = await ask(t, dir, ['fs', 'cat', 'in.csv']);
  t.is(source.stdout, readFileSync(join(dir, 'in.csv'), 'utf8'));
  const destination = join(dir, 'counts.txt');
  writeFileSync(destination, (await ask(t, dir, ['fs', 'cat', 'out.txt'])).stdout);
  const { oracle } = writeJob(tmpDir(t), CLUSTER_JOB.job, { seed: SEED, lines: 1 });
  const files = ['--destination', destination, '--sources', join(dir, 'in.csv')];
  t.log(await askOracle([...oracle, ...files]));
  t.regex((await ask(t, dir, ['verify', 'count-1'])).stdout, /^PROVED/m);
});
