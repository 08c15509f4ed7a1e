import test from 'ava';
import {
  decodeBlock,
  decodeTextBlock,
  encodeTextBlock,
  formatTupleId,
  idHiOfFile,
  lineOf,
  sourceOf,
  TEXT_TUPLES,
} from '../../src/tuples/index.ts';
import { blockOfRecord, firstRecordNumber } from '../../src/worker/tasks/record-numbers.ts';
import { opaqueBlocks, readSections } from '../../src/worker/tasks/sections.ts';

test('sections are joined by output and task, in order', (t) => {
  const sections = readSections(
    Buffer.from('1 2 2 4\na\nb\n0 0 0 0\n0 0 1 8\n0 0 1 2\n1 2 1 2\nc\n'),
  );
  if (typeof sections === 'string') return t.fail(sections);
  t.deepEqual(
    sections.map(({ output, task, count, text }) => [
      output,
      task,
      count,
      Buffer.from(text).toString(),
    ]),
    [
      [1, 2, 3, 'a\nb\nc\n'],
      [0, 0, 1, '0 0 1 2\n'],
    ],
  );
});

test('a malformed section is reported by its header', (t) => {
  for (const text of [
    'hello\n',
    '0 0 1 9\na\n',
    '0 0 1 2\nab',
    '0 0 0 2\na\n',
    '0 0 3 2\na\n',
    '0 0 1',
  ]) {
    t.is(readSections(Buffer.from(text)), text.split('\n')[0]);
  }
});

test('a large section is cut into blocks that a channel can carry', (t) => {
  const lines = [
    ...new Array<string>(70_000).fill('a\n'),
    ...new Array<string>(40).fill(`${'b'.repeat(99_999)}\n`),
  ];
  const text = Buffer.from(lines.join(''));
  const blocks = opaqueBlocks({ text, count: lines.length }, 0);
  const decoded = blocks.map(({ bytes }) => decodeTextBlock(bytes));
  t.true(Buffer.concat(decoded.map((block) => block.text)).equals(text));
  t.deepEqual(
    decoded.map(({ valueEnds }) => valueEnds.length),
    blocks.map(({ count }) => count),
  );
  t.true(blocks.every(({ count, bytes }) => count <= TEXT_TUPLES && bytes.length < 1_200_000));
});

test('the line of a batch, plus an index, names the record in any file of its source', (t) => {
  const hi = idHiOfFile(1, 70_000);
  const blocks = [
    [{ source: 1, first: 2 ** 33 + 5 }, `b:${2 ** 33 + 6}`],
    [{ source: sourceOf(hi), first: lineOf(hi, 5) }, 'b[70000]:6'],
  ] as const;
  for (const [start, id] of blocks) {
    const text = Buffer.from('x\ny\n');
    const block = decodeBlock(encodeTextBlock({ ...start, count: 2, keyPrefix: text, text }));
    const { idHi, idLo, keyEnds, valueEnds, keys, values } = block;
    const columns = { count: 2, fan: null, idHi, idLo, keyEnds, valueEnds, keys, values };
    const line = firstRecordNumber(block) ?? Number.NaN;
    t.is(formatTupleId(['a', 'b'], blockOfRecord(1, line + 1), 0), id);
    t.is(firstRecordNumber(columns), line);
    t.is(firstRecordNumber({ ...columns, idLo: Uint32Array.of(5, 7) }), undefined);
  }
});
