/** The table of the page `errors`. It is made from the faults themselves, so it cannot fall behind them. */
import { faultTable } from '../core/index.ts';

const PARAMETER = /\{(\w+)\}/g;

export function isErrorCode(word: string): boolean {
  return Object.hasOwn(faultTable, word);
}

export function errorList(): string {
  const faults = Object.entries(faultTable).sort(([left], [right]) => (left < right ? -1 : 1));
  const lines = ['| Code | Exit | Message |', '|---|---|---|'];
  for (const [code, { exit, says }] of faults) {
    const message = says.replace(PARAMETER, '<$1>').replace(/\s+/g, ' ').replaceAll('|', '\\|');
    lines.push(`| \`${code}\` | ${exit} | ${message} |`);
  }
  return `${lines.join('\n')}\n`;
}
