/** The order in which test files start. It affects only how long a run takes. */
import { TIERS, tierOf } from './test-tiers.mjs';

/** Each of these takes minutes, and would otherwise run alone at the end. */
const FIRST = [
  'test/sdk/python.test.ts',
  'test/connectors/kafka/kafka.service.ts',
  'test/manual/examples.job.ts',
  'test/connectors/postgres/views/signatures.service.ts',
];

/** How far into the run the last file of a tier starts. Short files fill the end. */
const LAST_START = { unit: 1, smoke: 0.7, jobs: 0.95, services: 0.85, system: 0.85, release: 0.7 };

/** Spreads each tier evenly over the run, so that files that wait run beside files that compute. */
export function inStartOrder(files) {
  const positions = new Map();
  for (const tier of Object.keys(TIERS)) {
    const ofTier = files.filter((file) => tierOf(file) === tier);
    const step = LAST_START[tier] / ofTier.length;
    for (const [index, file] of ofTier.entries()) {
      positions.set(file, FIRST.includes(file) ? 0 : (index + 0.5) * step);
    }
  }
  return files.toSorted((a, b) => positions.get(a) - positions.get(b));
}
