/**
 * Totals of a spreadsheet's export, grouped by a column over four tasks and said at the end of the input:
 * right after kills at random moments, whatever dies.
 *
 * RAINSTORM_SOAK_SEED, RAINSTORM_SOAK_TABLES (how many seeds) and RAINSTORM_SOAK_TABLE_KILLS
 * change the run (`npm run soak -- crash`).
 */
import test from 'ava';
import { scaled } from '../helpers/soak.ts';
import { tmpDir } from '../helpers/tmp-dir.ts';
import { phases } from './moments.ts';
import { patchedProgram } from './patched-program.ts';
import { Workshop } from './program.ts';
import { type TableJobName, tableJobNames, writeTableJob } from './table-jobs.ts';
import { type Hit, surviveKills, surviveKillsAtEnd, victims } from './table-kills.ts';

const setting = (name: string, otherwise: number): number =>
  Number(process.env[`RAINSTORM_SOAK_${name}`] ?? otherwise);
const SEED = setting('SEED', 1);
const TABLES = setting('TABLES', 1);
const KILLS = setting('TABLE_KILLS', 2);
/** With so many seeds each victim has surely been hit at the end of the input. */
const ENOUGH = 30;

const workshop = new Workshop();
const asIs = workshop.build();
const hits: Hit[] = [];
test.after.always(() => workshop.close());

for (let seed = SEED; seed < SEED + TABLES; seed++) {
  const name = tableJobNames[seed % tableJobNames.length];
  test.serial(
    `seed ${seed}, ${name}: totals are right after kills at random moments`,
    async (t) => {
      t.timeout(600_000);
      const program = await asIs;
      const job = writeTableJob(tmpDir(t), name, seed);
      const found = await surviveKills(t, { seed, program, job, kills: KILLS });
      hits.push(...found);
      t.log(found.map(({ victim, where }) => `${victim} ${where}`).join(', '));
      t.true(found.length > 0, 'nothing was killed');
    },
  );
}

test.serial('totals are right after each kind of kill while they are being written', async (t) => {
  t.timeout(600_000);
  const seed = 2;
  const job = writeTableJob(tmpDir(t), 'fanned', seed);
  const found = await surviveKillsAtEnd(t, { seed, program: await asIs, job });
  t.deepEqual(
    found.map(({ victim, where }) => `${victim} ${where}`),
    ['engine ending', 'everything ending', 'operator ending'],
  );
});

interface TablePlant {
  readonly name: TableJobName;
  /** Its name in `plants.ts`. */
  readonly variant: string;
  /** Where the kill shows it, whatever the other tasks have done meanwhile. */
  readonly failpoint: string;
}

const plants: Readonly<Record<string, TablePlant>> = {
  'the inputs that totals stand for are replayed': {
    name: 'table',
    variant: 'the state of an aggregate comes back by replay',
    failpoint: 'task.last-answered:1',
  },
  'totals that are committed are not asked for again': {
    name: 'log',
    variant: 'the last batch of a task is committed once',
    failpoint: 'task.last-committed:1',
  },
};

// `planted.system.ts` plants the same bugs in other jobs.
for (const [guard, { name, variant, failpoint }] of scaled([], Object.entries(plants))) {
  test.serial(`noticed when it is gone: ${guard}`, async (t) => {
    const program = await patchedProgram(variant);
    const written = writeTableJob(tmpDir(t), name, SEED);
    const job = { ...written, sources: written.sources.slice(0, 1) };
    const error = await t.throwsAsync(
      surviveKills(t, { seed: SEED, program, job, kills: 0, failpoint }),
    );
    t.regex(error?.message ?? '', /the oracle refutes: source 1: (?:missing|wrong or doubled)/);
  });
}

if (TABLES >= ENOUGH) {
  test.serial('the kills hit the end of the input', (t) => {
    const times = (victim: string, where: string): number =>
      hits.filter((hit) => hit.victim === victim && hit.where === where).length;
    const places = [...new Set([...phases, ...hits.map(({ where }) => where)])];
    for (const where of places) {
      t.log(`${where}: ${victims.map((victim) => `${victim} ${times(victim, where)}`).join(', ')}`);
    }
    t.true(victims.every((victim) => times(victim, 'ending') > 0));
  });
}
