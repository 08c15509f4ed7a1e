/** Samples of `outcomes.txt`, and the rules for its lines. `npm run soak:outcomes` checks all of them. */
import test from 'ava';
import { fault } from '../../src/core/index.ts';
import {
  corrected,
  nameOf,
  parseCorrections,
  parseRow,
  readCorrections,
  readTable,
} from './combination.ts';
import { uncoveredPairs } from './coverage.ts';
import { errorCodeIn } from './error-code.ts';
import { checkOutcomes } from './sample.ts';

test('the table of outcomes has each combination once, and every pair of the main values', (t) => {
  const table = corrected(readTable(), readCorrections());
  t.is(table.length, readTable().length);
  for (const { combination, outcome } of table) t.regex(outcome, /^\d/, nameOf(combination));
  t.deepEqual(uncoveredPairs(table.map(({ combination }) => combination)), []);
});

test('a correction of an outcome must change a recorded one, and give a reason', (t) => {
  const line = 'sql bounded file none - run =>';
  const apply = (text: string) => corrected([parseRow(`${line} 0`)], parseCorrections(text));
  t.deepEqual(apply(`# why\n${line} 2`), [parseRow(`${line} 2`)]);
  t.throws(() => apply(`# why\n${line} 0`), { message: /needs no correction/ });
  t.throws(() => apply(`# why\n\n${line} 2`), { message: /no reason/ });
  t.throws(() => apply(`# why\n${line} 2\n${line} 3`), { message: /twice/ });
  t.throws(() => apply('# why\npy bounded file none - run => 2'), { message: /not recorded/ });
});

test('the code of an error is found by its message', (t) => {
  const printed = ({ message }: Error) => `job q starts\nrainstorm: ${message}\n`;
  const failure = fault('JOB_FAILED', { name: 'q', reason: 'one\ntwo' });
  t.is(errorCodeIn(printed(failure)), 'JOB_FAILED');
  t.is(errorCodeIn(printed(fault('USAGE', { problem: 'no such flag' }))), 'USAGE');
  t.is(errorCodeIn('job q starts\n'), null);
});

test.serial('a refusal, a resumption and a new version have their recorded outcomes', async (t) => {
  await checkOutcomes(t, [
    'sql followed table suspended option run',
    'sql followed table suspended - run',
    'sql followed table suspended query run',
  ]);
});

const LONG_SAMPLES = {
  'finished jobs': [
    'sql bounded appended finished - run',
    'sql bounded appended finished - run --overwrite',
    'py bounded appended finished - run --overwrite',
    'sql bounded file finished output run',
    'sql bounded user none - run',
  ],
  'edited steps': [
    'step followed table running step update',
    'step followed table suspended step run --keep-state',
    'step followed table suspended step retry',
    'after gone table suspended step run',
  ],
  'appended tables': [
    'sql followed appended suspended - run --restart',
    'sql followed appended running query update --overwrite',
  ],
  'lost input and savepoints': [
    'sql gone table running query update',
    'sql gone table suspended - run --restart',
    'py followed table advanced - run --from --restart',
  ],
};

for (const [topic, names] of Object.entries(LONG_SAMPLES)) {
  test.serial(`${topic} have their recorded outcomes`, async (t) => {
    await checkOutcomes(t, names);
  });
}
