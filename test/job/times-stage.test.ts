/** The stage in front of windows that several tasks share. */
import test from 'ava';
import { withoutTimes } from '../../src/format-2/index.ts';
import { parseJobFile, planJob, withTimesStages, writtenStage } from '../../src/job/index.ts';

const stage = (name: string) => `{ name: ${name}, type: aggregate, run: ${name}.py, tasks: 2 }`;
const { stages, ...job } = parseJobFile(
  `sources: [{ file: a }]\nstages: [${['clean', 'hours', 'hours-times', 'top'].map(stage)}]\nsink: { file: out }`,
  'job.yaml',
  '/',
);
const resolved = stages.map((each) => {
  return each.name === 'hours' ? { ...each, movesState: true, times: 'taken' as const } : each;
});

test('one task in front gives the times, and both do what the job file has at one place', (t) => {
  const found = withTimesStages(resolved);
  t.deepEqual(
    found.map(({ name, run, tasks, times }) => [name, run, tasks, times]),
    [
      ['clean', 'clean.py', 2, 'own'],
      ['hours-times2', 'hours.py', 1, 'given'],
      ['hours', 'hours.py', 2, 'taken'],
      ['hours-times', 'hours-times.py', 2, 'own'],
      ['top', 'top.py', 2, 'own'],
    ],
  );
  t.deepEqual(
    found.map((_, i) => writtenStage(found, i + 1)),
    [1, 2, 2, 3, 4],
  );
  const { edges } = planJob('j', { ...job, stages: found });
  t.deepEqual(
    edges.map(({ from, to }) => `${from}-${to}`),
    ['0-1', '1-2', '2-3', '3-4', '4-5'],
  );
});

test('a longest name leaves room for the other one', (t) => {
  const name = 'h'.repeat(64);
  const [first] = withTimesStages([{ ...resolved[1], name }]);
  t.is(first.name, `${'h'.repeat(58)}-times`);
});

test('a dead letter shows the record, not the line that has its times', (t) => {
  const letter = {
    stage: 'hours',
    key: '17',
    value: '17,["DE",5,7,{"country":"DE","price":"x"},1]',
  };
  const shown = { ...letter, key: 'DE', value: '{"country":"DE","price":"x"}' };
  t.deepEqual(withoutTimes(letter, resolved), shown);
  const odd = {
    ...letter,
    value: String.raw`17,[["a,1,2,\"]",NaN],-5,7,[{"n":12345678901234567890},1]]`,
  };
  t.like(withoutTimes(odd, resolved), {
    key: String.raw`["a,1,2,\"]",NaN]`,
    value: '[{"n":12345678901234567890},1]',
  });
  t.is(withoutTimes({ ...letter, value: '17,[5,5,7,"to be"]' }, resolved).value, 'to be');
  for (const other of [{ stage: 'top' }, { value: '17,"gASV"' }]) {
    t.deepEqual(withoutTimes({ ...letter, ...other }, resolved), { ...letter, ...other });
  }
});
