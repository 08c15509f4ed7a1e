/** The soak of mirrors; see `npm run soak -- mirror`, and `bank.ts` for the changes and their invariant. */
import { match } from 'node:assert';
import { mkdtempSync } from 'node:fs';
import { join } from 'node:path';
import { reasonOf } from '../../../src/core/index.ts';
import { type Patch, type Program, Workshop } from '../../crash/program.ts';
import { Brokers } from '../kafka/brokers.ts';
import { MirrorTrial } from './mirror-trial.ts';
import { PostgresServer } from './server.ts';

/** Each takes a guard out, and must be noticed. */
const PLANTS: Readonly<Record<string, Patch & { readonly noticed: RegExp }>> = {
  'only a commit ends a transaction': {
    file: 'connectors/postgres/source/change-stream.ts',
    from: 'step.take(isBetweenTransactions(this.#taken))',
    to: 'step.take(true)',
    noticed: /half of a transaction/,
  },
  'a changed key keeps its row': {
    file: 'connectors/sql/batch-writer.ts',
    from: "if (operation === 'move')",
    to: 'if (false)',
    noticed: /differs from its source/,
  },
  'an unreported change makes the source copy the table again': {
    file: 'connectors/postgres/source/table-watch.ts',
    from: 'return { ...marks, stale };',
    to: 'return marks;',
    noticed: /differs from its source/,
  },
  'a truncation deletes the keys that the topic has': {
    file: 'connectors/kafka/sink/live-keys.ts',
    from: 'live.apply(index, each);',
    to: 'void each;',
    noticed: /the topic differs from its source/,
  },
};

const SCHEDULE = {
  changeMsMax: 3000,
  readPauseMs: 20,
  lastEvents: ['changeMany', 'truncate', 'addColumn', 'addColumn'],
} as const;

const words = process.argv.slice(2);
const [kills = 30, seed = 1] = words.filter((word) => !word.startsWith('--')).map(Number);
const server = new PostgresServer();
const workshop = new Workshop();
const brokers = await Brokers.start(1);

function trial(name: string, program: Program): MirrorTrial {
  const folder = mkdtempSync(join(brokers.dir, 'job-'));
  return new MirrorTrial({ name, server, kafka: brokers, program, folder, seed });
}

try {
  await server.start();
  if (words.includes('--plants')) {
    const patches = Object.fromEntries(
      Object.entries(PLANTS).map(([guard, patch]) => [guard, [patch]]),
    );
    for (const [i, [guard, program]] of Object.entries(
      await workshop.buildAll(patches),
    ).entries()) {
      const outcome = await trial(`planted_${i}`, program)
        .run({ ...SCHEDULE, kills: 0, patienceMs: 40_000 })
        .catch(reasonOf);
      match(outcome, PLANTS[guard].noticed, `unnoticed: ${guard}; ${outcome}`);
      console.log(`noticed: ${guard} (${outcome})`);
    }
  } else {
    const outcome = await trial('accounts', await workshop.build()).run({ ...SCHEDULE, kills });
    console.log(`seed ${seed}, ${kills} kills: ${outcome}`);
  }
} finally {
  await brokers.close();
  workshop.close();
  await server.remove();
}
