/**
 * `npm run soak -- steps [--seeds N] [--engine-seeds N] [--first SEED]`: random Python jobs against
 * the model in test/sdk/graph_model. Each seed runs in five ways in one process, and each engine seed
 * in four ways on the real engine. Every failure is printed with the command that reproduces it.
 */
import { execFileSync } from 'node:child_process';
import { delimiter, join } from 'node:path';
import { parseArgs } from 'node:util';
import { run } from '../lib/children.mjs';
import { Complaint, environment, root, setUp, withComplaints } from '../lib/setup.mjs';

const OPTIONS = {
  seeds: { type: 'string', default: '2000' },
  'engine-seeds': { type: 'string', default: '50' },
  first: { type: 'string', default: '1' },
};

/** An interpreter with pandas, Polars and PyArrow. */
function pythonWithFrames() {
  const tools = join(root, 'test', 'servers', 'lake-tools.sh');
  execFileSync(tools, ['install'], { stdio: 'inherit' });
  const args = ['run', '-c', 'import sys; print(sys.executable)'];
  return execFileSync(tools, args, { encoding: 'utf8' }).trim();
}

await withComplaints(async () => {
  await setUp();
  const { seeds, first, 'engine-seeds': engineSeeds } = parseArgs({ options: OPTIONS }).values;
  if (![seeds, first, engineSeeds].every((value) => /^\d+$/.test(value)))
    throw new Complaint('--seeds, --engine-seeds and --first take whole numbers');
  if (Number(seeds) + Number(engineSeeds) === 0)
    throw new Complaint('--seeds and --engine-seeds are both 0, so nothing would run');
  const PYTHON = pythonWithFrames();
  const env = environment({
    PYTHON,
    PYTHONPATH: [join(root, 'operators'), join(root, 'test', 'sdk')].join(delimiter),
    RAINSTORM_SOAK_RUNS: engineSeeds,
    RAINSTORM_SOAK_SEED: first,
  });
  const passes = async (count, command, args) => {
    if (Number(count) === 0) return true;
    const onText = (text) => process.stdout.write(text);
    return (await run(command, args, { cwd: root, env, onText })).code === 0;
  };
  const inProcess = await passes(seeds, PYTHON, ['-m', 'random_graphs', 'soak', seeds, first]);
  const file = join('test', 'e2e', 'random-graphs.job.ts');
  const onEngine = await passes(engineSeeds, 'ava', ['--timeout=900s', file]);
  if (!onEngine)
    console.log('to repeat a seed: npm run soak -- steps --seeds 0 --engine-seeds 1 --first SEED');
  if (!inProcess || !onEngine) return 1;
  console.log(`${seeds} seeds passed in one process, and ${engineSeeds} on the engine`);
  return 0;
});
