import test from 'ava';
import { countsFrom, noCounts } from '../../src/worker/counts.ts';
import { TupleRates } from '../../src/worker/tuple-rates.ts';

test('a successor is as fast as it is, not as all that was counted before it', (t) => {
  const rates = new TupleRates(0);
  const recovered = countsFrom({ ...noCounts, in: 1_000_000, out: 2_000_000 });
  rates.begin(recovered, 900);
  rates.measure({ ...recovered, in: 1_000_050, out: 2_000_010 }, 1400);
  t.deepEqual([rates.in, rates.out], [100, 20]);
  rates.measure({ ...recovered, in: 1_000_050, out: 2_000_010 }, 1900);
  t.deepEqual([rates.in, rates.out], [0, 0]);
});

test('clock ticks do not count as records', (t) => {
  const rates = new TupleRates(0);
  const counts = { ...countsFrom({ ...noCounts, in: 5, out: 2 }), marks: 4, sentMarks: 2 };
  rates.measure(counts, 1000);
  t.deepEqual([rates.in, rates.out], [1, 0]);
});
