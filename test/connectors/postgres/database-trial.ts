/** Kills a query over the tables of `shop.ts`, and checks each of its results against PostgreSQL's history. */
import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { between, seededRandom, sleep, systemClock } from '../../../src/core/index.ts';
import type { Program } from '../../crash/program.ts';
import { until } from '../../helpers/poll.ts';
import { start } from './killed-job.ts';
import type { PostgresServer } from './server.ts';
import { resultsIn, Shop } from './shop.ts';

interface Trial {
  readonly server: PostgresServer;
  readonly schema: string;
  readonly program: Program;
  readonly folder: string;
  readonly kills: number;
  readonly seed: number;
  /** How many orders the snapshot and a large transaction have. */
  readonly orders: number;
  /** How long the tables may keep changing before a kill. */
  readonly changeMsMax: number;
}

/** Returns how many results and commits there were. */
export async function runTrial(trial: Trial): Promise<{ results: number; commits: number }> {
  const { server, schema, program, folder, kills, seed, orders } = trial;
  const random = seededRandom(seed);
  const shop = new Shop(server, schema, seededRandom(seed));
  await shop.create(orders);
  writeFileSync(join(folder, 'shop.sql'), shop.query);
  const run = () => start(program, folder, 'run', 'shop.sql', '--follow', '--to', 'out.jsonl');
  const results = () => resultsIn(join(folder, 'out.jsonl'));
  let job = run();
  const untilCurrent = async () => {
    const last = (await shop.history()).at(-1);
    const isCurrent = () => job.isRunning() && results().at(-1) === last;
    await until(isCurrent, { what: `the result ${last}`, deadlineMs: 180_000 });
    await shop.check(results());
  };
  try {
    for (let kill = 0; kill < kills; kill++) {
      await (kill % 2 === 0 ? job.begun() : untilCurrent());
      const deadline = systemClock.now() + between(random, 0, trial.changeMsMax);
      if (kill % 3 === 0) await shop.changeMany(orders);
      if (kill % 5 === 3) await shop.truncate();
      if (kill % 4 === 2) await shop.migrate();
      while (systemClock.now() < deadline) {
        await shop.change(3);
        await sleep(systemClock, 50);
      }
      job.child.kill('SIGKILL');
      await job.ends('SIGKILL');
      job = run();
    }
    await untilCurrent();
    for (const event of [() => shop.changeMany(orders), () => shop.truncate()]) {
      await event();
      await shop.change(10);
      await untilCurrent();
    }
    await start(program, folder, 'stop', 'shop').ends(0);
    await job.ends(0);
    await start(program, folder, 'verify', 'shop').ends(0);
  } finally {
    job.child.kill('SIGKILL');
  }
  await shop.check(results());
  return { results: results().length, commits: (await shop.history()).length };
}
