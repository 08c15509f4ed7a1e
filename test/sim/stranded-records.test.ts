/** Edits that must wait until a stage has processed its records, on the simulated site. */
import test, { type ExecutionContext } from 'ava';
import { taskKey } from '../../src/control/index.ts';
import { present, seededRandom, silentLog } from '../../src/core/index.ts';
import { type JobSpec, type QueryEdit, SOURCE_STAGE } from '../../src/job/index.ts';
import { afterDraining, obstaclesInRounds } from '../../src/job-manager/update/stranded-records.ts';
import { DESTINATION, JOB, jobOf, programOf } from './worker-jobs.ts';
import { Site } from './worker-site.ts';

/** Of simulated time. */
const WAIT_MS = 60_000;
const HANGING = 2;

/** Runs two stages. The second reads `from`, and its node hangs, so three records wait for it. */
async function withHangingStage(t: ExecutionContext, from = ['pass0']) {
  const wish = { stages: ['pass', 'pass'], lines: [0], rate: 0, follow: true, exactlyOnce: true };
  const drawn = jobOf(seededRandom(1), wish).plan.spec;
  const [first, second] = drawn.stages.map((stage) => ({ ...stage, tasks: 1 }));
  const spec = { ...drawn, stages: [first, { ...second, from }] };
  const site = new Site({ seed: 1, nodes: 3, program: programOf, log: () => silentLog });
  const { time } = site;
  const settled = async <T>(work: Promise<T>): Promise<T> => {
    let isOver = false;
    Promise.allSettled([work]).then(() => {
      isOver = true;
    });
    t.true(await time.until(() => isOver, WAIT_MS));
    return work;
  };
  await time.run(500);
  const { files: fs, control, leadership } = present(site.server, 'the site is up');
  const leader = present(leadership.leader, 'the server leads');
  const record = () => present(control.state.jobs.get(JOB), 'the job exists');
  await settled(fs.create('s0'));
  await settled(leader.submit(spec, { id: JOB }));
  await time.run(1000);

  const { node } = present(record().tasks.get(taskKey(HANGING, 0)), 'the stage has a task');
  const lost = present(
    site.nodes.values().find(({ id }) => id === node),
    'the task runs',
  );
  lost.process.stop();
  await settled(fs.append('s0', Buffer.from('0:0\n0:1\n0:2\n')));
  await time.run(1000);
  t.is(record().state, 'running');
  return { spec, time, fs, leader, record, settled, kill: () => site.killNode(lost.address) };
}

test('a stage that loses its task while the job pauses is removed only once it has caught up', async (t) => {
  const { spec, time, fs, leader, record, settled, kill } = await withHangingStage(t);
  const editedGraph = {
    revision: 1,
    firstSources: 1,
    formerWriters: [],
    groupWriters: [],
    removedStages: [HANGING],
  };
  const edited = { id: JOB, spec: { ...spec, editedGraph } };
  const resultsWhenDecided: number[] = [];
  const edit = () =>
    afterDraining({ fs, leader, known: { record } }, edited, [], async () => {
      const text = Buffer.concat(await Array.fromAsync(fs.read(DESTINATION))).toString();
      resultsWhenDecided.push(text.split('\n').length - 1);
    });

  const refused = edit();
  kill();
  await t.throwsAsync(settled(refused), { message: /pass1, which has not processed all records/ });
  t.deepEqual(resultsWhenDecided, []);

  await time.run(3000);
  t.is(record().state, 'running');
  await settled(edit());
  t.deepEqual(resultsWhenDecided, [3]);
});

test('a source gets event time only once its earlier records have been processed', async (t) => {
  // This source logs no records, so they matter only if one of two readers has committed them.
  const from = ['pass0', SOURCE_STAGE];
  const { spec, time, fs, leader, record, settled, kill } = await withHangingStage(t, from);
  const sources = [{ ...spec.sources[0], splits: { ticks: false } }];
  const edited = { id: JOB, spec: { ...spec, sources } };
  let decisions = 0;
  const edit = () =>
    afterDraining({ fs, leader, known: { record } }, edited, [], async () => {
      decisions++;
    });

  const refused = edit();
  kill();
  await t.throwsAsync(settled(refused), { message: /records that were read without event time/ });
  await time.run(3000);
  await settled(edit());
  t.is(decisions, 1);
});

/** Describes the second stage as the keyed part of a query. */
function withKeyedQuery(spec: JobSpec): JobSpec {
  const plan = { parallel: true, splitSources: [] };
  const links = { steps: [], inputs: [], outputs: [] };
  const part = { of: 'q', name: 'keyed', mode: 'keyed' as const, plan, ...links };
  const compiled = { step: 'sql', digest: '', binding: '', reads: {}, projections: {}, plan: null };
  const query = { ...compiled, of: 'q', threads: 1, partitioning: { key: ['k'] } };
  return { ...spec, stages: [spec.stages[0], { ...spec.stages[1], part }], queries: [query] };
}

test('rows on their way to a keyed task prevent any edit but a correction', async (t) => {
  const { spec, time, fs, leader, record, settled, kill } = await withHangingStage(t);
  const partitioned = () => ({ ...record(), spec: withKeyedQuery(spec) });
  const ordinary = { followsOldRows: true };
  const afterFailure = (...edits: Partial<QueryEdit>[]) =>
    obstaclesInRounds(fs, { ...partitioned(), state: 'failed' }, edits);
  const atRest = { hasRowsLeft: false };
  const options = { fs, leader, known: { record: partitioned }, loadEdits: async () => [atRest] };
  let decisions = 0;
  const edit = () =>
    afterDraining(options, { id: JOB, spec, ...ordinary }, [], async () => {
      decisions++;
    });

  t.deepEqual(await afterFailure({ hasRowsLeft: true }), []);
  const refused = edit();
  kill();
  await t.throwsAsync(settled(refused), { message: /have not processed all rows of the old one/ });
  await time.run(3000);
  t.deepEqual(await settled(afterFailure(ordinary)), []);
  const [{ remedy }] = await settled(afterFailure(ordinary, { hasRowsLeft: true }));
  t.regex(remedy, /--keep-state/);
  atRest.hasRowsLeft = true;
  await t.throwsAsync(settled(edit()), { message: /have not processed all rows/ });
  atRest.hasRowsLeft = false;
  await time.run(3000);
  await settled(edit());
  t.is(decisions, 1);
});
