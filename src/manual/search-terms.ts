/** Turns a reader's question into the patterns that the search looks for. */

/** These say nothing about the subject of a question. */
const STOP_WORDS = new Set(
  `a an the i my it this there is are be do does can how what why when where which
  happens if to of in into on at by as from for with and or use get me we our should want need see look`.split(
    /\s+/,
  ),
);

/** Words that readers bring from other tools, with the manual's terms for them. */
const SYNONYMS: readonly (readonly [typed: string, term: string])[] = [
  ['backup', 'back up'],
  ['cores|cpu|threads', 'parallelism'],
  ['daemon', 'service'],
  ['data', 'rows'],
  ['dst', 'daylight saving'],
  ['duplicates|dedup|dedupe', 'deduplication'],
  ['evolution', 'changes'],
  ['exactly|exactly-once', 'guarantee'],
  ['excel', 'spreadsheet'],
  ['flatten|explode', 'nested json'],
  ['gdpr|pii', 'personal data'],
  ['healthy', 'health'],
  ['hung|stuck|frozen', 'hang'],
  ['nightly|daily|schedule|cron', 'every night'],
  ['oom|ram', 'memory'],
  ['pandas|polars', 'dataframe'],
  ['parameters', 'variables'],
  ['password|credentials', 'secret'],
  ['pause', 'suspend'],
  ['permissions|grant', 'privileges'],
  ['postgres', 'postgresql'],
  ['pytest|unittest', 'testing a job'],
  ['quarantine', 'bad rows'],
  ['reprocess', 'retry'],
  ['rerun|twice', 'job again'],
  ['rollback|revert|undo', 'roll back'],
  ['throttle', 'rate'],
  ['timezone', 'time zone'],
  ['udf|udfs', 'call a function'],
];

/** So that "retries" finds "retry" and "retried". */
const ENDING = /(?<=[a-z]{4})(ies|ing|ion|ed|es|[sey])$/;

/** One pattern for each word that matters. It matches the word or its synonym, with any usual ending. */
export function patternsOf(query: string): RegExp[] {
  return significantWords(query).map(patternOf);
}

/** In lower case. */
export function significantWords(query: string): string[] {
  const words = query.toLowerCase().match(/[\w.$-]*\w/g) ?? [];
  const significant = words.filter((word) => !STOP_WORDS.has(word));
  // Alone, a word such as "where" is a keyword of SQL.
  return significant.length > 0 ? significant : words;
}

function patternOf(word: string): RegExp {
  const stems = [stemOf(word)];
  for (const [typed, term] of SYNONYMS) {
    if (typed.split('|').map(stemOf).includes(stems[0])) stems.push(stemOf(term));
  }
  const ending = '(i?e[sd]|[gnp]?ing|ions?|[sdey])?';
  return new RegExp(`(?<![a-z0-9])(${stems.join('|')})${ending}(?![a-z0-9])`, 'i');
}

/** Escaped for a regular expression. */
function stemOf(word: string): string {
  return word.replace(ENDING, '').replace(/[.$]/g, '\\$&');
}
