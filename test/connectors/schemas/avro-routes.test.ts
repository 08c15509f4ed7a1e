/** Avro from the bytes of usual JSON, against the writer that parses it. */
import test from 'ava';
import { MessageEncoder } from '../../../src/connectors/kafka/sink/message-encoder.ts';
import { ResultBlock } from '../../../src/connectors/result-block.ts';
import { AvroSchema } from '../../../src/connectors/schemas/avro-schema.ts';
import { RowReader } from '../../../src/connectors/types/row.ts';
import { silentLog } from '../../../src/core/index.ts';
import { avroRow, bytesOfText, KernelPool } from '../../../src/kernels/index.ts';

const words = (text: string): string[] => text.trim().split(/\s+/);
const logical = (type: string, logicalType: string, more = {}) => ({ type, logicalType, ...more });
const record = (name: string, types: object): object => ({
  ...{ type: 'record', name },
  fields: Object.entries(types).map(([field, type]) => ({ name: field, type })),
});

/** A type, and the JSON that must take the short route. */
const USUAL: readonly (readonly [unknown, string])[] = [
  ['boolean', 'true false'],
  ['int', '0 -0 -1 63 64 -65 2147483647 -2147483648'],
  ['long', '2147483648 -4294967296 9007199254740993 9223372036854775807 -9223372036854775808'],
  ['double', '1 0.1 -1.5e300 5e-324 0.30000000000000004'],
  ['string', `"" "é😀" "\\n\\"\\u0000" "\\ud83d\\ude00" "NaN" "1.50" "${'x'.repeat(200)}"`],
  [{ type: 'enum', name: 'Unit', symbols: ['km/h', '°C'] }, '"km\\/h" "°C"'],
  [logical('int', 'date'), '"0001-01-01" "1969-12-31" "2024-02-29" "9999-12-31" 7'],
  [logical('long', 'timestamp-micros'), '"9999-12-31T23:59:59.999999Z" "1969-12-31T23:59:59.5"'],
  [logical('long', 'local-timestamp-millis'), '"0001-01-01T00:00:00.001+23:59" 1700000000000'],
  [logical('bytes', 'decimal', { precision: 20, scale: 2 }), '0 -1.28 1e2 999999999999999999.99'],
  [logical('fixed', 'decimal', { name: 'D', size: 4, precision: 9, scale: 1 }), '-0.1 12.5'],
  [['null', 'long'], 'null 1'],
  [['string', 'null'], 'null "null"'],
  [['int', 'null', 'string'], 'null'],
  [{ type: 'array', items: ['null', { type: 'array', items: 'int' }] }, '[] [[],null,[1,2]]'],
  [record('Node', { 'é n': 'int', next: ['null', 'Node'] }), '{"é\u0020n":1,"next":null}'],
  [logical('long', 'date'), '1'],
  [logical('long', 'timestamp-nanos'), '1'],
  ['float', ''],
  ['bytes', ''],
];
const ODD = [
  ...words(`1.0 1.5 01 1e400 -0.0 0e99999 NaN -Infinity 9223372036854775808 0.10000000000000001 0.001 nul truee
    "\\ud83d" "\\udcc3\\udca9" "\udcff" "\\x" "a "2023-02-29" "2024-02-29T00:00:00" "NaT" "1234" [1, [[1.5]] {}
    "2026-01-02T03:04:05.0001" "2026-01-02T03:04:05.1234567" "2026-01-02T24:00:00" {"int":1} 1,"v":2 1,"w":2 1}`),
  ...['"\t"', ' [ [ 1 , 2 ] , null ] ', '"2026-01-02 03:04:05"', '{"next":null,"é n":1}'],
];
const valuesOf = (text: string): string[] =>
  text.includes('{') ? [text] : text ? words(text) : [];

test('usual JSON becomes the same Avro by either route, and other JSON takes only the long one', (t) => {
  const all = [...USUAL.flatMap(([, text]) => valuesOf(text)), ...ODD];
  const reader = new RowReader({ columns: [] });
  const typings = words('decimal(9,2) binary timestamp double').map((v) =>
    reader.typingAt(JSON.stringify({ v }), []),
  );
  for (const [type, usual] of USUAL) {
    const schema = new AvroSchema(JSON.stringify(record('R', { v: type })));
    for (const value of all) {
      const json = Buffer.from(bytesOfText(`{"v": ${value}}`));
      const [data, what] = [avroRow(schema.shape, json), `${value} as ${JSON.stringify(type)}`];
      if (valuesOf(usual).includes(value)) t.not(data, null, what);
      for (const typing of data === null ? [] : [undefined, ...typings]) {
        t.is(data?.toString('hex'), schema.fromJson(json.toString(), typing).toString('hex'), what);
      }
    }
  }
});

test('the pool encodes a block as each of its messages is encoded alone', async (t) => {
  const kernels = new KernelPool({ threads: 1, offloadBytes: 0, log: silentLog });
  t.teardown(() => kernels.close());
  await kernels.warm();
  const lines = [...ODD, ...USUAL.flatMap(([, text]) => valuesOf(text))].map(
    (v) => `{"v": ${v}}\n`,
  );
  const bytes = Buffer.from(bytesOfText(lines.join('')));
  const lineFeeds = Int32Array.from(bytes.keys()).filter((at) => bytes[at] === 10);
  const block = ResultBlock.of(bytes, lineFeeds, 'plain');
  const context = {
    url: 'kafka://broker/rows',
    options: { valueFormat: 'avro' },
    spec: { keyBy: [], columns: [] },
  } as never;
  for (const [type] of USUAL) {
    const schema = new AvroSchema(JSON.stringify(record('R', { v: type })));
    const encoder = new MessageEncoder(context, { value: { id: 7, schema } });
    const valueAt = await encoder.valuesOf(block, kernels);
    for (const [i, json] of block.records().entries()) {
      const alone = avroRow(schema.shape, json) && encoder.encode(json, 0).value;
      t.deepEqual(valueAt(i), alone, `${json} as ${JSON.stringify(type)}`);
    }
  }
  t.is(kernels.stats.offloaded, USUAL.length);
});

test('the key of a map must be valid text, like any string', (t) => {
  const schema = new AvroSchema('{"type":"map","values":"int"}');
  t.is(schema.fromJson('{"é":1}').toString('hex'), '0204c3a90200');
  t.throws(() => schema.fromJson('{"\\udcfe":1,"\\udcff":2}'), { message: /not valid UTF-8/ });
});
