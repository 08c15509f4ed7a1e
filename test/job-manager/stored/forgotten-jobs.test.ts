/** The HyDFS files of a job are removed when it leaves the control log, for any reason. */
import test, { type ExecutionContext } from 'ava';
import { JOBS_ENDED_MAX, SingleVoterLog } from '../../../src/control/index.ts';
import {
  type Clock,
  fault,
  type Logger,
  seededRandom,
  silentLog,
} from '../../../src/core/index.ts';
import type { LocalFileSystem } from '../../../src/hydfs/index.ts';
import {
  deadLettersFileName,
  seenFileName,
  storeDismissed,
  storedSpec,
} from '../../../src/job/index.ts';
import { evictJobs } from '../../../src/job-manager/stored/evict-jobs.ts';
import { JobFileCleaner } from '../../../src/job-manager/stored/job-file-cleaner.ts';
import { until } from '../../helpers/poll.ts';
import { openFiles, simDisk, stillClock } from '../../hydfs/helpers.ts';
import { specOf } from '../../leader/helpers/specs.ts';

const SPEC = storedSpec(specOf(1, [1]));
const HOUR_MS = 3_600_000;
const JOB = 'a'.repeat(32);

interface World {
  readonly fs: LocalFileSystem;
  readonly control: SingleVoterLog;
  /** a leader begins, `aged` after the files were made */
  lead(aged?: number, log?: Logger): JobFileCleaner;
  /** the names in HyDFS become these */
  become(...names: string[]): Promise<void>;
}

async function world(t: ExecutionContext): Promise<World> {
  const disk = simDisk().mount();
  const fs = await openFiles(disk);
  const options = { sync: 'group', log: silentLog, clock: stillClock } as const;
  const random = seededRandom(2);
  const control = await SingleVoterLog.open({ disk, dir: '/data/control', random, ...options });
  t.teardown(async () => {
    await control.close();
    await fs.close();
  });
  return {
    fs,
    control,
    lead(aged = 0, log = silentLog) {
      const clock: Clock = { ...stillClock, wall: () => stillClock.wall() + aged };
      const sweep = new JobFileCleaner({ control, fs, clock, log });
      sweep.begin();
      t.teardown(() => sweep.close());
      return sweep;
    },
    async become(...names) {
      const wanted = names.toSorted().join();
      await until(async () => (await fs.list('')).toSorted().join() === wanted, {
        what: `${wanted} to be all that is there`,
      });
    },
  };
}

async function submit(
  { control }: World,
  job: string,
  name = job,
  keepsEnded = false,
): Promise<void> {
  const { term } = control;
  const made = { kind: 'job-submit', spec: SPEC, fingerprint: 'f', at: 1 } as const;
  const outcome = await control.propose({
    ...made,
    term,
    job,
    name,
    ...(keepsEnded && { keepsEnded }),
  });
  if (!outcome.ok) throw new Error(`${job} was not submitted: ${outcome.why}`);
}

const ways = {
  failed: ['failed'],
  cancelled: ['cancelling', 'cancelled'],
  finished: ['starting', 'running', 'finishing', 'finished'],
} as const;

async function end({ control }: World, job: string, how: keyof typeof ways): Promise<void> {
  const { term } = control;
  for (const to of ways[how]) {
    const outcome = await control.propose({ kind: 'job-state', term, job, to, at: 2 });
    if (!outcome.ok) throw new Error(`${job} is not ${to}: ${outcome.why}`);
  }
}

test('a job that is forgotten takes its files along, and only its own', async (t) => {
  const w = await world(t);
  for (const name of ['jobs/a/log', 'jobs/a/wal/1-0', 'jobs/ab/log', 'jobs/a', 'mine.txt']) {
    await w.fs.create(name);
  }
  await submit(w, 'a');
  await submit(w, 'ab');
  w.lead();
  await end(w, 'a', 'cancelled');
  t.is((await w.fs.list('')).length, 5, 'an ended job can still be verified');
  await w.control.propose({ kind: 'job-forget', term: w.control.term, job: 'a', at: 3 });
  await w.become('jobs/ab/log', 'jobs/a', 'mine.txt');
});

test('the oldest of too many ended jobs takes its files along', async (t) => {
  const w = await world(t);
  w.lead();
  for (let i = 0; i <= JOBS_ENDED_MAX; i++) {
    await submit(w, `j${i}`);
    await end(w, `j${i}`, 'finished');
  }
  await w.fs.create('jobs/j0/log');
  await w.fs.create('jobs/j1/log');
  await submit(w, 'next');
  await w.become('jobs/j1/log');
  t.pass();
});

test('a load, a failed job and one with dead letters outlast newer jobs', async (t) => {
  const w = await world(t);
  const files = {
    load: seenFileName,
    lacking: deadLettersFileName,
    dismissed: deadLettersFileName,
  };
  for (const [job, nameOf] of Object.entries(files)) {
    await submit(w, job);
    await w.fs.create(nameOf(job));
    await w.fs.append(nameOf(job), Buffer.from('{}\n'));
    await end(w, job, 'cancelled');
  }
  await storeDismissed(w.fs, 'dismissed', 1);
  await submit(w, 'failed');
  await end(w, 'failed', 'failed');
  await submit(w, 'j0');
  for (let i = 1; i <= JOBS_ENDED_MAX + 3; i++) {
    t.false(await evictJobs(w, `j${i}`));
    await end(w, `j${i - 1}`, 'cancelled'); // at the worst moment
    await submit(w, `j${i}`);
  }
  const remembered = [...w.control.state.jobs.keys()];
  t.deepEqual(remembered.slice(0, 4), ['load', 'lacking', 'failed', 'j6']);
  t.is(remembered.length, JOBS_ENDED_MAX + 1);
});

test('the limit gives way if every ended job could resume', async (t) => {
  const w = await world(t);
  for (let i = 0; i < JOBS_ENDED_MAX + 3; i++) {
    await submit(w, `j${i}`, `j${i}`, await evictJobs(w, `j${i}`));
    await end(w, `j${i}`, 'failed');
  }
  t.is(w.control.state.jobs.size, JOBS_ENDED_MAX + 3);
});

test('a failed removal is reported, and left to the next leader', async (t) => {
  const w = await world(t);
  await submit(w, JOB);
  await w.fs.create(`jobs/${JOB}/log`);
  const reported: string[] = [];
  const log: Logger = { ...silentLog, warn: (text) => void reported.push(text) };
  const remove = w.fs.remove.bind(w.fs);
  w.fs.remove = async (name) => {
    throw fault('FILES_UNREACHABLE', { name, seconds: 30, reason: 'a test' });
  };
  const first = w.lead(0, log);
  await end(w, JOB, 'cancelled');
  await w.control.propose({ kind: 'job-forget', term: w.control.term, job: JOB, at: 3 });
  await until(() => reported.length > 0, { what: 'a warning' });
  t.deepEqual(reported, ['cannot delete the files of a finished job']);
  first.close();
  w.fs.remove = remove;
  w.lead(HOUR_MS);
  await w.become();
});
