/** Promotes a standby under a query over the tables of `shop.ts`; see `npm run soak -- database`. */
import { match, ok } from 'node:assert';
import { execFileSync } from 'node:child_process';
import { appendFileSync, mkdtempSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { setTimeout as pause } from 'node:timers/promises';
import { reasonOf, seededRandom } from '../../../src/core/index.ts';
import type { Program } from '../../crash/program.ts';
import { until } from '../../helpers/poll.ts';
import { repeat, start } from './killed-job.ts';
import { PASSWORD, PostgresServer } from './server.ts';
import { resultsIn, Shop } from './shop.ts';

async function startStandby(primary: PostgresServer, standby: PostgresServer): Promise<void> {
  standby.dir = mkdtempSync(join(tmpdir(), 'rainstorm-postgres-'));
  const data = join(standby.dir, 'data');
  const from = `host=127.0.0.1 port=${primary.port} user=test dbname=postgres password=${PASSWORD}`;
  const tool = join(process.env.POSTGRES_BIN ?? '', 'pg_basebackup');
  execFileSync(tool, ['-d', from, '-D', data, '-R', '-C', '-S', 'standby', '-c', 'fast']);
  const settings = 'hot_standby_feedback = on\nsync_replication_slots = on\n';
  appendFileSync(join(data, 'postgresql.auto.conf'), settings);
  if (process.getuid?.() === 0) execFileSync('chown', ['-R', 'postgres', data]);
  await standby.start();
}

/** @param isLagging the standby misses the last transactions, and the job does not wait for it */
async function promote(program: Program, isLagging: boolean): Promise<string> {
  const [primary, standby] = [new PostgresServer(), new PostgresServer()];
  let job: ReturnType<typeof start> | null = null;
  try {
    await primary.start();
    const [before, after] = [primary, standby].map((one) => new Shop(one, 'shop', seededRandom(1)));
    await before.create(2000);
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
    const stopChanging = repeat(async () => {
      await before.change(3);
      await pause(50);
    });
    const synced = 'SELECT 1 FROM pg_replication_slots WHERE synced AND NOT temporary';
    await untilTrue('the copy of the slot', async () => (await standby.sql(synced)).length > 0);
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
    await after.change(50);
    await untilCurrent(after);
    await after.check(results());
    return `each of ${results().length} results was true at one of ${(await after.history()).length} commits`;
  } finally {
    job?.child.kill('SIGKILL');
    await Promise.all([primary.remove(), standby.remove()]);
  }
}

export async function soakFailover(program: Program): Promise<void> {
  ok(process.env.POSTGRES_BIN, 'set POSTGRES_BIN to the programs of PostgreSQL 17 or later');
  console.log(`a promotion under load: ${await promote(program, false)}`);
  const lagging = await promote(program, true).catch(reasonOf);
  match(lagging, /promoted or restored without the last transactions/);
  console.log('the promotion of a lagging standby fails the job');
}
