import { readdirSync, statSync } from 'node:fs';
import { join } from 'node:path';
import test from 'ava';
import { apply, StoredLog } from '../../../src/control/index.ts';
import { present } from '../../../src/core/index.ts';
import { findCopies } from '../../../src/hydfs/index.ts';
import { decodeJobSpec, planJob } from '../../../src/job/index.ts';
import { obstacleInLostLogs } from '../../../src/job-manager/decide/lost-logs.ts';
import type { JobView } from '../../../src/leader/index.ts';
import { readStoredMember } from '../../../src/node/cluster/supervisor/stored-member.ts';
import { type RecoverOptions, recover } from '../../../src/node/recovery/recover.ts';
import { type DataDir, nodeDisk } from '../../../src/storage/index.ts';
import { interceptedDisk } from '../../../src/storage/intercepted-disk.ts';
import { CLUSTER, HOST, survivor } from './survivors.ts';

const PARTIAL = {
  files: {
    begun: { isReplica: false, text: '' },
    deleted: { isReplica: true, retired: 'old' },
    elsewhere: { isReplica: false },
    kept: { isReplica: true, text: 'kept' },
    refilling: { isReplica: false, text: '', retired: 'old' },
  },
};

function run(dir: DataDir, options: Partial<RecoverOptions> = {}) {
  return recover({ ...HOST, data: dir.root, isConfirmed: true, stoppedLast: false, ...options });
}

async function stateOf(dir: DataDir) {
  return present(await StoredLog.read(nodeDisk, dir.control), 'it has a log').replay().state;
}

function pathsIn({ root }: DataDir): string[] {
  return readdirSync(root, { recursive: true, encoding: 'utf8' }).map((path) => join(root, path));
}

test('a report judges every copy and changes nothing', async (t) => {
  const dir = await survivor(t, PARTIAL);
  const listing = () => pathsIn(dir).map((path) => [path, statSync(path).mtimeMs]);
  const before = listing();
  const { files, points } = await run(dir, { isConfirmed: false });
  t.deepEqual(files, [
    { name: 'begun', bytes: 0, status: 'lost' },
    { name: 'kept', bytes: 4, status: 'held' },
    { name: 'refilling', bytes: 3, status: 'outdated' },
  ]);
  t.like(points, { held: 2, missing: 3 });
  t.deepEqual(listing(), before);
});

const jobCases = [
  ['a voter keeps only the jobs within HyDFS', {}, false, [null, 'maybe-stale']],
  ['a learner that stopped last keeps all jobs', { votes: false }, true, [null, null]],
  ['a node with some points keeps no job', PARTIAL, true, ['incomplete', 'incomplete']],
  ['a node that has left keeps no job', { hasLeft: true }, true, ['incomplete', 'incomplete']],
] as const;

for (const [title, scenario, stoppedLast, losses] of jobCases) {
  test(title, async (t) => {
    const dir = await survivor(t, scenario);
    const report = await run(dir, { stoppedLast });
    const { jobs } = await stateOf(dir);
    for (const [index, { state, tasks }] of [...jobs.values()].entries()) {
      t.is(report.jobs[index].loss, losses[index]);
      t.is(state, losses[index] === null ? 'submitted' : 'failed');
      t.is(tasks.get('0/0')?.epoch, 100_001);
    }
    t.like(await run(dir), { outcome: 'not-needed' });
  });
}

test('a job with lost logs can only be started over', async (t) => {
  const dir = await survivor(t);
  await run(dir);
  const state = await stateOf(dir);
  const stamp = { job: 'outside', term: state.term, at: 0 };
  t.false(apply(state, { ...stamp, kind: 'job-state', to: 'starting' }).outcome.ok);
  const retry = { retry: 1, letters: 1, stages: [1] };
  t.false(apply(state, { ...stamp, ...retry, kind: 'job-reopen' }).outcome.ok);

  const { name, cause, spec } = present(state.jobs.get('outside'), 'the job is kept');
  const earlier = { view: { name, cause } as JobView, plan: planJob(name, decodeJobSpec(spec)) };
  for (const flags of [{}, { overwrite: true }, { restart: true }]) {
    t.is(obstacleInLostLogs(earlier, { verb: 'run', ...flags })?.code, 'JOB_LOGS_LOST');
  }
  t.is(obstacleInLostLogs(earlier, { verb: 'run', restart: true, overwrite: true }), null);
});

test('a recovery that stops at any write is completed by the same command', async (t) => {
  t.timeout(300_000);
  for (let allowed = 0, hasCrashed = true; hasCrashed; allowed++) {
    const dir = await survivor(t, PARTIAL);
    const segments = () => pathsIn(dir).filter((path) => path.endsWith('.seg')).length;
    const before = segments();
    let changes = 0;
    const disk = interceptedDisk(nodeDisk, (kind, operation) => {
      if (kind === 'change') changes += 1;
      return changes > allowed ? Promise.reject(new Error('crashed')) : operation();
    });
    const [first] = await Promise.allSettled([run(dir, { disk })]);
    hasCrashed = changes > allowed;
    t.is(first.status, hasCrashed ? 'rejected' : 'fulfilled');

    await run(dir);
    const copies = await findCopies(nodeDisk, dir.hydfs);
    const served = copies.map(({ folder, file }) => `${folder} ${file?.name} ${file?.length}`);
    t.deepEqual(served.sort(), ['files kept 4', 'files refilling 3']);
    t.is(segments(), before, 'no copy is deleted');
    const { cluster, jobs } = await stateOf(dir);
    t.regex(cluster ?? '', new RegExp(`^${CLUSTER}\\+\\w+$`));
    t.is(jobs.get('inside')?.state, 'failed');
  }
});

test('a file in place of the data directory is refused by name', async (t) => {
  const options = { ...HOST, data: import.meta.filename, isConfirmed: false, stoppedLast: false };
  await t.throwsAsync(recover(options), { code: 'NOTHING_TO_RECOVER' });
});

test('a node that cannot open finds its cluster and peers in its data directory', async (t) => {
  const member = await readStoredMember(nodeDisk, await survivor(t));
  t.like(member, { state: { cluster: CLUSTER }, peers: ['b:1'] });
});
