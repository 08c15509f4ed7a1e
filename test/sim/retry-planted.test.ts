/**
 * Guards of dead letters that are taken in again, each taken out of a copy of the program: the simulator of
 * jobs notices. `retry-bugs.ts` has those that can be taken out of the classes as they are, and
 * `worker/owed-letters.test.ts` one that a simulated death hardly ever meets.
 */
import test from 'ava';
import { type Patch, Workshop } from '../crash/program.ts';
import { chaos } from './worker-chaos.ts';
import { mended } from './worker-jobs.ts';

const SEEDS_PER_BUG = 400;
/** Much longer than the jobs of these seeds take. */
const CONVERGE_MS = 90_000;
const workshop = new Workshop();
test.after.always(() => workshop.close());

interface Plant {
  readonly patch: Patch;
  /** Where to begin to look: seeds before it have been found to show nothing. */
  readonly from: number;
}

const plants: Readonly<Record<string, Plant>> = {
  'an attempt from before a retry goes on after it': {
    from: 356,
    patch: {
      file: 'control/state.ts',
      from: '{ ...task, done: null, epoch: task.epoch + 1 }',
      to: '{ ...task, done: null }',
    },
  },
  'the log of a task does not say that it takes inputs in again': {
    from: 1114,
    patch: {
      file: 'worker/commits/log-commit.ts',
      from: '...(recovered.retry === 0 ? {} : { retry: recovered.retry }),',
      to: '',
    },
  },
  'a retry that was written down is forgotten when its leader dies': {
    from: 723,
    patch: {
      file: 'node/jobs/letter-retry.ts',
      from: 'if (entries.length === retries) return false;',
      to: 'if (entries.length >= retries) return false;',
    },
  },
};

for (const [name, { patch, from }] of Object.entries(plants)) {
  test.serial(`the simulator of jobs notices when ${name}`, async (t) => {
    t.timeout(600_000);
    const entry = 'test/sim/worker-chaos.ts';
    const planted = await workshop.load<{ chaos: typeof chaos }>(entry, [patch]);
    for (let seed = from; seed < from + SEEDS_PER_BUG; seed++) {
      const options = { wish: mended[seed % mended.length], convergeMs: CONVERGE_MS };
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
