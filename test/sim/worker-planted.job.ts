/** The simulator of jobs detects each planted bug. The search starts at `from`, a seed that has exposed the bug. */
import test from 'ava';
import { deliveryBugs } from './delivery-bugs.ts';
import { graphBugs } from './graph-bugs.ts';
import { moveBugs } from './move-bugs.ts';
import { rangeBugs } from './range-bugs.ts';
import { readerBugs } from './reader-bugs.ts';
import { retryBugs } from './retry-bugs.ts';
import { slotBugs } from './slot-bugs.ts';
import { standbyBugs } from './standby-bugs.ts';
import { stateBugs } from './state-bugs.ts';
import { type Bug, bugs } from './worker-bugs.ts';
import { type ChaosOptions, chaos } from './worker-chaos.ts';

const SEEDS_PER_BUG = 400;
const TEST_MS = 600_000;

/** What is wrong with `seed`, in words. */
async function problemOf(seed: number, options: ChaosOptions): Promise<string | null> {
  return chaos(seed, options).then(
    () => null,
    (error: unknown) => String(error).split('\n')[0],
  );
}

const planted = {
  ...bugs,
  ...slotBugs,
  ...stateBugs,
  ...moveBugs,
  ...standbyBugs,
  ...retryBugs,
  ...graphBugs,
  ...readerBugs,
  ...rangeBugs,
  ...deliveryBugs,
};
for (const [name, bug] of Object.entries<Bug>(planted)) {
  test.serial(`the simulator of jobs notices when ${name}`, async (t) => {
    t.timeout(TEST_MS);
    const { patch, from = 1, ...options } = bug;
    const removeBug = patch?.();
    t.teardown(() => removeBug?.());
    for (let seed = from; seed < from + SEEDS_PER_BUG; seed++) {
      const problem = await problemOf(seed, options);
      if (problem === null) continue;
      removeBug?.();
      t.is(await problemOf(seed, { wish: options.wish }), null, 'passes without the bug');
      t.log(`seed ${seed}: ${problem}`);
      return t.pass();
    }
    return t.fail(`nothing found in ${SEEDS_PER_BUG} seeds`);
  });
}
