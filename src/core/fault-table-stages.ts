/** Rows of the table of faults that are about the tasks of a stage; see `fault-table.ts`. */
import type { FaultRow } from './fault-row.ts';

export const stageFaults = {
  STAGE_UNKNOWN: {
    domain: 'user',
    exit: 2,
    says: 'job {job} has no stage {stage}; name one of {stages}',
  },
  STAGE_KEEPS_STATE: {
    domain: 'user',
    exit: 2,
    says: '{stage} is an aggregate, whose state stays with its tasks; give it more `tasks:` in the job file and run the job anew',
  },
  STAGE_HAS_TIMES: {
    domain: 'user',
    exit: 2,
    says: '{stage} stays one task, since windows need the times of all records in one order; name {behind}, which has the windows',
  },
  STAGE_FULL: {
    domain: 'user',
    exit: 2,
    says: '{stage} cannot change to {tasks} tasks while job {job} runs; say `tasksMax: {most}` for it in the job file and run the job anew',
  },
} as const satisfies Record<string, FaultRow>;
