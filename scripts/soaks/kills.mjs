/** The steps of the soaks `crash` and `cluster`, which repeat system tests with more kills. */
import { tests } from './commands.mjs';

const CRASH_SIZES = {
  RAINSTORM_SOAK_LOGS: '200',
  RAINSTORM_SOAK_TABLES: '30',
  RAINSTORM_SOAK_TABLE_KILLS: '4',
  RAINSTORM_SOAK_ROUNDS: '3',
  RAINSTORM_SOAK_ROUND_KILLS: '3',
  RAINSTORM_SOAK_ROTATION_KILLS: '30',
  RAINSTORM_SOAK_KILLS: '60',
  RAINSTORM_SOAK_LINES: '1000000',
};
const FIRST_SEED_ONLY = [
  'connectors/followed-log',
  'crash/planted',
  'crash/table-kills',
  'crash/rotation',
  'crash/followed-folder',
  'crash/folder-kills',
  'crash/daily-kills',
];
const EVERY_SEED = ['crash/failpoints', 'crash/results', 'crash/random-kills'];

export function crashSteps(seeds) {
  return seeds.map((seed, index) => {
    const files = index === 0 ? [...FIRST_SEED_ONLY, ...EVERY_SEED] : EVERY_SEED;
    return tests(['--concurrency=1', ...files], { ...CRASH_SIZES, RAINSTORM_SOAK_SEED: seed });
  });
}

export function clusterStep(seed) {
  const settings = { RAINSTORM_SOAK_CUTS: '1', RAINSTORM_SOAK_FAILPOINTS: seed };
  return tests(['--serial', 'cluster/jobs-killed', 'cluster/jobs-cut'], settings);
}
