import { deflateSync } from 'node:zlib';
import test from 'ava';
import { decodeJobSpec } from '../../src/job/index.ts';
import { upgradeSpec } from '../../src/upgrade/job/stored-spec.ts';

const TOPIC = { connector: { kind: 'kafka' } };

function jobOf(source: object, ...details: object[]): object {
  return { sources: [source], stages: [{ name: 'lines' }, { part: { details } }] };
}

test('a field that no release reads any more is dropped', (t) => {
  const reading = (stream: object) => jobOf({ said: { stream } });
  t.deepEqual(upgradeSpec(reading({ stage: 's', floats: ['a'] })), reading({ stage: 's' }));
  t.deepEqual(upgradeSpec({ name: 'j', sqlVersion: '2.0.0' }), { name: 'j' });
});

test('a clock and a join of unknown kinds are taken for those that need the order of a topic', (t) => {
  const upgraded = jobOf(TOPIC, { kind: 'timed', byArrival: true }, { kind: 'join', isAsOf: true });
  t.deepEqual(upgradeSpec(jobOf(TOPIC, { kind: 'timed' }, { kind: 'join' })), upgraded);
  t.deepEqual(upgradeSpec(upgraded), upgraded);
});

test('a source keeps its columns with decimal commas, and its text stays unchecked', (t) => {
  const chosen = { decimal: ['price', 'code'], textColumns: ['code'] };
  const checksDecimals = { delimiter: ';', hasCommas: true, thousands: [], texts: ['Note'] };
  const stored = {
    sources: [{ ...chosen, checksDecimals }, chosen],
    queries: [{ decimalColumns: [] }],
  };
  const upgraded = {
    sources: [
      {
        ...chosen,
        decimalCheck: {
          isDetected: false,
          texts: checksDecimals.texts,
          unchecked: ['code', 'note'],
        },
      },
      { ...chosen, decimalCheck: { isDetected: true, texts: [], unchecked: ['code'] } },
    ],
    queries: [{}],
  };
  t.deepEqual(upgradeSpec(stored), upgraded);
  t.deepEqual(upgradeSpec(upgraded), upgraded);
});

test('a spec of today stays as it is', (t) => {
  const ofTopic = jobOf(TOPIC, { kind: 'timed', byArrival: false }, { kind: 'join' });
  const ofFile = jobOf({ said: { stream: null } }, { kind: 'timed' }, { kind: 'join' });
  for (const spec of [ofTopic, ofFile]) t.deepEqual(upgradeSpec(spec), spec);
});

test('an invalid spec passes the steps, and is then refused', (t) => {
  for (const spec of [null, [], { sources: [null, { said: 1 }], stages: 'x' }])
    t.like(
      t.throws(() => decodeJobSpec(spec)),
      { code: 'JOB_SPEC_INVALID' },
    );
});

test('a query with * says of which tables of changes it shows new columns', (t) => {
  const [cats, owners] = [{ id: 'int32', name: 'string' }, { id: 'int32' }];
  const plan = {
    inputs: [
      { columns: Object.entries(cats), known_fields: { id: 'json', name: 'json' } },
      { columns: Object.entries(owners), known_fields: {} },
    ],
  };
  const query = {
    binding: deflateSync(JSON.stringify({ plan })).toString('base64'),
    reads: { cats, owners },
    identities: { cats: ['id'], owners: ['id'] },
  };
  const upgraded = (fields: object) => upgradeSpec({ queries: [{ ...query, ...fields }] });
  t.deepEqual(upgraded({}), { queries: [{ ...query, showsNewColumns: ['cats'] }] });
  for (const fields of [{ inserts: ['cats'] }, { bindingForm: 2 }, { binding: 'damaged' }])
    t.deepEqual(upgraded(fields), { queries: [{ ...query, ...fields }] });
});
