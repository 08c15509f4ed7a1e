const CODE = /^(.*rainstorm: .*|\S+: .*| {2}- .*) \[[A-Z][A-Z_]+\]$/gm;
const MORE = /\n {2}more: rainstorm help \w+$/gm;
const PLACE_IN_TRACEBACK = /(?<=\[OPERATOR_START_FAILED\])\n {2}at: .*:\d+(?<!:\d+:\d+)$/gm;
const PLACE_IN_FILE = /(?<= is invalid: )(.*)\n {2}at: {3}(.*(?<!\.(?:sql|py):[\d:]+))$/gm;
const PLACE_IN_EXCERPT = /\n {2}at: {3}(.*)((?:\n.*)*?\nLINE \d+: .*\n +\^)$/gm;
const PLACE = /\n +at: {3}(.*)((?:\n +hint: .*)*)/g;
const SENTENCE = /(?<=[^\s.][.!?])\n +hint: (?=[A-Z])/g;
const HINT = /\n +hint: /g;

/**
 * Joins the lines of each error in `stderr` into its plain form, `rainstorm: problem; remedy (place)`,
 * so that one pattern can match all of it. Lists, tracebacks and all other output stay as they are.
 */
export function oneLine(stderr: string): string {
  return stderr
    .replace(PLACE_IN_TRACEBACK, '')
    .replace(CODE, '$1')
    .replace(MORE, '')
    .replace(PLACE_IN_FILE, '$2: $1')
    .replace(PLACE_IN_EXCERPT, '$2 $1')
    .replace(PLACE, '$2 ($1)')
    .replace(SENTENCE, ' ')
    .replace(HINT, '; ');
}
