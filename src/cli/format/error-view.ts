/**
 * The layout of an error, which is the same in a pipe and on a terminal, except for colours:
 *
 *   rainstorm: the source orders.csv does not exist [SOURCE_MISSING]
 *     at:   app.sql:2:11
 *     hint: check the path, or write hydfs:NAME for a file in HyDFS
 *     more: rainstorm help SOURCE_MISSING
 *
 * Lines are not wrapped, so that grep finds a phrase and a command can be pasted. Every release of
 * the Python package finds an error by the prefix `rainstorm: `.
 */
import { type Fault, faultParts } from '../../core/index.ts';
import type { Terminal, TerminalEnvironment } from './terminal.ts';
import { visible, visibleLines } from './text.ts';

interface ErrorContext {
  readonly terminal: Terminal;
  readonly env: TerminalEnvironment;
  /** The words of the command that failed. */
  readonly argv: readonly string[];
}

export function renderError(error: Fault, { terminal, env, argv }: ErrorContext): string {
  if (env.RAINSTORM_ERROR_FORMAT === 'plain') return `rainstorm: ${visibleLines(error.message)}`;
  const { bold, cyan, dim, red } = terminal.style;
  const { headline, place, lines } = faultParts(error, argv);
  const printed = [`${red('rainstorm:')} ${bold(visible(headline.trimEnd()))} [${error.code}]`];
  if (place !== null) printed.push(`  ${cyan('at:')}   ${visible(place)}`);
  for (const { kind, text } of lines) {
    printed.push(kind === 'remedy' ? `  ${cyan('hint:')} ${visible(text)}` : visible(text));
  }
  // The hint of a usage error already names the help.
  if (error.code !== 'USAGE') printed.push(dim(`  more: rainstorm help ${error.code}`));
  return printed.join('\n');
}
