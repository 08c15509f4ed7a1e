/** What the page says about made-up jobs and nodes. */
import test from 'ava';
import { healthOf, NO_LOSSES } from '../../src/health/index.ts';
import type { JobView, StageView } from '../../src/leader/index.ts';
import type { ClusterFacts, Facts, JobFacts } from '../../src/page/facts.ts';
import { viewOf } from '../../src/page/viewer.ts';

const NOW = 1_000_000_000;
const MINUTE = 60_000;

function stage(
  name: string,
  counts: StageView['counts'],
  more: Partial<StageView> = {},
): StageView {
  const { speed = 0, wanted, time, tasks = 1 } = more;
  const trend = { speed, wanted, arriving: wanted, busyTasks: tasks * (time?.working ?? 0) };
  const rates = { rate: 0, meanRate: speed, trend };
  return { stage: 0, name, kind: 'transform', tasks, done: 0, counts, ...rates, ...more };
}

function works(working: number, heldBack = 0): Pick<StageView, 'time'> {
  return { time: { working, heldBack, waiting: 1 - working - heldBack, syncing: 0 } };
}

function job(stages: readonly StageView[], view: Partial<JobView> = {}, follow = true): JobFacts {
  const about = { job: 'a1', name: 'parking', state: 'running', reason: null } as const;
  const times = { submittedAt: NOW - 20 * MINUTE, startedAt: NOW - 14 * MINUTE, endedAt: null };
  const spec = { sources: [{ file: 'logs/meters.csv', follow }], sink: { file: 'revenue.txt' } };
  const written = stages.slice(1).map((each) => ({ ...each, tasksMax: 0, from: [] }));
  const followed = follow && { isFollowed: true, lagMs: 0 };
  const whole = { ...about, ...times, ...followed, fingerprint: '', stages, events: [], ...view };
  return {
    view: whole,
    tasks: [],
    health: healthOf(whole, NO_LOSSES),
    spec: { ...spec, autoscale: false, stages: written },
  };
}

function see(jobs: readonly JobFacts[], more: Partial<Facts> = {}) {
  const alone = { cluster: null, diskFree: 212 * 2 ** 30, jobsMissing: null };
  return viewOf({
    at: NOW,
    from: 'here',
    jobs,
    more: 0,
    unshown: [],
    mayStop: false,
    ...alone,
    ...more,
  });
}

function saysOf(jobs: readonly JobFacts[], more: Partial<Facts> = {}): string[] {
  return see(jobs, more).answers.map(
    ({ says, more, isBad }) => `${isBad ? '! ' : ''}${says} | ${more}`,
  );
}

/** A stage of four tasks that takes 3,000 of 3,750 tuples a second, and the second that waits for it. */
const late = [
  stage(
    'source',
    { in: 10_000_000, out: 10_000_000, bytes: 1e9, unread: 135_000_000 },
    { wanted: 3750, speed: 3000, ...works(0.1, 0.9) },
  ),
  stage('match', { in: 9_970_000, out: 9_970_000 }, { tasks: 4, speed: 3000, ...works(0.99) }),
  stage('revenue', { in: 9_970_000, out: 500 }, { speed: 3000, ...works(0.16) }),
];

const BEHIND = { lagMs: 6 * MINUTE };

test('a job that keeps up gets four calm answers', (t) => {
  const stages = [
    stage(
      'source',
      { in: 900, out: 900, bytes: 9000, unread: 0 },
      { wanted: 840, speed: 840, ...works(0.1) },
    ),
    stage('clean', { in: 900, out: 900 }, { speed: 840, ...works(0.2) }),
  ];
  t.deepEqual(saysOf([job(stages)]), [
    'Yes | parking has been running for 14 min',
    'Yes | All input so far is processed',
    'Yes | No dead letters',
    'Yes, on one disk | No replication; 212.0 GiB free',
  ]);
  const [{ says, warning }] = see([job(stages)]).jobs;
  t.deepEqual([says, warning], ['Keeping up with the source.', '']);
  t.is(see([job(stages)]).alarm, '');
});

test("a measured lag is shown, and no records are estimated from a database's log", (t) => {
  const log = { unread: 74_100_000, unreadLog: 74_100_000 };
  const stages = [
    stage('source', { in: 1000, out: 1000, bytes: 100_000, ...log }, { wanted: 0, speed: 2 }),
    stage('totals', { in: 950, out: 950 }, { speed: 2 }),
  ];
  const stale = job(stages, { lagMs: 17 * MINUTE, freshnessMs: 1000 });
  t.regex(see([stale]).jobs[0].warning, /^17 min behind/);
  t.is(stale.health.backlog?.records, 50);
  t.is(job(stages, { lagMs: 50_000, freshnessMs: MINUTE }).health.keepingUp.answer, 'yes');
});

