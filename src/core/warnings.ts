/**
 * Warnings are messages from `warning-table.ts`.
 *
 *   notes.push(warningLine(warning('NO_TOPIC_YET', { pattern })));
 */
import { fillTemplate, type ParameterNames } from './errors.ts';
import { warningTable } from './warning-table.ts';

export type WarningCode = keyof typeof warningTable;

/** A message that has come from the table. */
export type Warning = string & { readonly isWarning: true };

type WarningParameters<C extends WarningCode> = {
  readonly [K in ParameterNames<(typeof warningTable)[C]['says']>]: string | number;
};

const PREFIX = 'warning: ';
const GAP_PREFIX = 'gap: ';

export function warning<C extends WarningCode>(code: C, parameters: WarningParameters<C>): Warning {
  return fillTemplate(warningTable[code].says, parameters) as Warning;
}

/** A message that another process has taken from the table: the Python package, a node, or a job's earlier run. */
export function receivedWarning(message: string): Warning {
  return message as Warning;
}

/** The warning as it is printed, or as one of a command's notes. */
export function warningLine(message: Warning): string {
  return PREFIX + message;
}

export function isWarningLine(line: string): boolean {
  return line.startsWith(PREFIX);
}

/** The line that reports input which a job has skipped with the user's consent. */
export function gapLine(message: string): string {
  return GAP_PREFIX + message;
}

export function isGapLine(line: string): boolean {
  return line.startsWith(GAP_PREFIX);
}
