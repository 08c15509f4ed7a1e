import test from 'ava';
import * as fc from 'fast-check';
import type { InputBatch } from '../../../src/operator/index.ts';
import {
  cutBatch,
  joinParts,
  keepInputs,
  lastLines,
  lineNamedIn,
  spreadLines,
  wholeLines,
} from '../../../src/operator/text/lines.ts';
import { BLOCK_TUPLES_MAX } from '../../../src/tuples/index.ts';
import { linesOf } from '../support.ts';

const value = fc
  .uint8Array({ maxLength: 9 })
  .map((bytes) =>
    Buffer.from(bytes.map((byte) => (byte === 10 ? 13 : byte % 3 === 0 ? byte : 97))),
  );
const values = fc.array(value, { minLength: 1, maxLength: 12 });

function joined(lines: readonly Buffer[]): Buffer {
  return Buffer.concat(lines.flatMap((line) => [line, Buffer.from('\n')]));
}

test('a filter keeps exactly as many inputs as it wrote lines, in order, each with its key', async (t) => {
  await fc.assert(
    fc.property(values, fc.iterator(fc.boolean()), fc.boolean(), (lines, keeps, ended) => {
      const kept = lines.filter(() => keeps.next().value);
      const output = joined(kept);
      const cut = ended || kept.at(-1)?.length === 0 ? output : output.subarray(0, -1);
      const { answers, origins } = keepInputs(linesOf(lines), wholeLines(cut));
      t.deepEqual(answers, output);
      const passed = [...origins.inputs];
      t.deepEqual(
        passed.map((n) => lines[n]),
        kept,
      );
      t.deepEqual(
        passed,
        [...new Set(passed)].sort((a, b) => a - b),
      );
      t.true(origins.keepsKeys);
    }),
    { seed: 4 },
  );
});

test('a line that is none of the inputs, or out of order, is left over', (t) => {
  const batch = linesOf(['a', 'b', 'c']);
  const left = (output: string) =>
    output.slice(keepInputs(batch, Buffer.from(output)).answers.length);
  t.is(left('a\nB\n'), 'B\n');
  t.is(left('b\na\n'), 'a\n');
  t.is(left('a\na\n'), 'a\n');
  t.is(left('ab\n'), 'ab\n');
  t.is(left('\n'), '\n');
  t.is(left('a\nc\n'), '');
});

test('new lines are spread over the inputs, and the last input has the rest', (t) => {
  const inputs = (output: string, count: number) => [
    ...spreadLines(Buffer.from(output), count).origins.inputs,
  ];
  t.deepEqual(inputs('x\ny\nz\n', 2), [0, 1, 1]);
  t.deepEqual(inputs('x\n', 2), [0]);
  t.deepEqual(inputs('', 2), []);
});

test('the outputs of a part of a batch stay with the inputs of that part', (t) => {
  const part = (output: string, count: number) => ({
    ...spreadLines(Buffer.from(output), count),
    count,
  });
  const { answers, origins } = joinParts([
    part('a\nb\n', 1),
    part('', 1),
    part('c\n', 2),
    part('d\n', 1),
  ]);
  t.is(answers.toString(), 'a\nb\nc\nd\n');
  t.deepEqual([...origins.inputs], [0, 0, 2, 4]);
});

test('the results of an aggregate are cut into whole lines, by their number and their size', (t) => {
  const counts = (output: string) => {
    const chunks = lastLines(Buffer.from(output));
    t.true(Buffer.concat(chunks.map(({ answers }) => answers)).toString() === output);
    return chunks.map(({ count }) => count);
  };
  t.deepEqual(counts(''), []);
  t.deepEqual(counts('3 a\n\n'), [2]);
  t.deepEqual(counts('a\n'.repeat(BLOCK_TUPLES_MAX + 1)), [BLOCK_TUPLES_MAX, 1]);
  t.deepEqual(counts(`${'a'.repeat(600_000)}\n`.repeat(3)), [2, 1]);
});

test('the parts of a batch are the batch', (t) => {
  const batch: InputBatch = linesOf(['a', '', 'c', 'd']);
  for (const [places, counts] of [
    [[2], [2, 2]],
    [
      [0, 1],
      [1, 3],
    ],
    [
      [2, 5],
      [2, 2],
    ],
    [
      [1, 3],
      [1, 2, 1],
    ],
  ]) {
    const parts = cutBatch(batch, places);
    t.deepEqual(
      parts.map(({ count }) => count),
      counts,
    );
    t.deepEqual(Buffer.concat(parts.map(({ text }) => text)), batch.text);
    for (const part of parts) t.is(part.text.toString().split('\n').length, part.count + 1);
  }
});

test('the line at which a program failed is taken from its words', (t) => {
  t.is(lineNamedIn('parse error: Invalid numeric literal at line 31, column 0\n'), 31);
  t.is(lineNamedIn('jq: error (at <stdin>:7): Cannot index array with string "a"\n'), 7);
  t.is(lineNamedIn('bad at -e line 1, <> line 3.\n'), 3);
  t.is(lineNamedIn('grep: Unmatched [\n'), null);
});
