/** The rows of a table in GitHub Flavored Markdown. */
import { visible } from './text.ts';

/** What would end a cell or begin markup. An underscore within a word does neither. */
const MARKUP = /[\\|`*~<[]|&(?=#?\w+;)|(?<![\p{L}\p{N}])_|_(?![\p{L}\p{N}])/gu;

export function markdownCell(text: string): string {
  const lines = text.split(/\r?\n/).map((line) => visible(line).replace(MARKUP, '\\$&'));
  return lines.join('<br>');
}

export function markdownRow(cells: readonly string[]): string {
  return `| ${cells.join(' | ')} |`;
}
