import test from 'ava';
import {
  type JobSpec,
  obstacleToTasks,
  parseJobFile,
  planJob,
  serialWork,
} from '../../src/job/index.ts';

const JOB = `sources: [{ file: in.log }]
stages:
  - { name: read, type: transform, run: identity }
  - { name: count, type: filter, run: filter, tasks: 3, tasksMax: 4 }
sink: { file: out.txt }
`;
const written = parseJobFile(JOB, '/jobs/job.yaml');
const READ = {
  of: 'job',
  name: 'read',
  plan: { parallel: true },
  steps: [],
  inputs: [],
  outputs: [],
};

function withFirstStage(stage: object, more: object = {}): JobSpec {
  return { ...written, stages: [{ ...written.stages[0], ...stage }, written.stages[1]], ...more };
}

function linesOf(spec: JobSpec, sharing?: (stage: number) => number | undefined): string[] {
  const work = serialWork(planJob('job', spec), sharing);
  return work.map(({ kind, name, reason }) => `${kind} ${name}: ${reason}`);
}

test('sources, stages with one task and sinks with one writer are listed in order', (t) => {
  t.deepEqual(linesOf(written), [
    'source in.log: one task reads all of a source',
    'stage read: the job gives it one task',
    'sink out.txt: a file has one writer',
  ]);
  const scaledDown = linesOf(written, (stage) => (stage === 2 ? 1 : undefined));
  t.is(scaledDown[2], 'stage count: one task has all keys now, but it can be scaled to 4');
});

test('with several readers and writers, only the ordering of the input remains', (t) => {
  const part = { ...READ, mode: 'ordered', bundled: true };
  const sink = { ...written.sink, connector: { kind: 'kafka' }, writers: { count: 4 } };
  t.deepEqual(linesOf(withFirstStage({ tasks: 3, part }, { sink, names: 'hydfs' })), [
    'source in.log: one task orders the input, and divides it among the tasks of read',
  ]);
});

test('an obstacle is what more tasks would not overcome', (t) => {
  const whole = { ...READ, mode: 'serial', plan: { parallel: false } };
  const query = (partitioning: object) => ({ queries: [{ of: 'job', partitioning }] });
  const cases: [part: object, more: object, obstacle: string | null][] = [
    [{ ...READ, mode: 'serial', reason: 'total needs all' }, {}, 'total needs all'],
    [{ ...READ, mode: 'ordered' }, {}, 'it keeps all records in order'],
    [{ ...READ, mode: 'replicated', reason: 'cheap' }, {}, null],
    [whole, {}, null],
    [
      { ...whole, details: [{ name: 'f', stateful: true }] },
      {},
      'f keeps state in its own variables',
    ],
    [whole, query({ obstacle: 'it has a LIMIT' }), 'it has a LIMIT'],
    [whole, query({ key: ['k'] }), null],
  ];
  for (const [part, more, obstacle] of cases) {
    const spec = withFirstStage({ part }, more);
    t.is(obstacleToTasks(planJob('job', spec), 1), obstacle);
    t.true(linesOf(spec)[1].startsWith(`stage read: ${obstacle ?? ''}`));
  }
});
