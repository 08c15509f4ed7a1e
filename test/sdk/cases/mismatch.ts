/** Compares the outcome of a run with what its case expects. */
import type { Expected, Outcome, Rows } from './case-file.ts';

/** Null if they agree, and otherwise a message with both. */
export function mismatchOf(outcome: Outcome, expected: Expected): string | null {
  const found =
    outcome.kind === 'rows' ? describeRows(outcome) : `${outcome.kind} ${outcome.message}`;
  if (expected.kind === 'error') {
    const agrees = outcome.kind === 'error' && expected.pattern.test(outcome.message);
    return agrees ? null : `expected:\nerror ${expected.pattern.source}\nfound:\n${found}`;
  }
  const wanted = describeRows(expected);
  if (outcome.kind !== 'rows' || found !== wanted) return `expected:\n${wanted}\nfound:\n${found}`;
  const missing = expected.warnings.find((pattern) => !pattern.test(outcome.warnings));
  return missing ? `expected:\nwarning ${missing.source}\nfound:\n${outcome.warnings}` : null;
}

function describeRows({ sinks, rejected }: Rows): string {
  const lines = Object.entries(sinks).flatMap(([sink, rows]) =>
    rows.map((row) => `${sink}: ${normalized(row)}`),
  );
  return [...lines.sort(), `rejected ${rejected}`].join('\n');
}

/** Ignores spacing and the spelling of numbers, but keeps every digit of a large integer. */
function normalized(row: string): string {
  const exact = JSON.parse(row, (_key, value, { source = '' }) =>
    /^-?\d+$/.test(source) ? JSON.rawJSON(source) : value,
  );
  return JSON.stringify(exact);
}
