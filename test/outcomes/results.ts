/** The input rows of the combinations, and a model of the queries over them. */
import type { Combination } from './combination.ts';
import { SINKS } from './sinks.ts';

/** The third is a dead letter. Each later row has a key of its own, so that its arrival can be seen. */
export const FIRST_ROWS = ['1,1', '1,2', '3,-1', '2,4'];
export const AFTER_LOSS = '4,4';
export const LATER = '5,5';
/** It does not fit the integer type that the first rows suggest. */
export const WIDE_ROW = 'x,6';
/** The change `input` replaces the source with these. */
export const OTHER_ROWS = ['2,8', '8,8'];
/** Added after the change, to show whether and with which code the job continues. */
export const LAST_ROW = '9,9';

/** The results, as `k:v`, of a job that reads all input that is there after the change. */
export function resultsOf(combination: Combination): string[] {
  const { kind, sink, change } = combination;
  const factor = { query: 10, step: 100 }[change] ?? 1;
  const rejecter = kind === 'step' || kind === 'untyped' ? 'step' : 'query';
  const rows = inputOf(combination)
    .map((row) => row.split(','))
    .map(([key, value]) => [key, Number(value) * factor])
    .filter(([, value]) => value > 0 || change === rejecter);
  if (SINKS[sink].query !== 'totals') return rows.map((row) => row.join(':'));
  const totals = new Map();
  for (const [key, value] of rows) totals.set(key, (totals.get(key) ?? 0) + value);
  return [...totals].map((row) => row.join(':'));
}

function inputOf({ source, state, change }: Combination): string[] {
  let rows = [...FIRST_ROWS];
  if (state === 'fruitless') rows = [FIRST_ROWS[2]];
  if (source.endsWith('gone')) rows = [AFTER_LOSS];
  if (['failed', 'advanced', 'taken'].includes(state)) rows.push(LATER);
  if (state === 'narrow' || change === 'wide') rows.push(WIDE_ROW);
  if (change === 'input') rows = [...OTHER_ROWS];
  if (source !== 'bounded') rows.push(LAST_ROW);
  return rows;
}
