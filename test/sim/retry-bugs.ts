/** Guards of dead letters that are taken in again, each taken out once. */
import { TaskRetries } from '../../src/job/index.ts';
import { patched } from './patched.ts';
import type { Bug } from './worker-bugs.ts';
import { withRetries } from './worker-jobs.ts';

export const retryBugs = {
  'a task that takes letters in counts as ended': {
    from: 2,
    patch: () => patched(TaskRetries, 'reopens', () => () => false),
    wish: withRetries[1],
  },
} as const satisfies Record<string, Bug>;
