import test from 'ava';
import * as fc from 'fast-check';
import type { InputBatch } from '../../../src/operator/index.ts';
import {
  cutBatch,
  emitLines,
  keepInputs,
  lineAt,
  lineNamedIn,
  spreadLines,
  valuesOf,
} from '../../../src/operator/text/lines.ts';
import { AnswerScanner } from '../../../src/tuples/index.ts';
import { batchOf } from '../support.ts';

const value = fc
  .uint8Array({ maxLength: 9 })
  .map((bytes) =>
    Buffer.from(bytes.map((byte) => (byte === 10 ? 13 : byte % 3 === 0 ? byte : 97))),
  );
const values = fc.array(value, { minLength: 1, maxLength: 12 });

function joined(lines: readonly Buffer[]): Buffer {
  return Buffer.concat(lines.flatMap((line) => [line, Buffer.from('\n')]));
}

test('values become lines without a change of any byte', async (t) => {
  await fc.assert(
    fc.property(values, (lines) => {
      t.true(valuesOf(batchOf(lines)).equals(joined(lines)));
    }),
    { seed: 3 },
  );
});

test('a filter keeps exactly as many inputs as it wrote lines, in order, each with its key', async (t) => {
  await fc.assert(
    fc.property(values, fc.iterator(fc.boolean()), fc.boolean(), (lines, keeps, ended) => {
      const kept = lines.filter(() => keeps.next().value);
      const output = joined(kept);
      const cut = ended || kept.at(-1)?.length === 0 ? output : output.subarray(0, -1);
      const { answers, lineLengths, next } = keepInputs(batchOf(lines), cut, 0);
      const answerLines = answers.toString('latin1').split('\n').slice(0, -1);
      t.deepEqual(
        [...lineLengths],
        answerLines.map(({ length }) => length),
      );
      t.is(lineAt(cut, next), null);
      const passed = [...answers.toString('latin1').matchAll(/^key: k(\d+)$/gm)].map(([, n]) => +n);
      t.deepEqual(
        passed.map((n) => lines[n]),
        kept,
      );
      t.deepEqual(
        passed,
        passed.toSorted((a, b) => a - b),
      );
      t.is(answersIn(answers), lines.length);
    }),
    { seed: 4 },
  );
});

test('a line that is none of the inputs, or out of order, is left over', (t) => {
  const batch = batchOf(['a', 'b', 'c']);
  const left = (output: string) => {
    const text = Buffer.from(output);
    return lineAt(text, keepInputs(batch, text, 0).next)?.toString();
  };
  t.is(left('a\nB\n'), 'B');
  t.is(left('b\na\n'), 'a');
  t.is(left('a\na\n'), 'a');
  t.is(left('\n'), '');
  t.is(left('a\nc'), undefined);
});

/** How many whole answers `text` has, by the scanner of the line protocol. */
function answersIn(text: Buffer): number {
  const scanner = new AnswerScanner();
  scanner.push(text);
  return scanner.mismatch === null ? scanner.answered : -1;
}

test('new lines are spread over the inputs, one answer for each', async (t) => {
  await fc.assert(
    fc.property(values, fc.integer({ min: 1, max: 15 }), (lines, count) => {
      const text = spreadLines(joined(lines), count);
      t.is(answersIn(text), count);
      const seen = text.toString('latin1').split(/^value: /m);
      t.is(seen.length - 1, lines.length);
    }),
    { seed: 5 },
  );
  const text = (output: string, count: number) =>
    spreadLines(Buffer.from(output), count).toString();
  t.is(text('x\ny', 1), 'emit\nkey: x\nvalue: x\nforward\nkey: y\nvalue: y\n');
  t.is(text('x\n', 2), 'forward\nkey: x\nvalue: x\nfilter\n');
  t.is(text('', 2), 'filter\nfilter\n');
});

test('what is said at the end is one answer, or nothing', (t) => {
  t.is(
    emitLines(Buffer.from('3 a\n\n')).toString(),
    'emit\nkey: 3 a\nvalue: 3 a\nemit\nkey: \nvalue: \nfilter\n',
  );
  t.is(emitLines(Buffer.alloc(0)).length, 0);
});

test('the parts of a batch are the batch', (t) => {
  const batch: InputBatch = batchOf(['a', '', 'c', 'd']);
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
    for (const part of parts) t.is(valuesOf(part).toString().split('\n').length, part.count + 1);
  }
});

test('the line at which a program failed is taken from its words', (t) => {
  t.is(lineNamedIn('parse error: Invalid numeric literal at line 31, column 0\n'), 31);
  t.is(lineNamedIn('jq: error (at <stdin>:7): Cannot index array with string "a"\n'), 7);
  t.is(lineNamedIn('bad at -e line 1, <> line 3.\n'), 3);
  t.is(lineNamedIn('grep: Unmatched [\n'), null);
});
