/** What the page is given while a part of its cluster does not answer. */
import test from 'ava';
import { ShownJobs } from '../../src/page/shown-jobs.ts';
import { Viewer } from '../../src/page/viewer.ts';

const address = '10.0.0.1:7070';
const cluster = {
  members: async () => [
    { id: 'n1', address, status: 'alive', load: null },
    { id: 'n2', address: '10.0.0.2:7070', status: 'dead', load: null, goneMs: 60_000 },
  ],
  control: async () => ({ leader: null, voters: [address, '10.0.0.2:7070'], nodes: [] }),
  points: async () => ({ copies: 2, least: 2, points: 0, health: {}, stores: [] }),
  history: async () => [],
};

/** Its timers fire as soon as nothing else is to be done. */
function hastyClock() {
  let now = 0;
  const timer = (delay: number, fire: () => void) => {
    const handle = setImmediate(() => {
      now += delay;
      fire();
    });
    return { cancel: () => clearImmediate(handle) };
  };
  return { now: () => now, wall: () => now, timer };
}

test('members are shown while the jobs are unavailable, and late jobs come with the next view', async (t) => {
  const jobs = Promise.withResolvers<object[]>();
  let asked = 0;
  const service = {
    jobs: () => {
      asked += 1;
      return jobs.promise;
    },
    tasks: async () => [],
    spec: async () => null,
    list: async () => [],
  };
  const place = {
    ask: (body: (node: unknown) => unknown) => body({ service, cluster, name: address }),
    revision: async () => null,
    diskFree: async () => null,
  };
  const viewer = new Viewer({ place, clock: hastyClock(), mayStop: false, reach: () => '' });
  const early = await viewer.view();
  t.regex(early.jobsProblem, /^Job status is unavailable: the cluster has no leader/);
  t.like(early.nodes?.[1], { address: '10.0.0.2:7070', part: 'died 1 min ago' });
  await viewer.view();
  t.is(asked, 1); // one question at a time, however long it takes
  const night = await viewer.night();
  t.true(night.isPart);
  t.deepEqual(
    night.events.map(({ text }) => text),
    ['10.0.0.2:7070 died'],
  );
  const view = {
    job: 'a1',
    name: 'parking',
    state: 'running',
    stages: [],
    events: [],
    submittedAt: 0,
  };
  jobs.resolve([view]);
  await jobs.promise;
  const next = await viewer.view();
  t.regex(next.jobsProblem, /^Showing job status from \d+ s ago/, 'as old as its question');
  t.like(next.jobs[0], { name: 'parking' });
});

test('the spec of a job is read once, and again after an update', async (t) => {
  const view = { job: 'a1', state: 'running', stages: [], events: [] as object[] };
  let revision = 0;
  const service = {
    jobs: async () => [view],
    tasks: async () => [],
    spec: async () => ++revision,
    list: async () => [],
  };
  const shown = new ShownJobs(hastyClock());
  const specOf = async () => (await shown.ask(service, false)).jobs[0].spec;
  t.deepEqual([await specOf(), await specOf()], [1, 1]);
  view.events.push({ kind: 'job-updated', at: 5 });
  t.deepEqual([await specOf(), await specOf()], [2, 2]);
});

/** The answers for a job named `old`, after which six clean jobs with other names have finished. */
async function answersAfter(old: object, warnings = ''): Promise<string[]> {
  const stages = [{ stage: 0, name: 'source', tasks: 1, done: 1, counts: { in: 1 } }];
  const finished = (name: string, at: number): object => {
    const times = { submittedAt: at, endedAt: at };
    return { job: name, name, state: 'finished', stages, events: [], ...times };
  };
  const later = [1, 2, 3, 4, 5, 6].map((at) => finished(`clean${at}`, at));
  const service = {
    jobs: async () => [{ ...finished('old', 0), ...old }, ...later],
    tasks: async () => [],
    spec: async () => null,
    list: async (name: string) => (name === 'jobs/old/warnings' ? [{ name }] : []),
    async *read() {
      yield Buffer.from(warnings);
    },
  };
  const place = {
    ask: (body: (node: unknown) => unknown) => body({ service, cluster: null, name: address }),
    revision: async () => null,
    diskFree: async () => null,
  };
  const viewer = new Viewer({ place, clock: hastyClock(), mayStop: false, reach: () => '' });
  const { answers } = await viewer.view();
  return answers.slice(1, 3).map(({ says }) => says);
}

test('a job counts for the answers until its name is reused, even if it is not shown', async (t) => {
  const stages = [{ stage: 0, name: 'source', counts: { in: 1, dead: 1 } }];
  t.deepEqual(await answersAfter({ stages }), ['Yes', 'No, 1 failed']);
  t.deepEqual(await answersAfter({ stages, name: 'clean1' }), ['Yes', 'Yes']);
  t.like(await answersAfter({ state: 'suspended', endedAt: null }), ['No, old is suspended']);
});

test('gaps are read from the warnings of a job, and other notes are not gaps', async (t) => {
  const note = { topic: 'a', message: 'a.log was replaced', isNote: true };
  const stored = (warning: object): string => `${JSON.stringify(warning)}\n`;
  t.is((await answersAfter({}, stored({ ...note, isGap: true })))[1], 'No, 1 gap skipped');
  t.is((await answersAfter({}, stored(note)))[1], 'Yes');
});

test('once the leader has been silent for three seconds, the answers are unknown', async (t) => {
  const stages = [{ stage: 0, name: 'source', tasks: 1, done: 0, counts: { in: 1 } }];
  const view = { job: 'a1', name: 'shop', state: 'running', stages, events: [], submittedAt: 0 };
  let jobs = Promise.resolve([{ ...view, isFollowed: true, lagMs: 0 }]);
  const service = {
    jobs: () => jobs,
    tasks: async () => [],
    spec: async () => null,
    list: async () => [],
  };
  const led = {
    ...cluster,
    control: async () => ({ leader: address, voters: [address], nodes: [] }),
  };
  const place = {
    ask: (body: (node: unknown) => unknown) => body({ service, cluster: led, name: address }),
    revision: async () => null,
    diskFree: async () => null,
  };
  const clock = hastyClock();
  const viewer = new Viewer({ place, clock, mayStop: false, reach: () => '' });
  const answersAfter = async (ms: number): Promise<string[]> => {
    await new Promise<void>((resolve) => clock.timer(ms, resolve));
    const { answers } = await viewer.view();
    return answers.slice(0, 3).map(({ says, isBad }) => `${isBad ? '! ' : ''}${says}`);
  };
  t.deepEqual(await answersAfter(0), ['Yes, on 1 of 2 nodes', 'Yes', 'Yes']);
  jobs = Promise.withResolvers<never>().promise;
  t.deepEqual(await answersAfter(2000), ['Unknown', 'Unknown', 'Unknown']);
  t.deepEqual(await answersAfter(10_000), ['! Unknown', 'Unknown', 'Unknown']);
});
