import test from 'ava';
import { periodConversion } from '../../../src/connectors/parquet/periods.ts';
import { present } from '../../../src/core/index.ts';
import { ByteSink } from '../../../src/kernels/index.ts';

/** What pandas prints for `Period(ordinal=N, freq=F)`. */
const PRINTED: [frequency: string, ordinal: number, text: string][] = [
  ['Y-DEC', 56, '2026'],
  ['Q-DEC', 225, '2026Q2'],
  ['Q-MAR', -1, '1969Q4'],
  ['M', 600, '2020-01'],
  ['M', -1, '1969-12'],
  ['W-SUN', 2923, '2025-12-29/2026-01-04'],
  ['W-WED', 2923, '2026-01-01/2026-01-07'],
  ['W-SAT', -3, '1969-12-07/1969-12-13'],
  ['B', 14613, '2026-01-06'],
  ['B', -4, '1969-12-26'],
  ['D', 20454, '2026-01-01'],
  ['h', 490901, '2026-01-01 05:00'],
  ['15min', 29454075, '2026-01-01 05:15'],
  ['s', -1, '1969-12-31 23:59:59'],
  ['ms', 1767225600123, '2026-01-01 00:00:00.123'],
  ['ns', -1, '1969-12-31 23:59:59.999999999'],
];

test('a pandas period is read as the text that pandas prints', (t) => {
  for (const [frequency, ordinal, text] of PRINTED) {
    const out = new ByteSink(64);
    present(periodConversion(frequency), 'pandas has the frequency').write(out, BigInt(ordinal));
    t.is(JSON.parse(Buffer.from(out.take()).toString()), text, frequency);
  }
});
