import { allAtRest, isFarFromRest, pauseTasks, recordFinished, stopAll } from '../tasks.ts';
import type { JobBehaviour } from './behaviour.ts';

/** The tasks of the old code pause as in `suspending`. The job then starts again with its new spec. */
export const updating: JobBehaviour = {
  decide(turn) {
    recordFinished(turn);
    if (!isFarFromRest(turn) && !allAtRest(turn)) return pauseTasks(turn);
    stopAll(turn);
    turn.moveTo('starting');
  },
};