test('the page does not call a job current while its results trail', (t) => {
  const counts = { in: 900, out: 900, bytes: 9000, unread: 0 };
  const stagesWith = (more: object) => [
    stage('source', { ...counts, ...more }, { wanted: 2, speed: 2 }),
    stage('totals', { in: 900, out: 900 }, { speed: 2 }),
  ];
  const textsOf = (view: Partial<JobView>, more = {}): string[] => {
    const { answers, jobs } = see([job(stagesWith(more), view)]);
    const [source] = jobs[0].flow;
    return [answers[1].more, jobs[0].says, source.kind === 'end' ? source.lines[1] : ''];
  };
  t.deepEqual(textsOf({ lagMs: 42_000, freshnessMs: MINUTE }), [
    'Results are 42 s behind (freshness 1 min)',
    'Results are 42 s behind (freshness 1 min).',
    '42 s behind',
  ]);
  t.is(textsOf({ lagMs: 20, freshnessMs: 0 })[0], 'Results are 0.1 s behind');
  t.deepEqual(textsOf({ lagMs: 0, freshnessMs: MINUTE }), [
    'All input so far is processed',
    'Keeping up with the source.',
    'caught up',
  ]);
  t.is(
    textsOf({ lagMs: 0, watermark: { at: null, lagMs: null, heldBy: 'payments/2' } })[0],
    'All input so far is read; results may wait for the watermark, held back by payments/2',
  );
  t.is(textsOf({}, { copying: 5 })[0], 'Copying a snapshot');
  t.is(textsOf({ lagMs: undefined })[0], 'The lag is not known yet');
  t.is(textsOf({ outages: ['db is unreachable'] })[1], '');
});

test('a job that falls behind is told with its limit and what it needs', (t) => {
  const view = see([job(late, BEHIND)]);
  t.like(view.answers[1], {
    says: 'No, parking is behind',
    isBad: true,
    more: '6 min behind, lag increasing; about 1,380,000 records to process',
  });
  const [{ says, warning, flow }] = view.jobs;
  t.is(warning, '6 min behind, lag increasing; about 1,380,000 records to process.');
  t.is(says, 'match is the bottleneck; it needs 5 tasks to keep up and has 4.');
  t.deepEqual(
    flow.map((part) => ('name' in part ? part.name : part.isFull)),
    ['meters.csv', true, 'match', false, 'revenue', false, 'revenue.txt'],
  );
  t.like(flow[2], { isLimit: true, working: 99, says: '99% busy', cost: '1.3 ms/record' });
  t.is(view.alarm, 'No, parking is behind');
  t.like(view.answers[2], { says: 'None has failed so far', isBad: false });
});

test('a job that waits for an external system shows the reason', (t) => {
  const view = see([job(late, { outages: ['waiting for kafka://b/t (refused)'] })]);
  t.like(view.answers[1], {
    says: 'No, parking is paused',
    more: 'waiting for kafka://b/t (refused)',
  });
  t.regex(view.jobs[0].warning, /aiting for kafka:\/\/b\/t \(refused\)/);
  t.is(view.jobs[0].says, '', 'more tasks would not help');
  t.like(view.jobs[0].flow[2], { name: 'match', isLimit: false });
});

test('a finite job says when it is done', (t) => {
  const [{ says }] = see([
    job(
      late.map(({ wanted: _, ...each }) => ({
        ...each,
        trend: { ...each.trend, wanted: undefined },
      })),
      {},
      false,
    ),
  ]).jobs;
  t.is(says, 'About 1,380,000 records to process; about 8 min remaining. match is the bottleneck.');
});

test('late records count as processed only if the job handles them', (t) => {
  const details = [
    { name: 'timed', kind: 'timed', inputs: [], handlesLate: true },
    { name: 'hourly', kind: 'aggregate', inputs: [] },
  ];
  const part = { of: 'count', plan: {}, steps: [], details, inputs: [], outputs: [] };
  const counted = (counts: StageView['counts']): JobFacts =>
    job(
      [
        stage('source', { in: 9, out: 9 }),
        stage('count', { in: 9, ...counts }, { stage: 1, part }),
      ],
      {
        late: counts['hourly.late'],
      },
    );
  const handled = counted({ 'timed.late': 4 });
  t.is(saysOf([handled])[2], 'Yes | No dead letters; 4 late, passed to late() or on_late');
  const dropped = counted({ 'timed.late': 4, 'hourly.late': 3 });
  t.is(
    saysOf([dropped])[2],
    '! No, 3 dropped as late | parking: step hourly. Raise late=, or handle late records',
  );
  t.regex(see([dropped]).jobs[0].warning, /3 dropped as late/);
  t.regex(
    saysOf([counted({ 'hourly.late': 3, dead: 1 })])[2],
    /No, 1 failed and 3 dropped as late/,
  );
});

