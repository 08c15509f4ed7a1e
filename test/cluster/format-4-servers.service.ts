/**
 * Queries and mirrors of the release with data format 4 continue on the PostgreSQL server and the
 * Kafka broker that they were following, locally and on a cluster node.
 */
import { existsSync, readFileSync } from 'node:fs';
import { join } from 'node:path';
import type { ExecutionContext } from 'ava';
import { command } from '../cli/helpers.ts';
import type { Ask } from '../fixtures/format-2/checks.ts';
import { ORDERS } from '../fixtures/format-2/oracle.ts';
import {
  asking,
  OTHER_SQL,
  type Outcome,
  recordsIn,
  sorted,
  untilRecords,
} from '../fixtures/format-4/checks.ts';
import { ARCHIVES } from '../fixtures/format-4/contents.ts';
import { currentRows, summaries } from '../fixtures/format-4/oracle.ts';
import {
  CORRECTIONS,
  copyOf,
  NODE_COMMAND,
  NODE_JOBS,
  SERVER_ENV,
  SERVER_JOBS,
  Servers,
  STEPS,
  serverArguments,
  whyNoServers,
} from '../fixtures/format-4/servers.ts';
import { startRainstorm } from '../helpers/processes.ts';
import { testUnless } from '../helpers/skip.ts';

const LONG_MS = 560_000;
const env = { ...SERVER_ENV, ...OTHER_SQL };

interface Continued {
  readonly name: string;
  /** null if it started from a savepoint */
  readonly id: string | null;
  readonly ask: Ask;
  readonly output: () => Promise<string> | string;
  readonly running?: Promise<Outcome>;
}

async function checkJob(t: ExecutionContext, servers: Servers, job: Continued): Promise<void> {
  const { name, id, ask, output, running } = job;
  const copy = copyOf(name);
  const expected = copy ? ORDERS.map((row) => `${row.id}|${row.user}|${row.amount}`) : summaries();
  const read = async (): Promise<unknown[]> =>
    copy ? servers.rows(copy) : currentRows(recordsIn(await output()));
  await untilRecords(read, expected, running);
  await ask('stop', name);
  t.is((await running)?.code ?? 0, 0, name);
  t.deepEqual(sorted(await read()), sorted(expected), name);
  const rows: { job: string; name: string }[] = JSON.parse(await ask('jobs', '--json'));
  const ids = rows.filter((row) => row.name === name).map((row) => row.job);
  if (id !== null) t.deepEqual(ids, [id], `${name} was resumed, not restarted`);
}

testUnless(whyNoServers(), 'jobs of format 4 continue on PostgreSQL and Kafka', async (t) => {
  t.timeout(LONG_MS);
  t.teardown(await ARCHIVES.servers.reserve());
  const ids = ARCHIVES.servers.extract();
  const servers = new Servers();
  t.teardown(() => servers.stop());
  await servers.start();
  await servers.postgres.sql(CORRECTIONS);
  await servers.add(STEPS.stored, ORDERS.length);

  for (const [name, end] of Object.entries(SERVER_JOBS)) {
    const cwd = join(ARCHIVES.servers.folder, name);
    const args = serverArguments(name);
    if (end === 'savepoint') args.push('--from', `${name}.savepoint`);
    const path = join(cwd, `${name}.out`);
    await checkJob(t, servers, {
      name,
      id: end === 'savepoint' ? null : ids[name],
      ask: asking(t, (words) => command(cwd, words)),
      output: () => (existsSync(path) ? readFileSync(path, 'utf8') : ''),
      running: startRainstorm(t, args, { cwd, env }).ended,
    });
  }

  const cwd = join(ARCHIVES.servers.folder, 'cluster');
  const node = startRainstorm(t, NODE_COMMAND, { cwd, env, deadlineMs: LONG_MS });
  await node.untilStderr(/listening on/);
  const ask = asking(t, (words) => command(cwd, [...words, '--data', 'node-0']));
  for (const name of NODE_JOBS.map((each) => `cluster-${each}`)) {
    const output = (): Promise<string> => ask('fs', 'cat', `${name}.out`);
    await checkJob(t, servers, { name, id: ids[name], ask, output });
  }
});
