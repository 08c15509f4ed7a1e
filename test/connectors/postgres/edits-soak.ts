/** The soak of edits under kills; see `npm run soak -- edits`. */
import { match } from 'node:assert';
import { mkdtempSync } from 'node:fs';
import { join } from 'node:path';
import { reasonOf } from '../../../src/core/index.ts';
import { Cluster } from '../../cluster/cluster.ts';
import { type Patch, Workshop } from '../../crash/program.ts';
import { randomTexts, runEdits } from './edit-trial.ts';
import { PASSWORD, PostgresServer } from './server.ts';

const PLANTS: Readonly<Record<string, readonly Patch[]>> = {
  'one transaction reshapes a table and fills it': [
    {
      file: 'connectors/sql/table-writer.ts',
      from: 'await table.reshape(reshapedTo);',
      to: "await table.reshape(reshapedTo); await table.query('COMMIT'); await table.begin();",
    },
  ],
  'a column gets the type of the new results': [
    {
      file: 'connectors/postgres/sink/column-types.ts',
      from: 'return sqlType(type) !== column.sqlType;',
      to: 'return false;',
    },
  ],
};

const words = process.argv.slice(2);
const [edits = 20, seed = 1] = words.filter((word) => !word.startsWith('--')).map(Number);
const server = new PostgresServer();
const workshop = new Workshop();
let cluster: Cluster | undefined;

function place(schema: string) {
  return { server, schema, seed, orders: 6000, folder: mkdtempSync(join(server.dir, 'job-')) };
}

try {
  await server.start();
  if (words.includes('--plants')) {
    const programs = Object.entries(await workshop.buildAll(PLANTS));
    for (const [i, [guard, program]] of programs.entries()) {
      const trial = { ...place(`planted_${i}`), program, texts: [1, 2, 3, 5, 6, 7], kills: false };
      const outcome = await runEdits(trial).then(String, reasonOf);
      const [found] = /ERROR: +never an answer.{100}/.exec(outcome) ?? [''];
      match(found, /never/, `unnoticed: ${guard}; ${outcome}`);
      console.log(`noticed: ${guard} (${found})`);
    }
  } else {
    if (words.includes('--cluster')) {
      cluster = await Cluster.make([], null, { env: { PGPASSWORD: PASSWORD } });
      await cluster.grow(3);
      await cluster.voters(3);
      await cluster.whole();
    }
    const [program, texts] = [await workshop.build(), randomTexts(edits, seed)];
    const report = console.log;
    const reads = await runEdits({
      ...place('shop'),
      program,
      cluster,
      texts,
      kills: true,
      killDelayMsMax: 2500,
      report,
    });
    console.log(`seed ${seed}, ${edits} edits and kills: each of ${reads} reads was an answer`);
  }
} finally {
  await cluster?.close();
  workshop.close();
  await server.remove();
}
