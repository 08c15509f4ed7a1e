/**
 * `npm run soak -- worker [seconds] [first seed]`: one job after the other under faults of all kinds, until
 * the time is over. Ends with 1 and the seed when something is lost, doubled or invented, or a job does
 * not end.
 *
 * `npm run soak -- worker --seed N` runs one of them and tells its history. With `--parts`, all jobs are graphs
 * with watermarks, a join and timers.
 */
import { chaos } from '../../test/sim/worker-chaos.ts';
import { History } from '../../test/sim/worker-history.ts';
import { parts, wishOf } from '../../test/sim/worker-jobs.ts';

const args = process.argv.slice(2).filter((arg) => arg !== '--parts');
const flag = process.argv.includes('--parts') ? '--parts ' : '';
const kindOf = flag === '' ? wishOf : (seed) => parts[(seed >> 2) % parts.length];
const hasSlowKernels = (seed) => seed % 5 < 2;
if (args[0] === '--seed') await replay(Number(args[1]));
else await soak(Number(args[0] ?? 60), Number(args[1] ?? 1));

async function soak(seconds, first) {
  const loaded = process.cpuUsage();
  const end = process.hrtime.bigint() + BigInt(Math.round(seconds * 1e9));
  const sums = {};
  let seed = first;
  let failed = 0;
  for (; process.hrtime.bigint() < end && failed < 10; seed++) {
    try {
      const { counted } = await chaos(seed, {
        wish: kindOf(seed),
        hasSlowKernels: hasSlowKernels(seed),
      });
      for (const [name, n] of Object.entries(counted)) sums[name] = (sums[name] ?? 0) + n;
    } catch (error) {
      failed += 1;
      console.error(`seed ${seed}: ${error}\n  npm run soak -- worker ${flag}--seed ${seed}`);
      process.exitCode = 1;
    }
  }
  const cpu = process.cpuUsage(loaded);
  const rate = ((seed - first) * 1e6) / (cpu.user + cpu.system);
  console.log(
    `seeds ${first} to ${seed - 1}, ${rate.toFixed(0)} per CPU second: ${JSON.stringify(sums)}`,
  );
}

async function replay(seed) {
  const history = new History();
  const outcome = await chaos(seed, {
    wish: kindOf(seed),
    hasSlowKernels: hasSlowKernels(seed),
    log: history.logOf,
  }).catch((error) => {
    process.exitCode = 1;
    return error;
  });
  for (const line of history.lines) console.log(line);
  console.log(outcome);
}
