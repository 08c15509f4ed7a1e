/** Guards of states that the engine keeps, one of them missing each; `worker-bugs.ts` has the others. */
import { LogCommit } from '../../src/worker/commits/log-commit.ts';
import { StateSnapshots } from '../../src/worker/state/state-snapshots.ts';
import { patched } from './patched.ts';
import type { Bug } from './worker-bugs.ts';
import { withChangelog } from './worker-jobs.ts';

const [drawn] = withChangelog;

export const stateBugs = {
  'a snapshot counts although its process has died': {
    from: 88,
    patch: () =>
      patched(
        StateSnapshots,
        'progressed',
        (progressed) =>
          function (this: StateSnapshots, { operator, between }) {
            const states = () => operator.states?.() ?? Promise.resolve(null);
            progressed.call(this, { operator: { ...operator, states, restarts: 0 }, between });
          },
      ),
    wish: drawn,
  },
  'what changes while a snapshot is made is left out': {
    from: 4,
    patch: () =>
      patched(
        LogCommit,
        'snapshotMade',
        (made) =>
          function (this: LogCommit, snapshot) {
            return made.call(this, { ...snapshot, ...this.end });
          },
      ),
    wish: drawn,
  },
} as const satisfies Record<string, Bug>;
