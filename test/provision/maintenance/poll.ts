/** Waits for the cluster. Each look costs the nodes a connection, so looks are rarer than in a test. */
import { sleep, systemClock } from '../../../src/core/index.ts';
import { until } from '../../helpers/poll.ts';
import { LONG_MS } from '../helpers/provisioned.ts';

const PAUSE_MS = 350;

/** Resolves with the first value of `look` that is not false. */
export function poll<T>(what: string, look: () => Promise<T | false>) {
  const lookAndPause = async () => {
    const seen = await look();
    if (seen === false) await sleep(systemClock, PAUSE_MS);
    return seen;
  };
  return until(lookAndPause, { what, deadlineMs: LONG_MS });
}
