/** Which streams may share their keys among tasks that come and go, and what the others are told. */
import test from 'ava';
import { parseJobFile } from '../../../src/job/index.ts';
import { movingStates } from '../../../src/node/jobs/moving-states.ts';

type Steps = Parameters<typeof movingStates>[2];

const step = (kind: Steps[number]['kind'], name: string): Steps[number] => {
  return { kind, name, names: [], columns: [], window: false, stateful: false };
};
const total = { ...step('aggregate', 'total'), key: ['city'], names: ['city'] };
const filter = step('filter', 'paid');

function jobOf(more = '', source = '{ file: a }') {
  return parseJobFile(
    `sources: [${source}]\nstages: [{ name: s, type: aggregate, run: s.py, ${more} }]\nsink: { file: out }`,
    'job.yaml',
    '/',
  );
}

test('totals by a field can move, also behind filters and in front of other steps', (t) => {
  const steps = [filter, total, step('transform', 'shown')];
  const can = { keyBy: ['city'], movesState: true, times: 'own' };
  t.deepEqual(movingStates(jobOf('tasksMax: 4'), 0, steps), can);
  t.deepEqual(movingStates({ ...jobOf(), autoscale: 'auto' }, 0, steps), can);
  t.is(movingStates(jobOf(), 0, steps), null, 'nobody has asked for more tasks');
});

test('windows can move by any key, behind any steps and for several sources', (t) => {
  const windows = { ...total, key: null, names: ['city', 'start', 'end'], window: true };
  const steps = [step('transform', 'clean'), windows, step('batch', 'stored')];
  const can = { keyBy: [], movesState: true, times: 'taken' };
  t.deepEqual(movingStates(jobOf('tasksMax: 4', '{ file: a }, { file: b }'), 0, steps), can);
  t.is(movingStates({ ...jobOf(), autoscale: 'advise' }, 0, steps), null);
});

test('what several tasks would change stays in one, and the reason is told', (t) => {
  const windows = { ...total, key: null, names: ['start', 'end'], window: true };
  const cases: readonly (readonly [Steps, RegExp])[] = [
    [[windows], /^the key of total is the same for all records$/],
    [[step('transform', 'clean'), total], /^clean may change the key of total$/],
    [[total, { ...total, name: 'sums' }], /^sums needs the results of all keys$/],
    [[{ ...total, key: null }], /^the key of total is not a field$/],
    [[{ ...total, key: null, names: [] }], /^the key of total is the same for all records$/],
  ];
  for (const [steps, reason] of cases) {
    t.regex(String(movingStates(jobOf('tasksMax: 4'), 0, steps)), reason);
    t.is(movingStates({ ...jobOf(), autoscale: 'auto' }, 0, steps), null);
  }
  const two = (more: string) => jobOf('tasksMax: 4', `{ file: a ${more} }, { file: b ${more} }`);
  t.is(movingStates(two(''), 0, [total]), 'its sources must be read in order');
  t.like(movingStates(two(', follow: true'), 0, [total]), { movesState: true });
});
