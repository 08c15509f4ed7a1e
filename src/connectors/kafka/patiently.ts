import { sleep } from '../../core/index.ts';
import type { Cluster } from './cluster.ts';
import { hasCode } from './failures.ts';

/** Answers of a healthy cluster that mean "nothing was done; ask again in a moment". */
const NOT_YET = [
  'CONCURRENT_TRANSACTIONS',
  'COORDINATOR_LOAD_IN_PROGRESS',
  'COORDINATOR_NOT_AVAILABLE',
  'NOT_COORDINATOR',
];
/** Submission waits eight seconds, and should still name the cause. */
const PATIENCE_MS = 6500;
const DELAY_MS_MAX = 200;

/** Repeats a request to a coordinator while that is starting or is finishing the previous transaction. */
export async function patiently<T>(cluster: Cluster, request: () => Promise<T>): Promise<T> {
  const { clock, signal } = cluster.context;
  const deadline = clock.now() + PATIENCE_MS;
  for (let delayMs = 1; ; delayMs = Math.min(2 * delayMs, DELAY_MS_MAX)) {
    try {
      return await request();
    } catch (error) {
      if (!NOT_YET.some((code) => hasCode(error, code)) || clock.now() > deadline) throw error;
      if (hasCode(error, 'NOT_COORDINATOR')) cluster.forgetCoordinators();
    }
    await sleep(clock, delayMs, signal);
  }
}
