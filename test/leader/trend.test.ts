import test from 'ava';
import { type TrendSample, trendOf } from '../../src/leader/trend.ts';

/** One sample a second, from pairs of the records consumed and the time worked so far. */
function stalledMsOf(...counts: readonly [number, number][]): number | undefined {
  const samples = counts.map(([records, workingMs], second): TrendSample => {
    return { at: second * 1000, records, workingMs, arrivedBytes: 0 };
  });
  return trendOf(samples)?.stalledMs;
}

test('a task is stalled for the time that it has worked since its last record', (t) => {
  t.is(stalledMsOf([0, 0], [5, 1000], [5, 2000], [5, 3000]), 2000);
  t.is(stalledMsOf([5, 1000], [5, 2000], [6, 3000]), 0, 'it has finished one');
  t.is(stalledMsOf([5, 1000], [5, 1000], [5, 1000]), 0, 'it is idle');
});
