import test from 'ava';
import * as fc from 'fast-check';
import type { LogFormat, SinkFormat } from '../../src/job/index.ts';
import {
  decodeRecord,
  encodeRecord,
  formatSink,
  verbatimAppends,
} from '../../src/kernels/index.ts';
import { anyCharacter } from '../helpers/any-character.ts';
import { answerText, type Output, outputsOf, type Reply, reply } from './replies.ts';
import { withoutSurrogates, withSurrogates } from './surrogates.ts';
import { lineBytes } from './tuples.ts';

const latin1 = (bytes: Buffer): string => bytes.toString('latin1');

function csv(bytes: Buffer): string {
  const text = latin1(bytes);
  return /[",\r]/.test(text) ? `"${text.replaceAll('"', '""')}"` : text;
}

function tsv(bytes: Buffer): string {
  return latin1(bytes).replaceAll('\\', '\\\\').replaceAll('\t', '\\t').replaceAll('\r', '\\r');
}

function json({ key, value }: Output): string {
  const line = JSON.stringify({ key: withSurrogates(key), value: withSurrogates(value) });
  return latin1(Buffer.from(line));
}

/** Each format with strings, a byte a character. */
const slowly: Readonly<Record<SinkFormat, (output: Output) => string>> = {
  kv: ({ key, value }) => `${latin1(key)}: ${latin1(value)}`,
  value: ({ value }) => latin1(value),
  tsv: ({ key, value }) => `${tsv(key)}\t${tsv(value)}`,
  csv: ({ key, value }) => `${csv(key)},${csv(value)}`,
  json,
};

function linesOf(replies: readonly Reply[], format: SinkFormat): string {
  const answers = Buffer.concat(replies.map(answerText));
  const result = formatSink({ answers, count: replies.length, skip: 0, format });
  if (result.kind !== 'ok') throw new Error(result.line);
  return latin1(Buffer.from(result.bytes));
}

/** Bytes that formats care about, more often than chance would have it. */
const tricky = fc
  .array(
    fc.oneof(
      fc.constantFrom(
        '"',
        ',',
        '\t',
        '\r',
        '\\',
        '\0',
        '\x1f',
        '\x7f',
        '\u2028',
        '\ufeff',
        'é',
        '𝄞',
      ),
      fc.string({ unit: anyCharacter }),
    ),
    { maxLength: 6 },
  )
  .map((parts) => Buffer.from(parts.join('').replaceAll('\n', '')));

/** Fragments of UTF-8 sequences, legal and not. */
const fragments = fc
  .array(
    fc.constantFrom(
      0x41,
      0x80,
      0xbf,
      0xc0,
      0xc2,
      0xe0,
      0xa0,
      0x9f,
      0xed,
      0xef,
      0xf0,
      0x90,
      0x8f,
      0xf4,
      0xf5,
    ),
    {
      maxLength: 8,
    },
  )
  .map((bytes) => Buffer.from(bytes));

const field = fc.oneof(tricky, fragments, lineBytes(10));
const forward = fc.record({ key: field, value: field }).map((last): Reply => ({ emits: [], last }));

for (const format of ['kv', 'value', 'tsv', 'csv', 'json'] as const) {
  test(`${format} lines are what the format says`, async (t) => {
    await fc.assert(
      fc.property(fc.array(fc.oneof(forward, reply), { maxLength: 8 }), (replies) => {
        const lines = replies.flatMap(outputsOf).map((output) => `${slowly[format](output)}\n`);
        t.is(linesOf(replies, format), lines.join(''));
      }),
      { seed: 1, numRuns: 250 },
    );
  });
}

test('every pair of bytes can be read back from json', (t) => {
  const replies: Reply[] = [];
  for (let first = 0x80; first < 0x100; first++) {
    for (const second of [0x22, 0x41, 0x7f, 0x80, 0x8f, 0x90, 0x9f, 0xa0, 0xbf, 0xc2, 0xff]) {
      const value = Buffer.from([first, second, 0x80, 0x80]);
      replies.push({ emits: [], last: { key: Buffer.alloc(0), value } });
    }
  }
  const lines = Buffer.from(linesOf(replies, 'json'), 'latin1').toString().trimEnd().split('\n');
  const values = lines.map((line) => withoutSurrogates(JSON.parse(line).value));
  t.deepEqual(
    values,
    replies.flatMap(outputsOf).map(({ value }) => value),
  );
});

test('the key of a table is taken from the value, in every format', (t) => {
  const answers = Buffer.from(
    'forward\nkey: 0\nvalue: {"city":"a\\tb","n":1}\nforward\nkey: 1\nvalue: {"n":2}\n',
  );
  for (const format of ['kv', 'value', 'tsv', 'csv', 'json'] as const) {
    const args = { answers, count: 2, skip: 0, format, log: 'keyed' } as const;
    const result = formatSink({ ...args, keyBy: ['city'] });
    if (result.kind !== 'ok') return t.fail(result.line);
    const plain = linesOf(
      [
        {
          emits: [],
          last: { key: Buffer.from('0'), value: Buffer.from('{"city":"a\\tb","n":1}') },
        },
        { emits: [], last: { key: Buffer.from('1'), value: Buffer.from('{"n":2}') } },
      ],
      format,
    ).split('\n');
    t.deepEqual(latin1(Buffer.from(result.bytes)).split('\n'), [
      `a\\tb\t${plain[0]}`,
      `\t${plain[1]}`,
      '',
    ]);
    t.deepEqual(result.missing, [1]);
  }
});

test('lines and filtered inputs are counted', (t) => {
  const answers = Buffer.from(
    'filter\nemit\nkey: a\nvalue: 1\nforward\nkey: a\nvalue: 2\nemit\nkey: b\nvalue: 3\nfilter\nfilter\n',
  );
  t.like(formatSink({ answers, count: 4, skip: 0, format: 'kv' }), { lines: 3, filtered: 2 });
});

test('control lines get the form of the log, and types are declared once for each run', (t) => {
  const logged = (text: string, log: LogFormat, controls = true): [number, string] => {
    const answers = Buffer.from(text, 'latin1');
    const args = { answers, count: 1, skip: 0, form: 'records', format: 'value' } as const;
    const result = formatSink({ ...args, log, controls, keyBy: ['id'] });
    if (result.kind !== 'ok') throw new Error(result.line);
    return [result.lines, Buffer.from(result.bytes).toString('latin1')];
  };
  t.deepEqual(logged('\xffB\n\xffTt\n{"id":1}\n\xffD{"id":2}\n\xffT\n\xffX\n\xffE\n', 'keyed'), [
    3,
    '\\B\n\\Tt\n1\t{"id":1}\n\\D2\t{"id":2}\n\\X\n\\E\n\\T\n',
  ]);
  t.deepEqual(logged('\xffTt\t{"id":1}\n\xffC2,13\n', 'keyed'), [
    1,
    '\\Tt\n1\t{"id":1}\n\\T\n\\C2,13\n',
  ]);
  const forwarded = '\xffTt\ta\n\xffTt\t\xff\xffb\nc\n\xffE\n';
  t.deepEqual(logged(forwarded, 'controlled'), [3, '\xffTt\na\n\xff\xffb\n\xffT\nc\n\xffE\n']);
  t.deepEqual(logged(forwarded, 'plain'), [3, 'a\n\xffb\nc\n']);
  t.deepEqual(logged('\xffX\n', 'controlled', false), [1, '\xff\xffX\n']);
});

test('a log without the text of its keys keeps its deletions and moves', (t) => {
  const answers = Buffer.from('\xffD{"id":1}\n\xffM{"id":2}\n{"id":3}\n', 'latin1');
  const args = { answers, count: 1, skip: 0, form: 'records', format: 'value' } as const;
  const result = formatSink({
    ...args,
    log: 'keyed',
    controls: true,
    keyBy: ['id'],
    omitsKeys: true,
  });
  if (result.kind !== 'ok') throw new Error(result.line);
  t.is(latin1(Buffer.from(result.bytes)), '\\D\t{"id":1}\n\\M\t{"id":2}\n\t{"id":3}\n');
});

test('the copy of many results in the task log is smaller, and reads back the same', (t) => {
  const answers = Buffer.from(Array.from({ length: 5000 }, (_, id) => `{"id": ${id}}\n`).join(''));
  const args = { answers, count: 1, skip: 0, form: 'records', format: 'value' } as const;
  const result = formatSink({ ...args, compressesCopy: true });
  if (result.kind !== 'ok') throw new Error(result.line);
  const { bytes: block, compressed } = result;
  const outputs = [{ consumer: 0, firstSeq: 1, count: 1, block, compressed }];
  const record = Buffer.concat(
    encodeRecord({ kind: 'batch', inputs: [], outputs, dead: [], keep: [] }),
  );
  t.true(record.length < answers.length / 2);
  t.true(answers.equals(decodeRecord(record).outputs[0].block));
});

const MANY_LINES = Buffer.from(
  Array.from({ length: 3000 }, (_, id) => `{"é":"${'x'.repeat(id % 1500)}"}\n`).join(''),
);
const VERBATIM = { form: 'records', format: 'value' } as const;

test('a large answer is cut into appends that have the lines of the kernel', (t) => {
  const answers = Buffer.from(MANY_LINES);
  const appends = verbatimAppends(answers, VERBATIM);
  const whole = formatSink({ ...VERBATIM, answers, count: 1, skip: 0 });
  if (whole.kind !== 'ok') throw new Error(whole.line);
  answers.fill(0); // the task reuses this memory
  t.is(appends.length, 3);
  t.true(Buffer.concat(appends.map(({ bytes }) => bytes)).equals(whole.bytes));
  for (const { count, bytes } of appends) {
    const lines = Buffer.from(bytes).toString().split('\n');
    t.is(lines.pop(), '');
    t.is(count, lines.length);
  }
});

test('an answer that is small, or needs a check or formatting, is left to the kernel', (t) => {
  const needs = [
    { form: 'pairs' },
    { form: 'values' },
    { format: 'csv' },
    { log: 'keyed' },
    { objectsOnly: true },
    { formulaColumns: [] },
    { expectedColumns: ['a'] },
    { undecidedColumns: ['a'] },
  ] as const;
  for (const need of needs) t.is(verbatimAppends(MANY_LINES, { ...VERBATIM, ...need }).length, 0);
  const withControl = Buffer.concat([MANY_LINES, Buffer.from('\xffE\n', 'latin1')]);
  t.is(verbatimAppends(withControl, VERBATIM).length, 0);
  t.is(verbatimAppends(Buffer.from('{}\n'), VERBATIM).length, 0);
});

test('equal numbers and equal instants are one key, unless keys are text', (t) => {
  const keysOf = (types: string, values: readonly string[], keysByValue = true): string[] => {
    const lines = [`\xffT${types}`, ...values.map((value) => `{"k": ${value}}`), '\xffT'];
    const answers = Buffer.from(`${lines.join('\n')}\n`, 'latin1');
    const args = { answers, count: 1, skip: 0, form: 'records', format: 'value' } as const;
    const result = formatSink({ ...args, log: 'keyed', controls: true, keyBy: ['k'], keysByValue });
    if (result.kind !== 'ok') throw new Error(result.line);
    return latin1(Buffer.from(result.bytes)).match(/^.*(?=\t)/gm) ?? [];
  };
  const numbers = ['20.0', '2e1', '-0.0', '-0.50', '1.5e-3', '9007199254740993.0', '"1.0"', 'null'];
  t.is(keysOf('', numbers).join(), '20,20,0,-0.5,0.0015,9007199254740993,1.0,null');
  t.deepEqual(keysOf('', ['20.0'], false), ['20.0']);
  const local = '2025-03-01T01:00:00.000007+05:30';
  t.deepEqual(keysOf('{"k":"timestamptz"}', [`"${local}"`]), ['2025-02-28T19:30:00.000007+00:00']);
  t.deepEqual(keysOf('', [`"${local}"`]), [local]);
});