test('dead letters and failed jobs are named', (t) => {
  const dead = [stage('source', { in: 9, out: 9 }), stage('clean', { in: 9, dead: 37 })];
  t.is(saysOf([job(dead)])[2], '! No, 37 failed | parking: stage clean');
  const repaired = see([
    {
      ...job(dead),
      health: healthOf(job(dead).view, { letters: { total: 37, open: 0 }, gaps: [] }),
    },
  ]);
  t.is(repaired.answers[2].says, 'Yes');
  t.like(repaired.jobs[0].flow[2], { name: 'clean', dead: 0 });
  const failed = job([], {
    state: 'failed',
    reason: 'match[0]: no space\nmore',
    endedAt: NOW - MINUTE,
  });
  t.deepEqual(saysOf([failed]).slice(0, 3), [
    '! No, parking failed | 1 min ago. Fix the cause below, and run it again',
    '! No, input is not being read | The backlog of parking is not measured until it resumes',
    '! No, parking failed | Its results are incomplete',
  ]);
  t.is(see([failed]).jobs[0].warning, 'match[0]: no space.');
  t.regex(saysOf([job([], { name: 'other' }), failed])[0], /^! Partly, parking failed/);
  t.is(see([job([], { submittedAt: NOW }), failed]).alarm, '', 'a later job has its name');
  t.is(see([failed]).jobs[0].state, 'failed 1 min ago');
});

function cluster(
  statuses: readonly string[],
  more: Partial<ClusterFacts['points']> = {},
): ClusterFacts {
  const members = statuses.map((status, i) => ({
    id: `n${i}`,
    address: `10.0.0.${i + 1}:7070`,
    status,
    load: null,
  }));
  const voters = members.slice(0, 5).map(({ address }) => address);
  const health = { lost: 0, short: 0, moving: 0, complete: 1024 };
  return {
    members: members,
    control: { role: 'leader', term: 1, leader: voters[0], voters, nodes: [] },
    points: {
      copies: 3,
      points: 1024,
      moving: 0,
      health,
      least: 3,
      versions: 0,
      digest: '',
      stores: [],
      ...more,
    },
    goneSince: new Map([['n3', NOW - 40_000]]),
  };
}

test('a cluster says how many nodes may still die: files need copies, decisions a majority', (t) => {
  const safe = (...of: Parameters<typeof cluster>): string =>
    saysOf([], { cluster: cluster(...of) })[3];
  const five = ['alive', 'alive', 'alive', 'alive', 'alive'];
  t.is(safe(five), 'Yes, even if 2 nodes fail | All 3 replicas are available');
  const short = { least: 2, health: { lost: 0, short: 600, moving: 0, complete: 424 } };
  t.is(
    safe(five.with(3, 'dead'), short),
    'Yes, even if a node fails | Re-replicating: 41% complete',
  );
  t.regex(safe(five.with(3, 'dead').with(4, 'dead')), /^! Yes, but no node may fail/);
  const lost = { health: { lost: 3, short: 0, moving: 0, complete: 1021 } };
  t.regex(safe(five, lost), /^! No, 1% of files are unavailable/);
  t.regex(safe(['alive']), /^Yes, on one disk/);
});

test('a dead node is told with its time, and the cluster lives on', (t) => {
  const facts = { cluster: cluster(['alive', 'alive', 'alive', 'dead', 'alive']) };
  t.is(saysOf([], facts)[0], 'Yes, on 4 of 5 nodes | 10.0.0.4:7070 died 40 s ago');
  t.like(see([], facts).nodes?.[3], { part: 'died 40 s ago', isGone: true });
  const { control, ...rest } = facts.cluster;
  const headless = { cluster: { ...rest, control: { ...control, leader: null } } };
  t.regex(saysOf([], headless)[0], /^! No, there is no leader/);
});

