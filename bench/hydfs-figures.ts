/** Times the runs of `hydfs.ts`, and collects the rows of its table. */
import { systemClock } from '../src/core/index.ts';
import { print, short } from './harness.ts';

export const rows: string[][] = [];

export async function timed(run: () => Promise<unknown>): Promise<number> {
  const start = systemClock.now();
  await run();
  return systemClock.now() - start;
}

/** Mean and deviation, each shown by `show`, and a remark. */
export function row(
  what: string,
  values: readonly number[],
  show: (value: number) => string,
  and = '',
): void {
  const mean = meanOf(values);
  const squares = values.map((value) => (value - mean) ** 2);
  rows.push([what, show(mean), show(Math.sqrt(meanOf(squares))), and]);
  print(rows[rows.length - 1].join('  '));
}

export function meanOf(values: readonly number[]): number {
  return values.reduce((sum, value) => sum + value, 0) / values.length;
}

export function seconds(ms: number): string {
  return `${(ms / 1000).toFixed(2)} s`;
}

export function rate(value: number): string {
  return `${short(value)}/s`;
}
