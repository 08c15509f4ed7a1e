import test from 'ava';
import { plainTerminal, ResultTable } from '../../../src/cli/format/index.ts';

test('columns are aligned in their own order, and values are shown exactly', (t) => {
  const text = new ResultTable(plainTerminal.style, false).render([
    '{"city": "東京", "2024": 9007199254740993, "price": "1.50", "zip": "01067"}',
    '{"city": "a\\u001bb", "2024": null, "price": "120.00", "zip": ""}',
  ]);
  t.deepEqual(text.split('\n'), [
    'city                  2024   price  zip',
    '東京      9007199254740993    1.50  01067',
    'a\\u001bb              NULL  120.00',
    '',
  ]);
});

test('changes show their operation, and the header is repeated only when a column grows', (t) => {
  const table = new ResultTable(plainTerminal.style, true);
  t.is(
    table.render(['{"op":"insert","before":null,"after":{"n":1}}']),
    '(change)  n\ninsert    1\n',
  );
  t.is(table.render(['{"op":"delete","before":{"n":1},"after":null}']), 'delete    1\n');
  t.is(
    table.render(['{"op":"update","before":{"n":9},"after":{"n":10}}']),
    '\n(change)   n\nupdate    10\n',
  );
});
