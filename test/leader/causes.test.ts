import test, { type ExecutionContext } from 'ava';
import { restore, snapshot } from '../../src/control/snapshot.ts';
import { supportedFeatures } from '../../src/job/index.ts';
import { awaitedTypes, hasOvertakenRequest } from '../../src/job-manager/runs/awaited-types.ts';
import { AT_SAVEPOINT, endedAtSavepoint, isPaused, wasReplaced } from '../../src/leader/index.ts';
import { Cluster } from './helpers/cluster.ts';
import { specOf } from './helpers/specs.ts';

const CURRENT = [...supportedFeatures()];
const EARLIER = CURRENT.filter((feature) => feature !== 'job-causes');

/** Starts a job, with one connected node at a:1 and a log that `voters` replicate. */
async function started(t: ExecutionContext, features: string[], voters: string[]) {
  const cluster = await Cluster.open();
  t.teardown(() => cluster.close());
  const { leader, control } = cluster;
  Object.assign(control, { members: voters.map((address) => ({ address })) });
  const version = { release: 'any', features };
  leader.nodeConnected({ node: 'a#1', address: 'a:1', cores: 1, version }, { send() {} });
  return { leader, control, job: await leader.submit({ ...specOf(1, [1]), names: 'hydfs' }) };
}

async function stopped(t: ExecutionContext, features: string[], voters: string[]) {
  const { leader, control, job } = await started(t, features, voters);
  await leader.stop(job, 'now', AT_SAVEPOINT);
  const view = await leader.whenEnded(job);
  return { view, stored: restore(snapshot(control.state)).jobs.get(job)?.cause };
}

test('an upgraded cluster stores the cause of a cancellation', async (t) => {
  const { view, stored } = await stopped(t, CURRENT, ['a:1']);
  t.deepEqual(stored, { kind: 'savepoint' });
  t.deepEqual(view.cause, { kind: 'savepoint' });
});

test('beside an older node only the reason is stored, and the view still has the cause', async (t) => {
  const { view, stored } = await stopped(t, EARLIER, ['a:1']);
  t.is(stored, null);
  t.deepEqual(view.cause, { kind: 'savepoint' });
});

test('no cause is stored while a voter of an unknown release is down', async (t) => {
  t.is((await stopped(t, CURRENT, ['a:1', 'b:1'])).stored, null);
});

test('a pause is stored as a cause only if every node knows it, and no view shows it', async (t) => {
  const withoutPauses = CURRENT.filter((feature) => feature !== 'job-pauses');
  for (const features of [CURRENT, withoutPauses]) {
    const { leader, control, job } = await started(t, features, ['a:1']);
    await leader.whileResting(job, async () => {
      const record = control.state.jobs.get(job);
      t.true(isPaused(record));
      t.deepEqual(record?.cause, features === CURRENT ? { kind: 'paused' } : null);
      t.like(leader.job(job), { reason: null, cause: undefined });
    });
    t.false(isPaused(control.state.jobs.get(job)));
  }
});

test('a stored cause counts, whatever its reason says', (t) => {
  t.true(endedAtSavepoint({ reason: 'saved', cause: { kind: 'savepoint' } }));
  t.false(wasReplaced({ reason: 'replaced by hand', cause: { kind: 'job-failed' } }));
});

test('a job awaits wider types by its cause, or by its reason if an earlier release stored it', async (t) => {
  const request = { job: 'j', table: 't', columns: [['k', 'string']], problem: 'x is no integer' };
  const files = {
    async *read() {
      yield Buffer.from(`${JSON.stringify(request)}\n`);
    },
  };
  const plan = { id: 'j', spec: { ...specOf(1, [1]), queries: [] } };
  const awaited = (reason: string, needsTypes?: boolean) => {
    const cause = needsTypes === undefined ? null : ({ kind: 'task-failed', needsTypes } as const);
    return awaitedTypes(files, plan, { reason: `q/q[0]: ${reason}`, cause });
  };
  t.deepEqual(await awaited('in other words', true), request);
  t.is(await awaited(request.problem, false), null);
  t.deepEqual(await awaited(request.problem), request);
  t.is(await awaited('the disk is full'), null);

  const updated = { id: 'j', spec: { ...plan.spec, code: { id: 'new', revision: 2 } } };
  const failure = (needsTypes: boolean) =>
    ({ reason: '', cause: { kind: 'task-failed', needsTypes } }) as const;
  t.true(await hasOvertakenRequest(files, updated, failure(true)));
  t.false(await hasOvertakenRequest(files, updated, failure(false)));
  t.false(await hasOvertakenRequest(files, plan, failure(true)));
});
