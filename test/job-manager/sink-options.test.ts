/** An edited option of a sink takes effect or is refused. The options come from the schemas, so none can be forgotten. */
import { isDeepStrictEqual } from 'node:util';
import test from 'ava';
import * as z from 'zod';
import { connectors } from '../../src/connectors/registry.ts';
import { type SinkSpec, sinkSettings } from '../../src/job/index.ts';
import { changedSink, withEditedOptions } from '../../src/job-manager/update/sink-options.ts';

const SINK: SinkSpec = {
  file: 'out',
  format: 'value',
  columns: [],
  keep: 'all',
  keyBy: [],
  again: 'fail',
};
/** Each option accepts one of these, or a value of its enum. */
const VALUES = [
  true,
  7,
  '7',
  '1',
  '7s',
  'name',
  'md5',
  'UTF8',
  'eu-west-1',
  'http://127.0.0.1:9000',
  ['name'],
  { env: 'NAME' },
  { every: '1h' },
  { size: '1MiB' },
  { mechanism: 'plain' },
  { url: 'http://127.0.0.1:8081' },
  { name: 'int64' },
];

/** For each option, every sample that it accepts and that differs from its default. */
function editsOf(schema: z.ZodObject): [name: string, edits: Record<string, unknown>[]][] {
  return Object.entries(schema.shape).map(([name, field]) => {
    const { enum: choices = [] } = z.toJSONSchema(field, { io: 'input', unrepresentable: 'any' });
    const edits = [...choices, ...VALUES]
      .map((value) => ({ [name]: value }))
      .filter((edit) => {
        const { success, data } = schema.safeParse(edit);
        return success && !isDeepStrictEqual(data, schema.parse({}));
      });
    return [name, edits];
  });
}

test('each option of each connector reaches the stored job, or is refused by its name', (t) => {
  for (const { kind, sink: side } of connectors) {
    if (side === undefined) continue;
    const { options: schema, editableOptions = [] } = side;
    const stored = { ...SINK, connector: { kind, options: {}, checked: 'kept' } };
    for (const name of editableOptions) t.true(name in schema.shape, `${kind} ${name}`);
    for (const [name, edits] of editsOf(z.strictObject(schema.shape))) {
      t.not(edits.length, 0, `add a value for ${name} of ${kind}`);
      for (const options of edits) {
        const edited = { ...SINK, connector: { kind, options } };
        const refusal = changedSink(stored, edited);
        t.is(refusal === null, editableOptions.includes(name), `${kind} ${name}`);
        if (refusal !== null) t.true(refusal.includes(`(${name}`), refusal);
        else
          t.deepEqual(withEditedOptions(stored, edited).connector, {
            kind,
            options,
            checked: 'kept',
          });
      }
    }
  }
});

test('each setting that all sinks have is refused, unless it concerns only the next run', (t) => {
  const stored = { ...SINK, ...sinkSettings.parse({}), isMaintained: true };
  for (const [name, edits] of editsOf(sinkSettings)) {
    t.not(edits.length, 0, `add a value for ${name}`);
    for (const edit of edits) {
      const isForNextRun = name === 'again' && edit.again !== 'append';
      t.is(
        changedSink(stored, { ...stored, ...sinkSettings.parse(edit) }) === null,
        isForNextRun,
        name,
      );
    }
  }
});
