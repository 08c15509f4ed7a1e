/**
 * Each guard taken out once: the same tests that pass with it must fail without it.
 *
 * Guards whose absence the simulator of jobs notices are taken out of real processes only with
 * RAINSTORM_SOAK_PLANTS=1 through `npm run soak:crash`; so is the proof that small limits alone break
 * nothing, which `failpoints.system.ts` gives as well.
 *
 * One case again: npm test -- test/crash/planted --match='*<part of the title>*'
 */
import test, { type ExecutionContext } from 'ava';
import { tmpDir } from '../helpers/tmp-dir.ts';
import { writeJob } from './jobs.ts';
import { KilledRun } from './kills.ts';
import { type Plant, plants } from './plants.ts';
import { type Program, smallLimits, Workshop } from './program.ts';
import { Turns } from './turns.ts';

const SEED = 7;
const ALL = process.env.RAINSTORM_SOAK_PLANTS === '1';
const chosen = plants.filter(({ isSimulated = false }) => ALL || !isSimulated);
const workshop = new Workshop();
const programs = workshop.buildAll(
  Object.fromEntries(
    chosen.flatMap(({ guard, patches, setting = [] }) => [
      [guard, [...setting, ...patches]],
      [settingOf(guard), setting],
    ]),
  ),
);
const turns = new Turns(2);
test.after.always(() => workshop.close());

/** The program with the setting of a plant alone. The name of a variant cannot have a colon. */
function settingOf(guard: string): string {
  return `${guard} (setting)`;
}

for (const plant of chosen) {
  test(`noticed when it is gone: ${plant.guard}`, async (t) => {
    t.timeout(600_000);
    await turns.take(t);
    const { guard, setting = [] } = plant;
    const all = await programs;
    const isProven = setting.length === 0 || (setting === smallLimits && !ALL);
    if (!isProven) t.is(await outcome(t, plant, all[settingOf(guard)]), 'exact');
    const said = await outcome(t, plant, all[guard]);
    t.log(said.split('\n')[0].slice(0, 200));
    t.regex(said, plant.noticed);
  });
}

/** `exact`, or what was said instead. */
async function outcome(
  t: ExecutionContext,
  { job, kills, tasks, seed = SEED, source = '' }: Plant,
  program: Program,
): Promise<string> {
  const padding = job === 'transform' || job === 'identity' ? 2000 : 500;
  const files = writeJob(tmpDir(t), job, { seed, padding, source, ...(tasks && { tasks }) });
  const run = new KilledRun(t, program, files, ['--quiet']);
  for (const [failpoint, pass] of kills) await run.diesAt(failpoint, pass);
  try {
    await run.finishes();
    await run.isExact();
    await run.isVerified();
    return 'exact';
  } catch (error) {
    return error instanceof Error ? error.message : String(error);
  }
}
