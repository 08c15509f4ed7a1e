/**
 * Guards of dead letters that are taken in again, each taken out of a copy of the program: the simulator of
 * jobs notices. `retry-bugs.ts` has those that can be taken out of the classes as they are, and
 * `worker/owed-letters.job.ts` one that a simulated death hardly ever meets.
 */
import test from 'ava';
import { type Patch, Workshop } from '../crash/program.ts';
import { chaos } from './worker-chaos.ts';
import { withRetries } from './worker-jobs.ts';

/** With `retry-faults.ts`, about one seed in eight exposes each bug. */
const SEEDS_PER_BUG = 60;
/** Much longer than the jobs of these seeds take. */
const CONVERGE_MS = 90_000;
const workshop = new Workshop();
test.after.always(() => workshop.close());

/** The search starts at `firstSeed`, which has exposed the bug. */
const plants: Readonly<Record<string, Patch & { readonly firstSeed: number }>> = {
  'an attempt from before a retry goes on after it': {
    firstSeed: 3,
    file: 'control/state.ts',
    from: '{ ...task, done: null, epoch: task.epoch + 1 }',
    to: '{ ...task, done: null }',
  },
  'the log of a task does not say that it takes inputs in again': {
    firstSeed: 5,
    file: 'worker/commits/log-commit.ts',
    from: '...(recovered.retry === 0 ? {} : { retry: recovered.retry }),',
    to: '',
  },
  'a retry that was written down is forgotten when its leader dies': {
    firstSeed: 1,
    file: 'job-manager/retry/letter-retry.ts',
    from: 'if (entries.length === retries) return false;',
    to: 'if (entries.length >= retries) return false;',
  },
};

for (const [name, { firstSeed, ...patch }] of Object.entries(plants)) {
  test.serial(`the simulator of jobs notices when ${name}`, async (t) => {
    t.timeout(600_000);
    const entry = 'test/sim/worker-chaos.ts';
    const planted = await workshop.load<{ chaos: typeof chaos }>(entry, [patch]);
    for (let seed = firstSeed; seed < firstSeed + SEEDS_PER_BUG; seed++) {
      const options = {
        wish: withRetries[seed % withRetries.length],
        hasRetryFaults: true,
        convergeMs: CONVERGE_MS,
      };
      const problem = await planted.chaos(seed, options).then(
        () => null,
        (error: unknown) => String(error).split('\n')[0],
      );
      if (problem === null) continue;
      await t.notThrowsAsync(chaos(seed, options), 'it comes of the bug');
      t.log(`seed ${seed}: ${problem}`);
      return;
    }
    t.fail(`nothing found in ${SEEDS_PER_BUG} seeds`);
  });
}
