import test from 'ava';
import { planJob } from '../../src/job/index.ts';
import { operatorRemarks } from '../../src/leader/operator-remarks.ts';
import { specOf } from './helpers/specs.ts';

test('a filter that returns nothing is told once, for all tasks together', (t) => {
  const remarksOf = (counts: Readonly<Record<string, number>>): string[] => {
    const done = { in: 3, out: 0, 'paid.in': 3, ...counts };
    const taskRecord = ({ stage }: { stage: number }) =>
      stage === 1 ? { epoch: 1, node: 'a', done } : undefined;
    return operatorRemarks({ plan: planJob('j', specOf(1, [2])), taskRecord });
  };
  t.deepEqual(remarksOf({ 'paid.silent': 1 }), [
    'paid returned nothing for every record, so all were dropped; make its function `return` the new record, or True or False if it is a filter',
  ]);
  t.deepEqual(remarksOf({}), []);
  t.regex(
    remarksOf({ talk: 2 }).join(),
    /^\S+ wrote lines that are not records after its input ended/,
  );
  t.deepEqual(remarksOf({ 'paid.silent': 1, 'paid.in': 0 }), [], 'no record has come so far');
});
