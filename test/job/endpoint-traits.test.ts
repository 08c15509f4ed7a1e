import { execFileSync } from 'node:child_process';
import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import test from 'ava';
import { connectors } from '../../src/connectors/registry.ts';
import {
  BUILT_IN,
  DEFAULT_TRAITS,
  decodeJobSpec,
  isTable,
  storedSpec,
  traitsOf,
  usedFeatures,
} from '../../src/job/index.ts';

const root = join(import.meta.dirname, '../..');

test('the table of traits has the schemes and the identity of each built-in connector', (t) => {
  for (const [kind, { schemes, traits }] of Object.entries(BUILT_IN)) {
    if (kind === 'file') continue;
    const connector = connectors.find((each) => each.kind === kind);
    t.deepEqual(connector?.schemes, schemes, kind);
    t.is(connector?.identity !== undefined, 'hasIdentity' in traits, kind);
  }
  for (const { kind, schemes } of connectors)
    t.true(schemes.length === 0 || kind in BUILT_IN, kind);
});

test("the Python package's copy of the traits is current", (t) => {
  const wanted = execFileSync(process.execPath, [join(root, 'scripts/python-traits.ts')]);
  const stored = readFileSync(join(root, 'operators/rainstorm/_traits_table.py'), 'utf8');
  t.is(stored, wanted.toString(), 'run `npm run traits`');
});

test('a plug-in has its stored traits, which only a node that knows them is given', (t) => {
  const file = 'ledger://host/accounts';
  const traits = { holds: 'rows', upserts: true } as const;
  const written = decodeJobSpec({
    name: 'j',
    baseDir: '/jobs',
    sources: [{ file: 'in' }],
    stages: [{ name: 's', type: 'filter', run: 'f.py', deadlineMs: 1000 }],
    sink: { file, connector: { kind: 'ledger', options: {}, traits } },
  });
  const spec = decodeJobSpec(storedSpec(written));
  t.deepEqual(traitsOf(spec.sink), { ...DEFAULT_TRAITS, ...traits });
  t.true(isTable(spec.sink));
  t.deepEqual(traitsOf(file), DEFAULT_TRAITS);
  t.true(usedFeatures(spec).includes('sink.connector.traits.holds=rows'));
});
