/** The warnings of the Python package, which gets its copy of these rows from `npm run warnings`. */
import type { WarningRow } from './warning-row.ts';

export const pythonWarnings = {} as const satisfies Record<string, WarningRow>;
