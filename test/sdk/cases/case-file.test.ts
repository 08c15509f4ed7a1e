import test from 'ava';
import { parseCases } from './case-file.ts';

const CASE = '# a name\nquery FROM t\ncsv n\nbatch 1\n----\n{"n": 1}\n';

test('Windows line ends and trailing spaces do not change the cases of a file', (t) => {
  const text = `${CASE}\n${CASE}`;
  t.deepEqual(parseCases(text.replaceAll('\n', ' \r\n')), parseCases(text));
});

test('a directive that would be ignored or reordered is refused', (t) => {
  const adding = (line: string) => () => parseCases(CASE.replace('----', `${line}\n----`));
  t.throws(adding('csv m'), { message: /csv is repeated/ });
  t.throws(adding('sample 2'), { message: /sample must come before batch/ });
});
