/** Promotes a standby under a query over the tables of `shop.ts`. */
import { execFileSync } from 'node:child_process';
import { appendFileSync, mkdtempSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { setTimeout as pause } from 'node:timers/promises';
import { seededRandom } from '../../../src/core/index.ts';
import type { Program } from '../../crash/program.ts';
import { until } from '../../helpers/poll.ts';
import { repeat, start } from './killed-job.ts';
import { failoverBin, PASSWORD, PostgresServer } from './server.ts';
import { resultsIn, Shop } from './shop.ts';

const bin = failoverBin() ?? '';

export const failoverMissing =
  bin === '' ? 'PostgreSQL 17 is not installed; run test/servers/postgres.sh install' : null;
export const LAGGING_FAILURE = /promoted or restored without the last transactions/;

interface Promotion {
  readonly program: Program;
  /** How many orders the snapshot has. */
  readonly orders: number;
  /** The standby misses the last transactions, and the job does not wait for it. */
  readonly isLagging: boolean;
}

export async function startStandby(
  primary: PostgresServer,
  standby: PostgresServer,
): Promise<void> {
  standby.dir = mkdtempSync(join(tmpdir(), 'rainstorm-postgres-'));
  const data = join(standby.dir, 'data');
  const from = `host=127.0.0.1 port=${primary.port} user=test dbname=postgres password=${PASSWORD}`;
  const tool = join(bin, 'pg_basebackup');
  execFileSync(tool, [
    '-d',
    from,
    '-D',
    data,
    '-R',
    '-C',
    '-S',
    'standby',
    '-c',
    'fast',
    '--no-sync',
  ]);
  const settings = 'hot_standby_feedback = on\nsync_replication_slots = on\n';
  appendFileSync(join(data, 'postgresql.auto.conf'), settings);
  if (process.getuid?.() === 0) execFileSync('chown', ['-R', 'postgres', data]);
  await standby.start();
}

/** Both servers would take these steps by themselves, but only every 15 to 30 seconds. */
export async function syncSlot(primary: PostgresServer, standby: PostgresServer): Promise<boolean> {
  await primary.sql('SELECT pg_log_standby_snapshot()');
  await standby.sql('SELECT pg_reload_conf()'); // wakes the worker that copies slots
  const synced = 'SELECT 1 FROM pg_replication_slots WHERE synced AND NOT temporary';
  return (await standby.sql(synced)).length > 0;
}

/** Returns how many results and commits there were. @throws if the job fails, or a result has never been true */
export async function promote({ program, orders, isLagging }: Promotion) {
  const env = { POSTGRES_BIN: bin };
  const [primary, standby] = [new PostgresServer(env), new PostgresServer(env)];
  let job: ReturnType<typeof start> | null = null;
  try {
    await primary.start();
    const [before, after] = [primary, standby].map((one) => new Shop(one, 'shop', seededRandom(1)));
    await before.create(orders);
    await startStandby(primary, standby);
    if (!isLagging) {
      await primary.sql("ALTER SYSTEM SET synchronized_standby_slots = 'standby'");
      await primary.sql('SELECT pg_reload_conf()');
    }
    const folder = mkdtempSync(join(primary.dir, 'job-'));
    const query = before.query
      .replaceAll(`:${primary.port}`, `:${primary.port},127.0.0.1:${standby.port}`)
      .replaceAll('?', '?target_session_attrs=primary&');
    writeFileSync(join(folder, 'shop.sql'), query);
    const running = start(program, folder, 'run', 'shop.sql', '--follow', '--to', 'out.jsonl');
    job = running;
    const results = () => resultsIn(join(folder, 'out.jsonl'));
    const untilTrue = (what: string, holds: () => Promise<boolean>) =>
      until(() => running.isRunning() && holds(), { what, deadlineMs: 180_000 });
    const untilCurrent = async (shop: Shop) => {
      const last = (await shop.history()).at(-1);
      await untilTrue(`the result ${last}`, async () => results().at(-1) === last);
    };
    await untilCurrent(before);
    const stopChanging = repeat(async () => {
      await before.change(3);
      await pause(50);
    });
    await untilTrue('the copy of the slot', () => syncSlot(primary, standby));
    await untilTrue('some results', async () => results().length > 3);
    if (isLagging) {
      await stopChanging();
      await standby.stop();
      await before.changeMany(10);
      await untilCurrent(before);
      running.child.kill('SIGSTOP');
    }
    await primary.stop();
    await stopChanging().catch(() => 'the server has crashed under it');
    if (isLagging) await standby.start();
    await standby.sql('SELECT pg_promote()');
    await after.changeMany(2000);
    running.child.kill('SIGCONT');
    await after.change(10);
    await untilCurrent(after);
    await after.check(results());
    return { results: results().length, commits: (await after.history()).length };
  } finally {
    job?.child.kill('SIGKILL');
    await job?.closed;
    await Promise.all([primary.remove(), standby.remove()]);
  }
}
