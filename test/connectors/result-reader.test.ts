import test from 'ava';
import { ResultReader, resultBlocks } from '../../src/connectors/index.ts';
import { LatestLines, putLine } from '../../src/kernels/index.ts';
import { parseLog } from './result-blocks.ts';

const bytes = (text: string): Buffer => Buffer.from(text, 'latin1');

test('a block gives the operation, key, types and value of each result', (t) => {
  const log = '\\B\n\\\\D\tone\n\\Tdate\nb\ttwo\n\\Mb\t{"id": "b"}\nc\tthree\n\\T\n\\X\n\\E\n';
  const block = parseLog(log, 'keyed');
  const rows = block
    .records()
    .map((value, i) => [block.operationAt(i), `${block.keyAt(i)}`, block.typesAt(i), `${value}`]);
  t.deepEqual(rows, [
    ['put', '\\\\D', '', 'one'],
    ['put', 'b', 'date', 'two'],
    ['delete', 'b', 'date', '{"id": "b"}'],
    ['put', 'c', 'date', 'three'],
    ['truncate', '', '', ''],
  ]);
  t.is(Buffer.from(block.lines(0, 2)).toString(), 'one\ntwo\n');
  t.true(block.isMoveAt(2));
  const rest = block.without(new Set([0, 3]));
  t.deepEqual(rest.typeRuns, [
    { from: 0, to: 2, types: 'date' },
    { from: 2, to: 3, types: '' },
  ]);
  t.deepEqual([rest.operationAt(1), rest.isMoveAt(1)], ['delete', false]);
});

test('a result that starts with the mark is escaped, except in a plain log', (t) => {
  const log = bytes('\xff\xffB\n\xffB\nb\n');
  t.deepEqual(parseLog(log, 'controlled').records(), [bytes('\xffB'), bytes('b')]);
  t.deepEqual(Buffer.from(parseLog(log, 'plain').lines()), log);
});

test('a transaction is one batch, and is withheld until it ends', (t) => {
  const reader = new ResultReader('controlled', { offset: 0 });
  const limits = { bytes: 1000, records: 2 };
  reader.add(bytes('a\n\xffB\nb\nc\n\xffB\nd\n'));
  t.is(reader.cut(limits), 2);
  reader.drop(2);
  t.deepEqual([reader.cut(limits), reader.isFull(limits), reader.openBytes], [null, false, 12]);
  reader.add(bytes('\xff'));
  reader.add(bytes('E\ne\n'));
  t.deepEqual(
    reader
      .before(reader.cut(limits) ?? 0)
      .records()
      .map(String),
    ['b', 'c', 'd'],
  );
  t.deepEqual(reader.drop(reader.cutAnywhere(limits) ?? 0), { offset: 12, inTransaction: true });
});

test('a table forgets deleted keys, and keeps the types of the others', async (t) => {
  const table = new LatestLines();
  const keys = Array.from({ length: 3000 }, (_, i) => `k${i}`);
  table.add(bytes(`gone\t0\n\\X\n\\Tdate\nb\t1\n\\T\n${keys.map((k) => `${k}\t2\n`).join('')}`));
  table.add(bytes(`${keys.map((k) => `\\D${k}\t{}\n`).join('')}\\Dnone\t{}\nk2999\t3\na\t4\n`));
  t.is(table.size, 3);
  t.is(Buffer.concat([...table.pieces()]).toString(), '4\n1\n3\n');
  const [block] = await Array.fromAsync(resultBlocks(table.pieces({ keyed: true }), 'keyed'));
  t.deepEqual(
    block.typeRuns.map(({ types }) => types),
    ['', 'date', ''],
  );
});

test('a rejected result is logged again with its types, and a rejected deletion is shown as one', (t) => {
  const rejected = parseLog(bytes('\xffTdate\n\xff\xffa\n\xffT\n'), 'controlled');
  const { types = '' } = rejected.letterAt(0);
  const log = Buffer.concat([putLine(rejected.at(0), 'controlled', types), bytes('b\n')]);
  const again = parseLog(log, 'controlled');
  t.deepEqual(
    [again.records(), again.typesAt(0), again.typesAt(1)],
    [[bytes('\xffa'), bytes('b')], 'date', ''],
  );
  t.deepEqual(parseLog('\\D7\t{"id": 7}\n', 'keyed').letterAt(0), { value: 'Delete({"id": 7})' });
});

test('a cut inside a transaction does not separate a moved row from its put', (t) => {
  const reader = new ResultReader('keyed', { offset: 0 });
  const operations = () => {
    const block = reader.before(reader.cutAnywhere({ bytes: 1000, records: 2 }) ?? 0);
    return block.records().map((_, i) => block.operationAt(i));
  };
  reader.add(bytes('\\B\n1\ta\n\\M2\tb\n'));
  t.deepEqual(operations(), ['put']);
  reader.add(bytes('\\Tdate\n3\tb\n4\tc\n'));
  t.deepEqual(operations(), ['put', 'delete', 'put']);
});
