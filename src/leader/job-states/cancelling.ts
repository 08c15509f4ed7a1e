import { jobCause } from '../causes.ts';
import { stopAll } from '../tasks.ts';
import type { JobBehaviour } from './behaviour.ts';

/** Everything stops as it is. */
export const cancelling: JobBehaviour = {
  decide(turn) {
    stopAll(turn);
    const { reason } = turn.record;
    const cause = jobCause(turn.record);
    turn.moveTo('cancelled', reason === null || cause === null ? undefined : { reason, cause });
  },
};
