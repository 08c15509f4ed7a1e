/**
 * The grammar of an error message. Python, connectors and the control log pass it as one string.
 *
 *   message = problem { separator hint } { "\n" detail } [ " (" place ")" ]
 *
 * 1. The separator is "; ". The SQL compiler and DuckDB write whole sentences, so in their messages
 *    the space between two sentences is a separator too.
 * 2. Text in quotes or brackets is never divided, nor is a detail. Values, commands and the errors
 *    of other programs belong there.
 * 3. A hint is a remedy, or a fact that leads to one, such as the list of valid names.
 * 4. A place is FILE:LINE:COLUMN. It may instead follow the caret below an excerpt.
 *
 * `operators/rainstorm/spark/error_view.py` applies rules 1 and 2 where there is no engine.
 */

const SEMICOLON = '; ';
/** An apostrophe within a word is not a quote. */
const QUOTED = /`[^`]*`|"(?:\\.|[^"\\])*"|(?<!\w)'.*?'(?![\w'])/;
const BRACKET = /[()[\]{}]/;
/** An ellipsis does not end a sentence. */
const BETWEEN_SENTENCES = /(?<=[^\s.][.!?]) (?=[A-Z])/;
const TOKEN = new RegExp(
  [QUOTED.source, BRACKET.source, SEMICOLON, BETWEEN_SENTENCES.source].join('|'),
  'g',
);
const PLACE_AFTER_CARET = /(?<=\nLINE \d+: .*\n +\^) (.+:\d+)$/m;
const PLACE_AT_END = / \(([^()\n]+\.(?:sql|py):\d+:\d+)\)$/;

export interface ClauseOptions {
  /** Text of the user's that is never divided, such as the words of the command. */
  readonly verbatim?: readonly string[];
  readonly hasSentences?: boolean;
}

/** The problem and the hints in the first line of a message, or in a template of the fault table. */
export function messageClauses(
  line: string,
  { verbatim = [], hasSentences = false }: ClauseOptions = {},
): string[] {
  const separators = hasSentences ? [SEMICOLON, ' '] : [SEMICOLON];
  const clauses: string[] = [];
  let start = 0;
  let depth = 0;
  for (const { 0: token, index } of masked(line, verbatim).matchAll(TOKEN)) {
    if ('([{'.includes(token)) depth += 1;
    else if (')]}'.includes(token)) depth = Math.max(0, depth - 1);
    else if (depth === 0 && separators.includes(token)) {
      clauses.push(line.slice(start, index));
      start = index + token.length;
    }
  }
  return [...clauses, line.slice(start)];
}

/** The place that a message names, and the message without it. */
export function takePlace(message: string): { place: string | null; rest: string } {
  for (const pattern of [PLACE_AFTER_CARET, PLACE_AT_END]) {
    const found = pattern.exec(message);
    if (found !== null) return { place: found[1], rest: message.replace(pattern, '') };
  }
  return { place: null, rest: message };
}

function masked(line: string, verbatim: readonly string[]): string {
  let result = line;
  for (const text of verbatim) {
    const hasSeparator = text.includes(SEMICOLON) || BETWEEN_SENTENCES.test(text);
    if (hasSeparator) result = result.replaceAll(text, '_'.repeat(text.length));
  }
  return result;
}
