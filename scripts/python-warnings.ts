/** Prints the Python package's copy of its rows in the table of warnings. `npm run warnings` stores it. */
import type { WarningRow } from '../src/core/warning-row.ts';
import { pythonWarnings } from '../src/core/warning-table-python.ts';

const rows: [string, WarningRow][] = Object.entries(pythonWarnings);
const lines = [
  '"""The templates of warnings. `npm run warnings` writes this file from src/core/warning-table-python.ts."""',
  '# ruff: noqa: E501',
  '',
  'TEMPLATES: dict[str, str] = {',
  ...rows.map(([code, { says }]) => `    '${code}': ${JSON.stringify(says)},`),
  '}',
];
process.stdout.write(`${lines.join('\n')}\n`);