test('without a leader the page says who is missing, and what the jobs did last', (t) => {
  const { control, ...rest } = cluster(['alive', 'dead', 'dead'], { least: 3 });
  const stores = rest.members.map(({ address }) => ({ address }));
  const leaderless = {
    ...rest,
    control: { ...control, leader: null },
    points: { ...rest.points, stores },
  };
  const never = { cluster: leaderless, jobsMissing: { lastAt: null, reason: '' } };
  t.deepEqual(saysOf([], never), [
    '! No, there is no leader | No quorum: 1 of 3 voters is up, 2 are needed',
    'Unknown | Job status comes from the leader',
    'Unknown | Job status comes from the leader',
    '! Unknown | No quorum: 1 of 3 voters is up, 2 are needed',
  ]);
  t.is(
    see([], never).jobsProblem,
    'Job status is unavailable: the cluster has no leader. Restart failed nodes until 2 voters are up.',
  );
  const old = { ...never, jobsMissing: { lastAt: NOW - 3 * MINUTE, reason: '' } };
  t.is(saysOf([job(late, BEHIND)], old)[1], 'Unknown | 3 min ago: No, parking is behind');
  t.regex(see([job(late)], old).jobsProblem, /^Showing job status from 3 min ago: /);
  const safetyInElection = (least: number): string => {
    const { members } = cluster(['alive', 'alive', 'dead']);
    const electing = { ...leaderless, members, points: { ...leaderless.points, least } };
    return saysOf([], { ...never, cluster: electing })[3];
  };
  t.regex(safetyInElection(2), /^! Yes, but no node may fail \| Every file has at least one /);
  t.regex(safetyInElection(1), /^! Unknown \| 1 of 3 storage nodes are down/);
});

test('without a quorum nothing is "Yes", even before the leader has stepped down', (t) => {
  const says = saysOf([job(drained)], { cluster: cluster(['alive', 'suspect', 'suspect']) });
  t.deepEqual(says, [
    '! Unknown | No quorum: 1 of 3 voters is up, 2 are needed',
    'Unknown | No quorum: 1 of 3 voters is up, 2 are needed',
    'Unknown | No quorum: 1 of 3 voters is up, 2 are needed',
    '! Unknown | No quorum: 1 of 3 voters is up, 2 are needed',
  ]);
});

test('a suspended job does not keep up, and raises no alarm', (t) => {
  t.regex(saysOf([job(late, { state: 'suspended' })])[1], /^No, parking is suspended/);
});

test('more tasks are not advised for a stage that can use only one', (t) => {
  const query = { ...late[1], tasks: 1, oneTaskReason: 'it has several outputs' };
  t.is(
    see([job(late.with(1, query), BEHIND)]).jobs[0].says,
    'match is the bottleneck; more tasks cannot help, because it has several outputs.',
  );
});

test('while a task is silent or restarting, nothing is "Yes" and the backlog is shown', (t) => {
  const withAbsent = (absent: object): string[] => {
    const absentTasks = { starting: 0, silent: 0, uncounted: 0, ...absent };
    return saysOf([job(late, { absentTasks })]).slice(0, 3);
  };
  t.deepEqual(withAbsent({ silent: 2 }), [
    'Unknown | parking: 2 tasks are not reporting',
    'Unknown | 2 tasks are not reporting; about 1,380,000 records to process',
    'Unknown | No failed record is known, but the counts of parking are incomplete',
  ]);
  t.deepEqual(withAbsent({ starting: 1, uncounted: 1 }).slice(0, 2), [
    'Partly | parking: 1 task is restarting',
    'Unknown | 1 task is restarting',
  ]);
});

test('a job that is being stopped shows its backlog, and a stopped one does not keep up', (t) => {
  const draining = job(late, { state: 'stopping', lagMs: undefined });
  t.is(saysOf([draining])[1], 'Unknown | The job is stopping; about 1,380,000 records to process');
  const stopped = job(late, { state: 'stopped', endedAt: NOW });
  t.regex(saysOf([stopped])[1], /^No, parking was stopped/);
});

test('dead letters count without the counts of tasks, and files that cannot be read prove nothing', (t) => {
  const suspended = job([stage('source', {}), stage('clean', {})], { state: 'suspended' });
  const health = healthOf(suspended.view, { letters: { total: 1, open: 1 }, gaps: [] });
  t.regex(saysOf([{ ...suspended, health }])[2], /^! No, 1 failed/);
  t.is(healthOf(job(late).view, null).processed.answer, 'unknown');
});

