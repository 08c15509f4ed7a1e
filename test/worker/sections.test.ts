import test from 'ava';
import {
  decodeBinaryBlock,
  decodeBlock,
  decodeTextBlock,
  encodeMessage,
  encodeTextBlock,
  formatTupleId,
  idHiOfFile,
  lineOf,
  MessageKind,
  Messages,
  sourceOf,
  TEXT_TUPLES,
} from '../../src/tuples/index.ts';
import { PartBlocks } from '../../src/worker/tasks/part-blocks.ts';
import { blockOfRecord, firstRecordNumber } from '../../src/worker/tasks/record-numbers.ts';
import { readSections } from '../../src/worker/tasks/sections.ts';

/** Output 0 is a sink, and output 1 a part with three tasks. */
const outputs: Parameters<typeof readSections>[1] = {
  at: (output) => ({ kind: output === 0 ? 'sink' : 'part', name: '', consumers: [] }),
  has: ({ output, task }) => output < 2 && task <= 2 * output,
};

function records(size: number, payload: string): Buffer {
  return encodeMessage({ kind: MessageKind.records, size, payload: Buffer.from(payload) });
}

function section(header: string, bytes: Buffer): Buffer {
  return Buffer.concat([Buffer.from(`${header} ${bytes.length}\n`), bytes]);
}

test('sections are joined by output and task, in order', (t) => {
  const answer = Buffer.concat([
    section('1 2 2', records(2, 'ab')),
    Buffer.from('0 0 0 0\n0 0 1 8\n0 0 1 2\n'),
    section('1 2 1', records(1, 'c')),
  ]);
  const sections = readSections(answer, outputs);
  if (typeof sections === 'string') return t.fail(sections);
  t.deepEqual(
    sections.map(({ output, task, count, bytes, messages }) => {
      return [output, task, count, messages?.list.map(({ payload }) => `${payload}`) ?? `${bytes}`];
    }),
    [
      [1, 2, 3, ['ab', 'c']],
      [0, 0, 1, '0 0 1 2\n'],
    ],
  );
});

test('a malformed section is reported by its header', (t) => {
  const texts = ['hello\n', '0 0 1 9\na\n', '0 0 1 2\nab', '0 0 0 2\na\n', '0 0 3 2\na\n', '0 0 1'];
  for (const answer of [
    ...[...texts, '0 1 1 2\na\n', '1 0 1 2\na\n'].map((text) => Buffer.from(text)),
    section('1 0 3', records(2, 'ab')),
    section('1 0 2', records(2, 'ab').subarray(0, -1)),
    section('1 3 2', records(2, 'ab')),
  ]) {
    t.is(readSections(answer, outputs), `${answer}`.split('\n')[0]);
  }
});

test('a large section is cut into blocks that a channel can carry', (t) => {
  const bytes = Buffer.concat([
    ...new Array<Buffer>(70).fill(records(1000, 'a')),
    ...new Array<Buffer>(40).fill(records(1, 'b'.repeat(99_999))),
  ]);
  const blocks = new PartBlocks({ dataFormat: 4 }).of(new Messages(bytes), 0);
  const decoded = blocks.map((block) => decodeBinaryBlock(block.bytes));
  t.true(Buffer.concat(decoded.map((messages) => messages.bytes)).equals(bytes));
  t.deepEqual(
    decoded.map(({ count }) => count),
    blocks.map(({ count }) => count),
  );
  t.true(blocks.every((block) => block.count <= TEXT_TUPLES && block.bytes.length < 1_200_000));
});

test('a job of data format 3 sends padded lines, which an old node can read', (t) => {
  const blocks = new PartBlocks({});
  const [{ bytes }] = blocks.of(new Messages(Buffer.concat([records(3, 'a'), records(1, 'b')])), 0);
  t.is(Buffer.from(decodeTextBlock(bytes).text).toString(), '\n\na\nb\n');
  t.is(Buffer.from(decodeTextBlock(blocks.endMarker(4)).text).toString(), '\n');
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
