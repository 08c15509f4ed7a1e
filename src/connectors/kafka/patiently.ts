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
  const start = clock.now();
  for (;;) {
    try {
      return await request();
    } catch (error) {
      if (!NOT_YET.some((code) => hasCode(error, code)) || clock.now() - start > PATIENCE_MS)
        throw error;
      if (hasCode(error, 'NOT_COORDINATOR')) cluster.forgetCoordinators();
    }
    // Back-to-back transactions usually wait here, so the delay is a small part of the wait so far.
    await sleep(clock, Math.min(DELAY_MS_MAX, Math.ceil((clock.now() - start) / 4) || 1), signal);
  }
}