test('a paused table of a mirror needs attention', (t) => {
  const tables = [
    { name: 'orders', source: '', sink: '', state: 'following', lagMs: 400 },
    { name: 'audit', source: '', sink: '', state: 'paused', reason: 'it has no key' },
  ];
  const { answers, jobs } = see([job(late, { tables })]);
  t.like(answers[1], { says: 'No, parking has a paused table', more: 'audit is paused' });
  t.like(answers[2], { says: 'No, parking has a paused table', isBad: true });
  t.like(jobs[0].mirrors, [{ name: 'audit', reason: 'it has no key' }, { lag: '0.4 s' }]);
});

test('a failed job has no backlog only if its input has ended', (t) => {
  const done = [stage('source', { in: 1, out: 1 }), stage('clean', { in: 1, dead: 1 })].map(
    (each) => ({ ...each, done: 1 }),
  );
  const failed = { state: 'failed', reason: 'nothing got through: it failed' } as const;
  t.is(job(done, failed, false).health.keepingUp.reason, 'finished');
  t.is(job(done, failed).health.keepingUp.reason, 'not-reading');
  t.is(job(late, failed, false).health.keepingUp.reason, 'not-reading');
});

test('a job is catching up only while its backlog shrinks', (t) => {
  const textOf = (taken: number, rates: Partial<StageView>): string => {
    const source = stage('source', { in: 100, out: 100 }, { wanted: 0 });
    const stages = [source, stage('clean', { in: taken }, rates)];
    return see([job(stages, { lagMs: 19_000 })]).answers[1].more;
  };
  t.is(textOf(100, {}), '19 s behind');
  t.is(textOf(40, { speed: 5, rate: 0 }), '19 s behind; 60 records to process');
  t.is(textOf(40, { speed: 5, rate: 5 }), '19 s behind, catching up; 60 records to process');
});

test('a backlog grows only if there is one, and its sources have not ended', (t) => {
  const isGrowing = (taken: number, done: number): unknown => {
    const source = stage('source', { in: 100, out: 100 }, { wanted: 50, done });
    return job([source, stage('clean', { in: taken }, { speed: 5 })]).health.backlog?.isGrowing;
  };
  t.deepEqual([isGrowing(40, 0), isGrowing(100, 0), isGrowing(40, 1)], [true, false, false]);
});

test('a bounded job whose step hangs is not said to keep up', (t) => {
  const trend = { speed: 0.1, busyTasks: 1, stalledMs: 15_000 };
  const stages = [stage('source', { in: 3, out: 3 }), stage('work', { in: 1 }, { trend })];
  t.is(
    saysOf([job(stages, {}, false)])[1],
    'Unknown | Stage work has worked for at least 15 s without finishing a record; 2 records to process',
  );
});

const drained = [stage('source', { in: 3, out: 3 }), stage('work', { in: 3, out: 3 })];
const queued = drained.with(1, stage('work', { in: 0, out: 0 }));

test('a skipped gap means that not all records were processed', (t) => {
  const clean = job(drained);
  const health = healthOf(clean.view, { ...NO_LOSSES, gaps: ['a.log was replaced'] });
  t.deepEqual(health.processed, { answer: 'no', reason: 'gaps' });
  t.regex(saysOf([{ ...clean, health }])[2], /^! No, 1 gap skipped \| parking: /);
  t.is(see([{ ...clean, health }]).jobs[0].warning, '1 gap skipped.');
});

test('a job that has ended early has processed all records only if it was drained', (t) => {
  const answerOf = (stages: readonly StageView[], state: JobView['state']): string =>
    saysOf([job(stages, { state, endedAt: NOW })])[2];
  t.is(answerOf(queued, 'cancelled'), 'No, parking was cancelled | It left records unprocessed');
  t.is(answerOf(late, 'stopped'), 'No, parking was stopped | It left records unprocessed');
  t.regex(answerOf(drained, 'cancelled'), /^Unknown/);
  t.regex(answerOf(drained, 'stopped'), /^Yes/);
});

test('while records wait within the allowed lag, the page says only that none has failed', (t) => {
  const trailing = job(queued, { lagMs: 2000 });
  t.deepEqual(trailing.health.processed, { answer: 'yes', reason: 'so-far' });
  t.is(saysOf([trailing])[2], 'None has failed so far | parking: 3 records to process');
  t.is(
    saysOf([job(drained, { lagMs: 2000 })])[2],
    'None has failed so far | parking: results are 2 s behind',
  );
});

test('an operator that keeps restarting is a warning, and proves no missing record', (t) => {
  const task = { name: 'parking/work[0]', pids: [], rate: 0, counts: { restarts: 101 } };
  const { answers, jobs } = see([{ ...job(drained), tasks: [task] }]);
  t.deepEqual([answers[2].says, jobs[0].warning], ['Yes', 'parking/work[0] keeps crashing.']);
});
