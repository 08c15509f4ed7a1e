/** What ended jobs give back, and that no other job loses anything. */
import test, { type ExecutionContext } from 'ava';
import { tableOf } from '../../../src/connectors/index.ts';
import { type JobState, SingleVoterLog } from '../../../src/control/index.ts';
import { isFault, seededRandom, silentLog } from '../../../src/core/index.ts';
import type { LocalFileSystem } from '../../../src/hydfs/index.ts';
import { type JobSpec, planJob, storeDismissed, storedSpec } from '../../../src/job/index.ts';
import { JobDisk } from '../../../src/job-manager/stored/job-disk.ts';
import { sinkOf } from '../../helpers/only-sink.ts';
import { openFiles, simDisk } from '../../hydfs/helpers.ts';
import { ManualClock } from '../../leader/helpers/manual-clock.ts';
import { specOf } from '../../leader/helpers/specs.ts';

const JOB = 'a'.repeat(32);
const DAY_MS = 86_400_000;
const LOGS = ['wal/0-0', 'wal/1-0', 'kept/1-0', 'output', 'input-0'];
const KEPT = ['dead-letters', 'log'];

interface World {
  readonly fs: LocalFileSystem;
  readonly control: SingleVoterLog;
  readonly clock: ManualClock;
  readonly disk: JobDisk;
}

async function open(t: ExecutionContext): Promise<World> {
  const machine = simDisk().mount();
  const clock = new ManualClock();
  const fs = await openFiles(machine, { clock });
  const options = { sync: 'group', log: silentLog, clock, random: seededRandom(2) } as const;
  const control = await SingleVoterLog.open({ disk: machine, dir: '/data/control', ...options });
  t.teardown(async () => {
    await control.close();
    await fs.close();
  });
  return { fs, control, clock, disk: new JobDisk({ control, fs, clock }) };
}

const ways: Partial<Record<JobState, readonly JobState[]>> = {
  submitted: [],
  running: ['starting', 'running'],
  finishing: ['starting', 'running', 'finishing'],
  suspended: ['suspending', 'suspended'],
  stopping: ['stopping'],
  cancelling: ['cancelling'],
  failed: ['failed'],
  cancelled: ['cancelling', 'cancelled'],
  finished: ['starting', 'running', 'finishing', 'finished'],
};

/** A job that has come to `state`, with all of its files. */
async function job(
  { control, fs, clock }: World,
  state: JobState,
  spec: JobSpec = specOf(1, [1]),
): Promise<void> {
  const { term } = control;
  const made = { kind: 'job-submit', spec: storedSpec(spec), fingerprint: 'f' } as const;
  await control.propose({ ...made, term, job: JOB, name: spec.name, at: clock.wall() });
  for (const to of ways[state] ?? []) {
    await control.propose({ kind: 'job-state', term, job: JOB, to, at: clock.wall() });
  }
  for (const name of [...LOGS, ...KEPT]) {
    await fs.create(`jobs/${JOB}/${name}`);
    await fs.append(`jobs/${JOB}/${name}`, Buffer.from('k\tk: 1\n'));
  }
}

async function filesOf({ fs }: World): Promise<string[]> {
  return (await fs.list(`jobs/${JOB}/`)).map((name) => name.slice(`jobs/${JOB}/`.length));
}

/** The states in which a job that may continue has lost files to `clean`. */
async function robbed(
  t: ExecutionContext,
  clean: (world: World) => Promise<unknown>,
): Promise<JobState[]> {
  const states: JobState[] = [];
  for (const state of Object.keys(ways) as JobState[]) {
    if (state === 'cancelled' || state === 'finished') continue;
    const world = await open(t);
    await job(world, state);
    await clean(world).catch((error: unknown) => {
      if (!isFault(error, 'JOB_NOT_ENDED')) throw error;
    });
    if ((await filesOf(world)).length < LOGS.length + KEPT.length) states.push(state);
  }
  return states;
}

test('a job that can continue loses nothing, and a clean that took its files would be noticed', async (t) => {
  t.deepEqual(
    await robbed(t, async ({ disk, clock }) => {
      t.is((await disk.sizes()).at(0)?.spare, 0);
      clock.advance(365 * DAY_MS);
      await disk.release(JOB);
      await disk.expire(0);
      await disk.clean(JOB);
    }),
    [],
  );
  const planted = async ({ fs }: World): Promise<void> => fs.remove(`jobs/${JOB}/wal/1-0`);
  t.is((await robbed(t, planted)).length, Object.keys(ways).length - 2);
});

