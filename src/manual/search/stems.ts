/** Reduces the forms of an English word to one stem, so that "retries" finds "retry" and "retried". */

/** The dashes of an option count as a word, so that `--types` finds the option and not every type. */
export const WORD = /[a-z0-9]+|--(?=[a-z])/gi;

/** Forms that no rule for endings reduces, with the word that they belong to. */
const IRREGULAR = new Map(
  Object.entries({
    began: 'begin',
    broke: 'break',
    broken: 'break',
    built: 'build',
    chosen: 'choose',
    deployment: 'deploy',
    died: 'die',
    dying: 'die',
    failure: 'fail',
    failures: 'fail',
    fell: 'fall',
    found: 'find',
    goes: 'go',
    going: 'go',
    healthy: 'health',
    hung: 'hang',
    kept: 'keep',
    loss: 'lose',
    lost: 'lose',
    ran: 'run',
    rebuilt: 'rebuild',
    recovery: 'recover',
    sent: 'send',
    went: 'go',
    written: 'write',
    wrote: 'write',
  }),
);

/** Applied in order. A stem need not be a word: "deletes", "deleted" and "deletion" become "delet". */
const RULES: readonly (readonly [ending: RegExp, replacement: string])[] = [
  [/(?<=..)ie[sd]$/, 'y'],
  [/(?<=.[^su])s$/, ''],
  [/(?<=[aeiouy].*)(?<=...)(ing|(?<!e)ed)$/, ''],
  [/(?<=...[st])ion$/, ''],
  [/(?<=....)ly$/, ''],
  [/(?<=^(slow|fast|quick|small|larg|old|new))e(r|st)$/, ''],
  [/(?<=...)e$/, ''],
  [/(?<=..)([bglmnprt])\1$/, '$1'],
];

/** The manual repeats a few thousand words, and is stemmed for every search of the command. */
const knownStems = new Map<string, string>();

export function stemOf(word: string): string {
  const stem = knownStems.get(word) ?? withoutEndings(word.toLowerCase());
  knownStems.set(word, stem);
  return stem;
}

function withoutEndings(word: string): string {
  let stem = IRREGULAR.get(word) ?? word;
  for (const [ending, replacement] of RULES) stem = stem.replace(ending, replacement);
  return stem;
}

/**
 * The stems of a text, each between spaces of its own, so that a word or a phrase is found as a substring.
 *
 *   stemmed('Failed records') === ' fail  record '
 */
export function stemmed(text: string): string {
  const words = text.match(WORD) ?? [];
  return words.map((word) => ` ${stemOf(word)} `).join('');
}
