/** The lines of a Unix filter commit as the same bytes as the answers of the line protocol that mean the same. */
import test from 'ava';
import * as fc from 'fast-check';
import { commit, formatSink, ingest } from '../../src/kernels/index.ts';
import { decodeBlock, encodeBlock, encodeTextBlock, evenSlots } from '../../src/tuples/index.ts';

const FIRST = 95;
const PREFIX = '=in.txt:';
const line = fc.constantFrom('', 'a', 'a,b', '=1+1', '"q"\t', '{"a":1}', '\xff{"a":1}', 'köln');
/** The outputs of each input. */
const outputs = fc.array(fc.array(line, { maxLength: 3 }), { minLength: 1, maxLength: 12 });

/** The same answers in both forms, to the inputs of a block from `skip` on. */
function bothForms(given: string[][], keepsKeys: boolean, skip: number, isText: boolean) {
  const count = given.length;
  const text = Buffer.from('input\n'.repeat(skip + count));
  const keyPrefix = Buffer.from(PREFIX);
  const lines = encodeTextBlock({ count: skip + count, source: 0, first: FIRST, keyPrefix, text });
  const block = isText ? lines : encodeBlock(decodeBlock(lines));
  let pairs = '';
  const inputs: number[] = [];
  for (const [input, values] of given.entries()) {
    if (values.length === 0) pairs += 'filter\n';
    for (const [step, value] of values.entries()) {
      const key = keepsKeys ? `${PREFIX}${FIRST + skip + input}` : value;
      pairs += `${step < values.length - 1 ? 'emit' : 'forward'}\nkey: ${key}\nvalue: ${value}\n`;
      inputs.push(input);
    }
  }
  const answers = Buffer.from(
    given
      .flat()
      .map((value) => `${value}\n`)
      .join(''),
    'latin1',
  );
  const origins = { inputs: Uint32Array.from(inputs), keepsKeys };
  return {
    pairs: { block, skip, count, form: 'pairs', answers: Buffer.from(pairs, 'latin1') },
    values: { block, skip, count, form: 'values', answers, origins },
  } as const;
}

const forms = fc
  .tuple(outputs, fc.boolean(), fc.nat(6), fc.boolean())
  .map((drawn) => bothForms(...drawn));

test('lines get the ids, keys and tasks that the same pairs get', async (t) => {
  const keyBy = fc.constantFrom([], [0]);
  const property = fc.property(forms, keyBy, keyBy, ({ pairs, values }, first, second) => {
    const stage = { consumers: 3, slots: evenSlots(3, 1).tasks };
    const routes = { ...stage, keyBy: first, also: [{ ...stage, keyBy: second }] };
    t.deepEqual(commit({ ...values, ...routes }), commit({ ...pairs, ...routes }));
  });
  await fc.assert(property, { seed: 1, numRuns: 200 });
});

test('lines are written to every kind of sink as the same pairs are', async (t) => {
  const sink = fc.record(
    {
      format: fc.constantFrom('kv', 'value', 'tsv', 'csv', 'json', 'parquet'),
      log: fc.constantFrom('plain', 'keyed', 'controlled'),
      formulaColumns: fc.constant([]),
      objectsOnly: fc.boolean(),
    },
    { requiredKeys: ['format', 'log'] },
  );
  const property = fc.property(forms, sink, ({ pairs, values }, shape) => {
    t.deepEqual(formatSink({ ...values, ...shape }), formatSink({ ...pairs, ...shape }));
  });
  await fc.assert(property, { seed: 2, numRuns: 1000 });
});

test('a Unix filter gets no value with a line break', (t) => {
  const run = { count: 2, source: 0, first: 0, keyPrefix: Buffer.from('k') };
  const columns = decodeBlock(encodeTextBlock({ ...run, text: Buffer.from('abc\nd\n') }));
  columns.values.set(Buffer.from('a\nc'));
  const { text, unspeakable } = ingest({ block: encodeBlock(columns), skip: 0, form: 'values' });
  t.is(Buffer.from(text).toString(), 'd\n');
  t.deepEqual(unspeakable, [0]);
});