test('an ended job keeps its files until its results are in place, then what another run needs', async (t) => {
  const world = await open(t);
  const { disk, fs } = world;
  await job(world, 'finished');
  await t.throwsAsync(disk.clean(JOB), { code: 'JOB_NOT_EXPORTED' });
  t.is((await disk.sizes()).at(0)?.spare, 0);
  await fs.create(`jobs/${JOB}/exported`);
  const [{ bytes, spare }] = await disk.sizes();
  t.deepEqual([bytes, spare], [7 * 7, 5 * 7]);
  t.is(await disk.clean(JOB), spare);
  t.deepEqual(await filesOf(world), ['cleaned', ...KEPT, 'exported'].sort());
  t.true(await disk.isCleaned(JOB));
});

test('the scripts of an ended job stay only if they have code after run()', async (t) => {
  for (const afterRun of [0, 1]) {
    const world = await open(t);
    const { control, clock, disk, fs } = world;
    await job(world, 'finishing', { ...specOf(1, [1]), names: 'hydfs' });
    await fs.create(`jobs/${JOB}/package`);
    const common = { term: control.term, job: JOB, at: clock.wall() };
    const node = { node: 'vm1', address: 'vm1:7070', cores: 1 };
    await control.propose({ kind: 'node-admit', term: control.term, at: clock.wall(), ...node });
    for (const stage of [0, 1]) {
      const task = { ...common, stage, index: 0 };
      await control.propose({ kind: 'assign', ...task, node: 'vm1' });
      const counts = { afterRun: stage * afterRun };
      await control.propose({ kind: 'task-done', ...task, epoch: 1, counts });
    }
    await control.propose({ kind: 'job-state', ...common, to: 'finished' });
    await disk.release(JOB);
    t.is((await filesOf(world)).includes('package'), afterRun > 0);
  }
});

test('logs are removed when their retention expires, and not before', async (t) => {
  const world = await open(t);
  const { disk, clock } = world;
  await job(world, 'cancelled', { ...specOf(1, [1]), retentionMs: 2 * DAY_MS });
  clock.advance(2 * DAY_MS - 1);
  await disk.expire(0);
  t.false(await disk.isCleaned(JOB));
  clock.advance(1);
  await disk.expire(3 * DAY_MS);
  t.false(await disk.isCleaned(JOB), 'who follows the job may still read');
  await disk.expire(0);
  t.deepEqual(await filesOf(world), ['cleaned', ...KEPT]);
});

test('the table of a job with `keep: last` outlives its changes, also when cleaning is interrupted', async (t) => {
  const world = await open(t);
  const { disk, fs } = world;
  const spec = specOf(1, [1]);
  const last: JobSpec = { ...spec, sink: { ...spec.sink, keep: 'last' } };
  await job(world, 'finished', last);
  await fs.create(`jobs/${JOB}/exported`);
  await fs.append(`jobs/${JOB}/output`, Buffer.from('b\tb: 1\nk\tk: 2\nb\tb: 3\n'));
  const table = async (): Promise<string> =>
    Buffer.concat([...(await tableOf(fs, sinkOf(planJob(JOB, last)))).pieces()]).toString();
  t.is(await table(), 'b: 3\nk: 2\n');
  const remove = fs.remove.bind(fs);
  fs.remove = () => Promise.reject(new Error('the power is cut'));
  await t.throwsAsync(disk.clean(JOB), { message: 'the power is cut' });
  t.is(await table(), 'b: 3\nk: 2\n');
  fs.remove = remove;
  await disk.clean(JOB);
  t.false((await filesOf(world)).includes('output'));
  t.is(await table(), 'b: 3\nk: 2\n');
});

test('a job that ended before expiry first ran keeps its logs', async (t) => {
  const world = await open(t);
  await job(world, 'cancelled');
  await storeDismissed(world.fs, JOB, 1);
  const before = await filesOf(world);
  world.clock.advance(30 * DAY_MS);
  await world.disk.expire(0);
  world.clock.advance(30 * DAY_MS);
  await world.disk.expire(0);
  t.deepEqual(await filesOf(world), before);
});

test('the logs of the first job expire like any others', async (t) => {
  const world = await open(t);
  await job(world, 'cancelled');
  await storeDismissed(world.fs, JOB, 1);
  await world.disk.expire(0);
  world.clock.advance(30 * DAY_MS);
  await world.disk.expire(0);
  t.false((await filesOf(world)).includes('wal/0-0'));
});

test('the logs outlive the default retention until the dead letters are dismissed', async (t) => {
  const world = await open(t);
  await job(world, 'cancelled');
  await world.disk.expire(0);
  world.clock.advance(30 * DAY_MS);
  await world.disk.expire(0);
  t.true((await filesOf(world)).includes('wal/0-0'));
  await storeDismissed(world.fs, JOB, 1);
  await world.disk.expire(0);
  t.false((await filesOf(world)).includes('wal/0-0'));
});
