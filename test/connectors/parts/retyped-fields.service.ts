/** A field of an archive takes every kind of value after every other, as a column, a member and an item. */
import { join } from 'node:path';
import test from 'ava';
import { Place } from '../../e2e/helpers/place.ts';
import { testUnless } from '../../helpers/skip.ts';
import { runTool, toolsMissing } from '../parquet/tools.ts';
import { MemoryArchive } from './memory-archive.ts';

/** With the type that a query reports for it. */
type Value = readonly [value: unknown, type: string];
type Nesting = (value: Value) => Value;

const NULL: Value = [null, 'string'];
const WORD: Value = ['word', 'string'];
const OBJECT: Value = [{ a: 1 }, 'struct<a:int64>'];
const VALUES: readonly Value[] = [
  NULL,
  [true, 'boolean'],
  [7, 'int64'],
  [2.5, 'double'],
  WORD,
  ['2026-03-01T10:00:00Z', 'timestamptz'],
  ['a0000000-0000-4000-8000-000000000001', 'uuid'],
  [[1], 'list<int64>'],
  OBJECT,
];
const NESTINGS: readonly Nesting[] = [
  (value) => value,
  ([value, type]) => [{ m: value }, `struct<m:${type}>`],
  ([value, type]) => [[value], `list<${type}>`],
];

/** Undoes what widening may do to a value: turn it into text, and add members that are null. */
function plain(value: unknown): unknown {
  if (typeof value === 'string' && value.startsWith('2026-')) return Date.parse(value);
  if (typeof value === 'string' && /^(?:[[{\d]|true)/.test(value)) return JSON.parse(value);
  if (typeof value !== 'object' || value === null) return value;
  if (Array.isArray(value)) return value.map(plain);
  const members = Object.entries(value).filter(([, member]) => member !== null);
  return Object.fromEntries(members.map(([name, member]) => [name, plain(member)]));
}

/** Three parts. Each column has `first`, then one of all values, and in a new job an object. Each value has its own row. */
async function fill(first: Value, nest: Nesting, writer: 'SQL' | 'Python') {
  const archive = new MemoryArchive();
  const kept: object[] = [];
  for (const part of [0, 1, 2]) {
    if (part === 1) archive.restart();
    else await archive.startRun(writer);
    const values = VALUES.map((second) => nest([first, second, OBJECT][part]));
    const rows = values.map(([value], i) => ({ id: 100 * part + i, [`c${i}`]: value }));
    const types = values.map(([, type], i) => [`c${i}`, type]);
    // Python reports only the types that JSON lacks.
    const reported = types.filter(([, type]) => writer === 'SQL' || /time|uuid/.test(type));
    kept.push(...(await archive.append(rows, Object.fromEntries(reported))));
  }
  return { archive, kept, title: JSON.stringify(nest(first)) };
}

for (const writer of ['SQL', 'Python'] as const) {
  testUnless(toolsMissing, `retyped fields stay readable (${writer})`, async (t) => {
    const place = new Place(t);
    const cases = await Promise.all(
      VALUES.flatMap((first) => NESTINGS.map((nest) => fill(first, nest, writer))),
    );
    for (const [i, { archive }] of cases.entries()) {
      for (const [name, content] of archive.parts) place.write(`${i}/${name}`, content);
    }
    const folders = cases.map((_, i) => place.path(String(i)));
    const read = await runTool<unknown[]>(join(import.meta.dirname, 'union_rows.py'), ...folders);
    for (const [i, { archive, kept, title }] of cases.entries()) {
      if (writer === 'SQL') t.is(kept.length, 3 * VALUES.length, title);
      t.deepEqual(plain(read[i]), plain(kept), `DuckDB, after ${title}`);
      t.deepEqual(plain(await archive.rows()), plain(kept), `RainStorm, after ${title}`);
    }
  });
}

/** Each part comes from another job. */
async function archiveOf(parts: readonly Value[], nest: Nesting): Promise<MemoryArchive> {
  const archive = new MemoryArchive();
  for (const [id, [x, type]] of parts.map(nest).entries()) {
    await archive.startRun('SQL');
    await archive.append([{ id, x }], { x: type });
  }
  return archive;
}

test('objects after strings are read back as objects, and strings as strings', async (t) => {
  const strings = ['word', '', '7', 'null', 'NaN', '"quoted"', ' {"a":1}', '{', 'a\nb'];
  const parts: Value[] = [WORD, OBJECT, [7, 'int64'], NULL];
  for (const text of strings) parts.push([text, 'json']);
  for (const nest of NESTINGS) {
    const rows = parts.map(nest).map(([x], id) => ({ id, x }));
    t.deepEqual(await (await archiveOf(parts, nest)).rows(), rows);
  }
});

testUnless(toolsMissing, 'DuckDB gets JSON unless an earlier part has a word', async (t) => {
  const place = new Place(t);
  const cases: { earlier: Value; read: unknown[] }[] = [
    { earlier: NULL, read: [null, null, { a: 1 }, 'word'] },
    { earlier: ['[2]', 'string'], read: [[2], null, { a: 1 }, 'word'] },
    { earlier: WORD, read: ['word', null, '{"a":1}', 'word'] },
  ];
  const expected: object[][] = [];
  for (const nest of NESTINGS) {
    for (const { earlier, read } of cases) {
      const { parts } = await archiveOf([earlier, NULL, OBJECT, WORD], nest);
      for (const [name, content] of parts) place.write(`${expected.length}/${name}`, content);
      expected.push(read.map((value, id) => ({ id, x: nest([value, 'json'])[0] })));
    }
  }
  const folders = expected.map((_, i) => place.path(String(i)));
  t.deepEqual(await runTool(join(import.meta.dirname, 'union_rows.py'), ...folders), expected);
});
