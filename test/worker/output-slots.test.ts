import test from 'ava';
import { parseJobFile, planJob } from '../../src/job/index.ts';
import { evenSlots } from '../../src/tuples/index.ts';
import { OutputSlots } from '../../src/worker/channels/output-slots.ts';

test('a task routes by the new tables of two consumers that are rescaled at the same time', (t) => {
  const stage = (name: string, from: string[]) => ({
    name,
    from,
    run: 'x',
    type: 'transform',
    tasksMax: 2,
  });
  const stages = [
    stage('a', ['source']),
    stage('b', ['a']),
    stage('c', ['a']),
    stage('d', ['b', 'c']),
  ];
  const file = JSON.stringify({
    name: 'j',
    sources: [{ file: 'in' }],
    stages,
    sink: { file: 'out' },
  });
  const plan = planJob('job', parseJobFile(file, 'job.json', '/'));
  const slots = new OutputSlots({ plan, stage: 1, ports: [], assigned: [] });
  const table = evenSlots(2, 2).tasks;
  slots.take({ stage: 2, version: 2, table });
  slots.take({ stage: 3, version: 2, table });
  t.deepEqual([slots.routes.slots, slots.routes.also?.[0].slots], [table, table]);
});
