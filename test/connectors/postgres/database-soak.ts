/** The soak of a query over several tables; see `npm run soak -- database`. */
import { match, rejects } from 'node:assert';
import { mkdtempSync } from 'node:fs';
import { join } from 'node:path';
import { reasonOf } from '../../../src/core/index.ts';
import { type Patch, type Program, Workshop } from '../../crash/program.ts';
import { runTrial } from './database-trial.ts';
import { LAGGING_FAILURE, promote } from './failover-trial.ts';
import { PostgresServer } from './server.ts';

/** Each splits a transaction, and must be noticed. */
const PLANTS: Readonly<Record<string, readonly Patch[]>> = {
  'only a commit ends a transaction': [
    {
      file: 'connectors/postgres/source/change-stream.ts',
      from: 'step.take(isBetweenTransactions(this.#taken))',
      to: 'step.take(true)',
    },
  ],
  'the tables of a database are one source': [
    {
      file: 'connectors/postgres/source/table-groups.ts',
      from: '[user, host, port, database,',
      to: '[table.url, user, host, port, database,',
    },
  ],
};

const words = process.argv.slice(2);
const [kills = 30, seed = 1] = words.filter((word) => !word.startsWith('--')).map(Number);
const server = new PostgresServer();
const workshop = new Workshop();

function trial(schema: string, program: Program, times: number) {
  const folder = mkdtempSync(join(server.dir, 'job-'));
  return runTrial({
    server,
    schema,
    program,
    folder,
    kills: times,
    seed,
    orders: 12_000,
    changeMsMax: 4000,
  });
}

try {
  await server.start();
  if (words.includes('--plants')) {
    const programs = Object.entries(await workshop.buildAll(PLANTS));
    for (const [i, [guard, program]] of programs.entries()) {
      const outcome = await trial(`planted_${i}`, program, 0).then(JSON.stringify, reasonOf);
      match(outcome, /was not true at any later commit/, `unnoticed: ${guard}; ${outcome}`);
      console.log(`noticed: ${guard} (${outcome})`);
    }
  } else if (words.includes('--failover')) {
    const large = { program: await workshop.build(), orders: 2000 };
    const { results, commits } = await promote({ ...large, isLagging: false });
    console.log(`a promotion: each of ${results} results was true at one of ${commits} commits`);
    await rejects(promote({ ...large, isLagging: true }), LAGGING_FAILURE);
    console.log('the promotion of a lagging standby fails the job');
  } else {
    const { results, commits } = await trial('shop', await workshop.build(), kills);
    console.log(
      `seed ${seed}, ${kills} kills: each of ${results} results was true at one of ${commits} commits`,
    );
  }
} finally {
  workshop.close();
  await server.remove();
}
