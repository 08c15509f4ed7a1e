/** An edit that removes a stage of a running job, on the simulated site. */
import test from 'ava';
import { taskKey } from '../../src/control/index.ts';
import { present, seededRandom, silentLog } from '../../src/core/index.ts';
import { afterDraining } from '../../src/job-manager/update/stranded-records.ts';
import { DESTINATION, JOB, jobOf, programOf } from './worker-jobs.ts';
import { Site } from './worker-site.ts';

/** Of simulated time. */
const WAIT_MS = 60_000;
const REMOVED = 2;

test('a stage that loses its task while the job pauses is removed only once it has caught up', async (t) => {
  const wish = { stages: ['pass', 'pass'], lines: [0], rate: 0, follow: true, exactlyOnce: true };
  const drawn = jobOf(seededRandom(1), wish).plan.spec;
  const spec = { ...drawn, stages: drawn.stages.map((stage) => ({ ...stage, tasks: 1 })) };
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

  const editedGraph = {
    revision: 1,
    firstSources: 1,
    formerWriters: [],
    groupWriters: [],
    removedStages: [REMOVED],
  };
  const edited = { id: JOB, spec: { ...spec, editedGraph } };
  const resultsWhenDecided: number[] = [];
  const edit = () =>
    afterDraining({ fs, leader, known: { record } }, edited, [], async () => {
      const text = Buffer.concat(await Array.fromAsync(fs.read(DESTINATION))).toString();
      resultsWhenDecided.push(text.split('\n').length - 1);
    });

  // The stage's node hangs, so the records wait for it. It dies once the edit has begun.
  const { node } = present(record().tasks.get(taskKey(REMOVED, 0)), 'the stage has a task');
  const lost = present(
    site.nodes.values().find(({ id }) => id === node),
    'the task runs',
  );
  lost.process.stop();
  await settled(fs.append('s0', Buffer.from('0:0\n0:1\n0:2\n')));
  await time.run(1000);
  t.is(record().state, 'running');
  const refused = edit();
  site.killNode(lost.address);
  await t.throwsAsync(settled(refused), { message: /pass1, which has not processed all records/ });
  t.deepEqual(resultsWhenDecided, []);

  await time.run(3000);
  t.is(record().state, 'running');
  await settled(edit());
  t.deepEqual(resultsWhenDecided, [3]);
});
