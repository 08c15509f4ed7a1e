import test from 'ava';
import { parseCases } from './case-file.ts';
import { mismatchOf } from './mismatch.ts';

const CASE = '# a name\nquery FROM t\ncsv n\nbatch 1\n----\n{"n": 1}\n';

test('Windows line ends and trailing spaces do not change the cases of a file', (t) => {
  const text = `${CASE}\n${CASE}`;
  t.deepEqual(parseCases(text.replaceAll('\n', ' \r\n')), parseCases(text));
});

test('a directive that would be ignored or reordered is refused', (t) => {
  const adding = (line: string) => () => parseCases(CASE.replace('----', `${line}\n----`));
  t.throws(adding('csv m'), { message: /csv is repeated/ });
  t.throws(adding('sample 2'), { message: /sample must come before batch/ });
  t.throws(adding('refused never'), { message: /refused must follow edit/ });
  t.throws(adding('table a'), { message: /csv must come after table/ });
  t.throws(adding('edit FROM t\nreplay'), { message: /cannot be replayed/ });
});

test('a row in another sink and a missing warning are mismatches', (t) => {
  const [{ expected }] = parseCases('# a name\nquery FROM t\n----\nsink a\n{}\nwarning late');
  const outcome = {
    kind: 'rows' as const,
    sinks: { a: ['{}'] },
    rejected: 0,
    warnings: 'too late',
  };
  t.is(mismatchOf(outcome, expected), null);
  t.not(mismatchOf({ ...outcome, sinks: { b: ['{}'] } }, expected), null);
  t.not(mismatchOf({ ...outcome, warnings: '' }, expected), null);
});
