/**
 * Random Python graphs give the results of the naive model in test/sdk/graph_model.py. Far more seeds
 * run through a fake engine, in test/sdk/test_graph_property.py. `npm run soak:graph` runs more of both.
 */
import { execFile } from 'node:child_process';
import { join } from 'node:path';
import { promisify } from 'node:util';
import test from 'ava';
import { projectRoot } from '../helpers/processes.ts';
import { Place, range } from './helpers/place.ts';

const { RAINSTORM_SOAK_RUNS: runs = 1, RAINSTORM_SOAK_SEED: first = 1 } = process.env;
const generator = join(projectRoot, 'test', 'sdk', 'random_graphs.py');
const python = (...args: string[]) => promisify(execFile)('python3', ['-B', generator, ...args]);

for (const seed of range(Number(first), Number(first) + Number(runs))) {
  for (const tasks of [1, 2 + (seed % 2)]) {
    test.serial(`random graph ${seed} equals the model with --tasks ${tasks}`, async (t) => {
      const place = new Place(t);
      await python(`${seed}`, place.dir);
      await place.done(t, ['run', 'job.py', '--tasks', `${tasks}`]);
      await t.notThrowsAsync(python(`${seed}`, place.dir, tasks > 1 ? 'parallel' : 'serial'));
      t.regex((await place.run(['verify', 'job'])).stdout, /PROVED/);
    });
  }
}
