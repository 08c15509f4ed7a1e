const CODE = /^(.*rainstorm: .*) \[[A-Z_]+\]$/gm;
const PLACE = /\n {2}at: {3}(.*)((?:\n {2}hint: .*)*)/g;
const HINT = /\n {2}hint: /g;
const MORE = /\n {2}more: rainstorm help [A-Z_]+$/gm;

/**
 * Joins the lines of each error in `stderr` into `rainstorm: problem; remedy (place)`, so that one
 * pattern can match all of it. Lists, tracebacks and all other output stay as they are.
 */
export function oneLine(stderr: string): string {
  return stderr.replace(CODE, '$1').replace(MORE, '').replace(PLACE, '$2 ($1)').replace(HINT, '; ');
}
