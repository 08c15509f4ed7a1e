import test from 'ava';
import { resultCount } from '../../src/leader/index.ts';

test('the results of a job include those that it wrote before an edit added an output', (t) => {
  const edited = (delivery: object, hasOneOutput = false) => [
    { counts: { out: 3000 } },
    { counts: { out: hasOneOutput ? 3000 : 3500, sent2: 500, sent3: 500 } },
    { counts: { out: 500, ...delivery }, formerWriter: { stage: 1, hasOneOutput } },
    { counts: { out: 500 }, from: [1] },
  ];
  t.is(resultCount(edited({}, true)), 3500);
  t.is(resultCount(edited({})), 3500);
  t.is(resultCount(edited({ delivered: 2998, rejected: 2 })), 3498);
});
