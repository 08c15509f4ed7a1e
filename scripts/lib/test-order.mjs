/** The order in which test files start. It affects only how long a run takes. */
import { TIERS, tierOf } from './test-tiers.mjs';

/** Each of these takes minutes, and must not run alone at the end. They start during the first half of the run. */
const EARLY = [
  'kafka/kafka.',
  'views/signatures-',
  'manual/examples.',
  'outcomes/outcomes.job',
  'sdk/python',
  'sim/worker-planted.',
];

/** How far into the run the last file of a tier starts. Short files fill the end. */
const LAST_START = { unit: 1, smoke: 0.7, jobs: 1, services: 0.9, system: 0.9, release: 0.7 };

/** Spreads each tier evenly over the run, so that files that wait run beside files that compute. */
export function inStartOrder(files) {
  const positions = new Map();
  for (const tier of Object.keys(TIERS)) {
    const ofTier = files.filter((file) => tierOf(file) === tier);
    const step = LAST_START[tier] / ofTier.length;
    for (const [index, file] of ofTier.entries()) {
      positions.set(file, (index + 0.5) * step);
    }
  }
  const early = files.filter((file) => EARLY.some((part) => file.includes(part)));
  for (const [index, file] of early.entries()) {
    positions.set(file, tierOf(file) === 'unit' ? 0 : index / early.length / 2);
  }
  return files.toSorted((a, b) => positions.get(a) - positions.get(b));
}
