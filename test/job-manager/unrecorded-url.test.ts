/** A job of an earlier release has no record of the settings in its URLs. */
import test from 'ava';
import { type SourceSpec, WRITTEN } from '../../src/job/index.ts';
import { readAs } from '../../src/job-manager/streams/source-readers.ts';
import { unappliedSetting } from '../../src/job-manager/update/unrecorded-url.ts';
import type { DescribedSource } from '../../src/operator/index.ts';
import { detectCsv } from '../../src/records/index.ts';

const PLAIN: SourceSpec = {
  ...WRITTEN.source,
  file: 's3://bucket/in.csv',
  rate: 0,
  follow: true,
  declaredBy: 'script',
  connector: { kind: 's3', options: {} },
};
const CALL: DescribedSource['options'] = {
  format: 'csv',
  encoding: 'auto',
  delimiter: 'auto',
  header: 'auto',
  decimal: null,
  skip: 0,
};
const SETTINGS: Partial<SourceSpec>[] = [
  { format: 'tsv' },
  { delimiter: '|' },
  { header: false },
  { header: ['x', 'y'] },
  { encoding: 'latin1' },
  { decimal: ',' },
  { decimal: ['price'] },
  { skip: 1 },
  { footer: 1 },
];

/** As earlier releases have stored it. */
function stored(source: SourceSpec): SourceSpec {
  const read = readAs(source, { ...CALL, encoding: 'utf-8' }, undefined);
  const text = Buffer.from('item;price\na;1,5\nb;2,5\nc;3,5\n');
  const header = typeof source.header === 'object' ? false : source.header;
  return {
    ...read,
    ...detectCsv(read, text, true).fields,
    found: (['encoding', 'delimiter'] as const).filter((name) => source[name] === 'auto'),
    said: { header, skip: source.skip, comma: source.decimal === ',', stream: null },
  };
}

test('an edited setting is refused by its name, and an unchanged one fits', (t) => {
  t.is(unappliedSetting(stored(PLAIN), PLAIN, CALL), null);
  for (const setting of SETTINGS) {
    const [name] = Object.keys(setting);
    const source = { ...PLAIN, ...setting };
    t.is(unappliedSetting(stored(PLAIN), source, CALL), `the setting ${name} has changed`);
    t.is(unappliedSetting(stored(source), source, CALL), null, name);
    if (!Array.isArray(setting.decimal))
      t.not(unappliedSetting(stored(source), PLAIN, CALL), null, `without ${name}`);
  }
});
