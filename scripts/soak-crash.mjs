/**
 * `npm run soak:crash [-- SEEDS [FIRST_SEED]]`: the crash tests with more of everything, until one fails.
 * First a reader of a rotated log lives through 200 seeds, each guard is taken out of the program once, and
 * 30 jobs with totals at the end of a table are killed up to 5 times a run, each with a seed of its own; then
 * one job 30 times while its followed log is rotated, another one while the logs of its folder are, and jobs over
 * the files of a folder. Then, over and over with other seeds: kills at every failpoint, results of several runs,
 * and 60 kills over a million lines.
 *
 * RAINSTORM_SOAK_LOGS, RAINSTORM_SOAK_TABLES, RAINSTORM_SOAK_TABLE_KILLS, RAINSTORM_SOAK_ROUNDS,
 * RAINSTORM_SOAK_ROUND_KILLS, RAINSTORM_SOAK_KILLS and RAINSTORM_SOAK_LINES change that; a seed that failed is
 * run again with `npm run soak:crash -- 1 SEED`, a table with RAINSTORM_SOAK_TABLES=1 as well.
 */
import { join } from 'node:path';
import { run } from './lib/children.mjs';
import { environment, root, setUp, withComplaints } from './lib/setup.mjs';

const DEFAULTS = {
  RAINSTORM_SOAK_LOGS: '200',
  RAINSTORM_SOAK_PLANTS: '1',
  RAINSTORM_SOAK_TABLES: '30',
  RAINSTORM_SOAK_TABLE_KILLS: '4',
  RAINSTORM_SOAK_ROUNDS: '3',
  RAINSTORM_SOAK_ROUND_KILLS: '3',
  RAINSTORM_SOAK_ROTATION_KILLS: '30',
  RAINSTORM_SOAK_KILLS: '60',
  RAINSTORM_SOAK_LINES: '1000000',
};
const ONCE = [
  '../connectors/followed-log.job.ts',
  'planted.system.ts',
  'table-kills.system.ts',
  'rotation.system.ts',
  'followed-folder.system.ts',
  'folder-kills.system.ts',
  'daily-kills.system.ts',
];
const EACH_SEED = ['failpoints.system.ts', 'results.system.ts', 'random-kills.system.ts'];

await withComplaints(async () => {
  await setUp();
  const [seeds = 5, first = 1] = process.argv.slice(2).map(Number);
  for (let seed = first; seed < first + seeds; seed++) {
    for (const file of seed === first ? [...ONCE, ...EACH_SEED] : EACH_SEED) {
      if (await passes(file, seed)) continue;
      console.log(`failed: ${file}, seed ${seed}; to reproduce: npm run soak:crash -- 1 ${seed}`);
      return 1;
    }
  }
  console.log(`${seeds} seeds passed`);
  return 0;
});

async function passes(file, seed) {
  const ended = await run('ava', ['--timeout=600s', join('test', 'crash', file)], {
    cwd: root,
    env: environment({ ...DEFAULTS, ...soakSettings(), RAINSTORM_SOAK_SEED: String(seed) }),
    onText: (text) => process.stdout.write(text),
  });
  return ended.code === 0;
}

function soakSettings() {
  return Object.fromEntries(
    Object.entries(process.env).filter(([name]) => name.startsWith('RAINSTORM_SOAK_')),
  );
}
