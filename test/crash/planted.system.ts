/**
 * Each guard taken out once: the same tests that pass with it must fail without it.
 *
 * One case again: npm test -- test/crash/planted --match='*<part of the title>*'
 */
import test, { type ExecutionContext } from 'ava';
import { scaled } from '../helpers/soak.ts';
import { tmpDir } from '../helpers/tmp-dir.ts';
import { writeJob } from './jobs.ts';
import { KilledRun } from './kills.ts';
import { patchedProgram } from './patched-program.ts';
import { smallQueue } from './patches/limits.ts';
import { type Plant, plants, settingOf } from './plants.ts';
import type { Program } from './program.ts';
import { Turns } from './turns.ts';

const SEED = 7;
const turns = new Turns(2);

const notSimulated = plants.filter(({ isSimulated }) => !isSimulated);

for (const plant of scaled(notSimulated, plants)) {
  test(`noticed when it is gone: ${plant.guard}`, async (t) => {
    t.timeout(600_000);
    await turns.take(t);
    const { guard, setting = [] } = plant;
    // failpoints.system.ts shows that `smallQueue` breaks nothing.
    const isProven = setting.length === 0 || setting === smallQueue;
    if (!isProven) t.is(await outcome(t, plant, await patchedProgram(settingOf(guard))), 'exact');
    const said = await outcome(t, plant, await patchedProgram(guard));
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
