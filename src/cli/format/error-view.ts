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
import { type Fault, type FaultParts, faultParts, messageParts } from '../../core/index.ts';
import { plainTerminal, type Terminal, type TerminalEnvironment } from './terminal.ts';
import { visible, visibleLines } from './text.ts';

interface ErrorContext {
  readonly terminal: Terminal;
  readonly env: TerminalEnvironment;
  /** The words of the command that failed. */
  readonly argv: readonly string[];
}

/** @param origin begins the headline: the program, or the host on which the error has occurred */
export function renderError(
  error: Fault,
  { terminal, env, argv }: ErrorContext,
  origin = 'rainstorm',
): string {
  const prefix = `${visible(origin)}:`;
  if (env.RAINSTORM_ERROR_FORMAT === 'plain') return `${prefix} ${visibleLines(error.message)}`;
  const { dim, red } = terminal.style;
  const printed = errorLines(error.code, faultParts(error, argv), terminal);
  // The hint of a usage error already names the help.
  if (error.code !== 'USAGE') printed.push(dim(`  more: rainstorm help ${error.code}`));
  return `${red(prefix)} ${printed.join('\n')}`;
}

/** An item in a dry run's list of obstacles. */
export function renderObstacle(obstacle: { code: string; message: string }): string {
  const [headline, ...lines] = errorLines(obstacle.code, messageParts(obstacle), plainTerminal);
  const indented = lines.map((line) => `    ${line}`.trimEnd());
  return [`  - ${headline}`, ...indented].join('\n');
}

function errorLines(
  code: string,
  { headline, place, lines }: FaultParts,
  terminal: Terminal,
): string[] {
  const { bold, cyan } = terminal.style;
  const printed = [`${bold(visible(headline.trimEnd()))} [${code}]`];
  if (place !== null) printed.push(`  ${cyan('at:')}   ${visible(place)}`);
  for (const { kind, text } of lines) {
    printed.push(kind === 'remedy' ? `  ${cyan('hint:')} ${visible(text)}` : visible(text));
  }
  return printed;
}
