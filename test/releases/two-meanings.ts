/** A small program for the tests of the comparison, and entries of differences.txt for it. */
import { parseDifferences } from './differences.ts';
import { parseProgram } from './program.ts';

/** Its two releases disagree, and its command prints "new". */
export const TWO_MEANINGS = `releases first second

$ echo new; echo 'pass --old' >&2
@ first
| old
exit 2
@ second
| new
`;
export const twoMeanings = parseProgram('two', TWO_MEANINGS);

export function entryFor(releases: string, ...outcome: string[]) {
  const head = ['program two', `releases ${releases}`, 'reason A correction.'];
  return parseDifferences([...head, "$1 echo new; echo 'pass --old' >&2", ...outcome].join('\n'));
}
