/** How chart values are written, and which steps an axis may take so that its labels are round. */
import type { Chart } from '../view.ts';

interface Unit {
  readonly format: (value: number) => string;
  readonly steps: readonly number[];
}

const compact = new Intl.NumberFormat('en', { notation: 'compact', maximumSignificantDigits: 3 });
const plain = new Intl.NumberFormat('en', { maximumSignificantDigits: 3 });
const decimalSteps = Array.from({ length: 16 }, (_, power) => 10 ** power).flatMap((ten) => [
  ten,
  2 * ten,
  5 * ten,
]);

/** Writes a value in the largest of `sizes` that fits into it. */
function scaled(sizes: Readonly<Record<string, number>>): Unit['format'] {
  const all = Object.entries(sizes);
  return (value) => {
    const [name, size] = all.findLast(([, each]) => each <= value) ?? all[0];
    return value === 0 ? '0' : `${plain.format(value / size)} ${name}`;
  };
}

const [MINUTE, HOUR, DAY] = [60_000, 3_600_000, 86_400_000];

export const units: Readonly<Record<Chart['unit'], Unit>> = {
  rate: {
    format: (value) => `${compact.format(value)}/s`,
    steps: [0.1, 0.2, 0.5, ...decimalSteps],
  },
  count: { format: (value) => compact.format(value), steps: decimalSteps },
  bytes: {
    format: scaled({ B: 1, KiB: 2 ** 10, MiB: 2 ** 20, GiB: 2 ** 30, TiB: 2 ** 40 }),
    steps: Array.from({ length: 50 }, (_, power) => 2 ** power),
  },
  ms: {
    format: scaled({ ms: 1, s: 1000, min: MINUTE, h: HOUR, d: DAY }),
    steps: [
      ...decimalSteps.filter((step) => step <= 20_000),
      ...[1, 2, 5, 10, 20].map((minutes) => minutes * MINUTE),
      ...[1, 2, 6, 12].map((hours) => hours * HOUR),
      ...decimalSteps.map((days) => days * DAY),
    ],
  },
};
