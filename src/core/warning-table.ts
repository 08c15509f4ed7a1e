/**
 * The table of every warning that the user can see.
 *
 * A warning never reports a wrong or missing result. Such a case gets the right result, a dead letter or an error
 * instead, and an option that the user has written needs no warning. So each row has one of these kinds:
 *
 * - `speed`: the job runs slower than it could;
 * - `cost`: it needs more memory, disk space or connections, or leaves something to clean up;
 * - `delay`: a result comes later than the user may expect, or the job waits for something;
 * - `server`: a fact about a machine, a node or another system, which its administrator should know.
 *
 * As in the fault table, `{name}` marks a parameter. `Logger.warn` is not covered: it is a level of a node's log.
 */
import type { WarningRow } from './warning-row.ts';
import { pythonWarnings } from './warning-table-python.ts';

export const warningTable = {
  ...pythonWarnings,
} as const satisfies Record<string, WarningRow>;
