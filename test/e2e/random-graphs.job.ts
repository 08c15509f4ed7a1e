/**
 * Random Python graphs give the results of a naive model on the real engine, also through kills,
 * updates, savepoints, rescaling and retries. See test/sdk/random_graphs/README.md.
 */
import test from 'ava';
import { range } from './helpers/place.ts';
import { checkRandomJob, MODES } from './helpers/random-job.ts';

const { RAINSTORM_SOAK_RUNS: runs = 1, RAINSTORM_SOAK_SEED: first = 1 } = process.env;

for (const seed of range(Number(first), Number(first) + Number(runs))) {
  for (const mode of MODES) {
    test.serial(`random job ${seed} equals the model: ${mode}`, (t) =>
      checkRandomJob(t, mode, seed),
    );
  }
}
