/** Guards of a standby, one of them missing each; `worker-bugs.ts` has the others. */
import { Standby } from '../../src/worker/state/standby.ts';
import { StateFollower } from '../../src/worker/state/state-follower.ts';
import { patched } from './patched.ts';
import type { Bug } from './worker-bugs.ts';
import { drained } from './worker-jobs.ts';

const [drawn, counted] = drained;

async function* nothing() {}

export const standbyBugs = {
  'a standby omits what was logged just before the fence': {
    patch: () => patched(Standby, 'lastChanges', () => nothing),
    wish: counted,
  },
  'a process that starts after a takeover does not wait for its last answers to commit': {
    from: 5,
    patch: () => patched(Standby, 'restore', () => Standby.prototype.follow),
    wish: drawn,
  },
  'a standby is taken over although a trim has cut its reading short': {
    from: 7,
    patch: () =>
      patched(
        StateFollower,
        'changes',
        (changes) =>
          async function* (this: StateFollower) {
            try {
              yield* changes.call(this);
            } catch {
              // the planted bug
            }
          },
      ),
    wish: counted,
  },
  'a standby reads the changes without their snapshot': {
    patch: () =>
      patched(
        StateFollower,
        'snapshot',
        (snapshot) =>
          async function* (this: StateFollower) {
            await Array.fromAsync(snapshot.call(this));
            yield* [];
          },
      ),
    wish: counted,
  },
} as const satisfies Record<string, Bug>;
