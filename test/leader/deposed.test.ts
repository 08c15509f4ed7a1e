/** A request may still be at work on a leader after another has been elected, as the check of an update is. */
import test, { type ExecutionContext } from 'ava';
import { inPresentTerm } from '../../src/control/index.ts';
import { Cluster } from './helpers/cluster.ts';
import { specOf } from './helpers/specs.ts';

/** `depose` makes the log behave as on a follower, which learns the new term and forwards proposals. */
async function withJob(t: ExecutionContext) {
  const cluster = await Cluster.open();
  t.teardown(() => cluster.close());
  const { leader, control } = cluster;
  const job = await leader.submit(specOf(1, [1]));
  const depose = async (): Promise<void> => {
    const term = control.term + 1;
    await control.propose({ kind: 'term-begin', term, at: 0 });
    Object.defineProperty(control, 'term', { value: term });
  };
  return { leader, control, job, depose };
}

test('a deposed leader cannot pause a job, which no leader would resume', async (t) => {
  const { leader, control, job, depose } = await withJob(t);
  await depose();
  const before = control.state.jobs.get(job)?.state;
  const pause = leader.whileResting(job, async () => undefined);
  await t.throwsAsync(pause, { code: 'CONTROL_UNAVAILABLE' });
  t.is(control.state.jobs.get(job)?.state, before);
});

test("a deposed leader's other work proposes in its own term, and is refused", async (t) => {
  const { control, job, depose } = await withJob(t);
  const own = inPresentTerm(control);
  await depose();
  const outcome = await own.propose({ kind: 'job-forget', term: own.term, job, at: 0 });
  t.like(outcome, { ok: false, why: 'stale-term' });
  t.is(own.state, control.state);
});
