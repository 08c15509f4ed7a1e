/** A program whose reasons say nothing that a release would recognize must still decide the same. */
import test from 'ava';
import { Workshop } from '../crash/program.ts';
import { checkOutcomes } from './sample.ts';

const REWORDINGS = [
  { file: 'leader/causes.ts', from: "'stopped at a savepoint'", to: "'reworded'" },
  { file: 'leader/causes.ts', from: '`replaced by ', to: '`reworded ' },
  { file: 'leader/only-failed.ts', from: '`nothing got through: ', to: '`reworded: ' },
  {
    file: 'leader/record-report.ts',
    from: '{ reason, cause }',
    to: "{ reason: 'reworded', cause }",
  },
];

test('rewording why a job has ended changes no outcome', async (t) => {
  const workshop = new Workshop();
  t.teardown(() => workshop.close());
  const { command } = await workshop.build(REWORDINGS);
  const names = [
    'sql followed table running query update',
    'sql followed table suspended wide run',
    'sql followed stdout fruitless - run',
    'sql followed file saved - run --from',
    'sql followed file narrow - run',
  ];
  t.regex(await checkOutcomes(t, names, command), /failed: reworded/);
});
