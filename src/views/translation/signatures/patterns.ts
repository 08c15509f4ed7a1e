/**
 * Translates PostgreSQL's LIKE, ILIKE, SIMILAR TO and regular expression functions into DuckDB's
 * SQL. For example, `name ~ '^a'` becomes a call of `regexp_matches`, with a pattern that
 * `regular-expressions.ts` has rewritten.
 */
import { changeCase, requireExactEquality, withCommonLetters } from '../collations.ts';
import { constantOf } from '../constants.ts';
import { refuse } from '../refusal.ts';
import { bind, failIf, fill, literal, mapList, type Value } from '../values.ts';
import { padded } from './printing.ts';
import { type Pattern, rewritePattern } from './regular-expressions.ts';
import { type Call, constantText, each, type Rules } from './rule.ts';

const ROLE = 'a regular expression';
/** A backslash, or a bracket inside brackets. */
const UNSUPPORTED_IN_SIMILAR = /\\|\[[^\]]*\[|\[\^?\]/;
/** A bracket expression, or a character that means something else in a regular expression. */
const SIMILAR_TOKEN = /\[[^\]]*\]|[%_(.^$]/g;
/** A class, an escape or a character that may occur zero times, such as `[a-z]*` or `x{0,2}`. */
const OPTIONAL_ATOM = /(?:\[(?:\\.|[^\]])+\]+|\\.|[^\\])(?:[*?]|\{0[^}]*\})/gsu;
const ONLY_GROUPS_AND_ANCHORS = /^(?:\(\?:|[()^$])*$/;
/** A caret that does not negate a class. */
const START_ANCHOR = /(?<!\[)\^/;

/** The text to match. A `char(n)` is held without its padding, but a pattern must see that. */
function subject(value: Value): string {
  return value.type.name === 'bpchar' ? padded(value) : value.sql;
}

function like({ args: [value, pattern], collation }: Call, ignoresCase: boolean): string {
  requireExactEquality(collation);
  const operands = [subject(value), pattern.sql].map((sql) =>
    ignoresCase ? changeCase('lower', sql, collation) : sql,
  );
  if (typeof pattern.constant === 'string' && !pattern.constant.includes('\\'))
    return fill('$1 LIKE $2', operands);
  const endsInEscape = "$1 IS NOT NULL AND (strlen($2) - strlen(rtrim($2, '\\'))) % 2 = 1";
  const message = 'LIKE pattern must not end with escape character';
  return fill(failIf(endsInEscape, message, "$1 LIKE $2 ESCAPE '\\'"), operands);
}

/** `LIKE ... ESCAPE`: the same pattern with backslashes. */
function likeEscape({ args, type }: Call): Value {
  const [pattern, mark] = args.map((value) => constantText(value, 'a pattern with ESCAPE'));
  if ([...mark].length > 1) refuse('an ESCAPE of several characters');
  let text = '';
  let isEscaped = false;
  for (const character of pattern) {
    const isMark: boolean = character === mark && !isEscaped;
    if (isMark) text += '\\';
    else if (character === '\\' && !isEscaped) text += '\\\\';
    else text += character;
    isEscaped = isMark;
  }
  return constantOf(text, type);
}

/** SIMILAR TO: the same pattern as a regular expression. */
function similar({ args, type }: Call): Value {
  const pattern = constantText(args[0], 'the pattern of SIMILAR TO');
  if (UNSUPPORTED_IN_SIMILAR.test(pattern)) refuse('escapes or nested brackets in SIMILAR TO');
  const meanings: Record<string, string> = { '%': '.*', _: '.', '(': '(?:' };
  const body = pattern.replace(SIMILAR_TOKEN, (token) =>
    token[0] === '[' ? token : (meanings[token] ?? `\\${token}`),
  );
  return constantOf(`^(?:${body})$`, type);
}

function matches({ args: [value, pattern], collation }: Call, ignoresCase: boolean): string {
  const { source, hasLetterClass } = rewritePattern(
    constantText(pattern, ROLE),
    collation,
    ignoresCase,
  );
  const text = hasLetterClass ? withCommonLetters(subject(value)) : subject(value);
  return `regexp_matches(${text}, ${literal(source)})`;
}

function flagsOf(value: Value | undefined, allowed: RegExp): string {
  const flags = value === undefined ? '' : constantText(value, 'the flags of a regular expression');
  return allowed.test(flags) ? flags : refuse(`the flags ${flags} of a regular expression`);
}

/**
 * The pattern and the text for a function whose result depends on where a match ends. The two
 * systems agree on that only for a *linear* pattern, without alternatives, repeated groups or lazy
 * quantifiers.
 */
function linearPattern({ args, collation }: Call, flags = ''): Pattern & { readonly text: string } {
  const pattern = rewritePattern(constantText(args[1], ROLE), collation, flags.includes('i'));
  if (!pattern.isLinear)
    refuse('extracting or replacing with |, a repeated group or a lazy quantifier');
  const text = pattern.hasLetterClass ? withCommonLetters(args[0].sql) : args[0].sql;
  return { ...pattern, source: literal(pattern.source), text };
}

/**
 * Refuses a pattern that can match empty text, after which the two systems continue differently.
 */
function requireProgress({ args }: Call): void {
  const required = String(args[1].constant).replace(OPTIONAL_ATOM, '');
  if (ONLY_GROUPS_AND_ANCHORS.test(required))
    refuse('a repeated search with a regular expression that matches empty text');
}

/** Without groups, the whole match stands in. */
function groupNumbers(groups: number): number[] {
  return groups === 0 ? [0] : Array.from({ length: groups }, (_, place) => place + 1);
}

/** What `result` builds from the groups of the first match, or null if nothing matches. */
function extracted(call: Call, result: (groups: string[], whole: string) => string): string {
  const pattern = linearPattern(call, flagsOf(call.args[2], /^i?$/));
  const { source, groups } = pattern;
  return bind([pattern.text], (text) => {
    const group = (number: number): string => `regexp_extract(${text}, ${source}, ${number})`;
    const found = result(groupNumbers(groups).map(group), group(0));
    return `CASE WHEN regexp_matches(${text}, ${source}) THEN ${found} END`;
  });
}

/** For each group, the list of its texts in all matches. */
function allMatches(call: Call, flags: string): string[] {
  const { source, groups, text } = linearPattern(call, flags);
  requireProgress(call);
  return groupNumbers(groups).map((number) => `regexp_extract_all(${text}, ${source}, ${number})`);
}

/** The rows of `regexp_matches`. */
export function matchRows(call: Call): string {
  const flags = flagsOf(call.args[2], /^(?:g?i?|ig)$/);
  if (!flags.includes('g')) return extracted(call, (groups) => `[[${groups.join(', ')}]]`);
  const lists = allMatches(call, flags);
  const items = (match: string): string[] => lists.map((_, place) => `${match}[${place + 1}]`);
  return mapList(`list_zip(${lists.join(', ')})`, (match) => `[${items(match).join(', ')}]`);
}

function replace(call: Call): string {
  const flags = flagsOf(call.args[3], /^[gi]*$/);
  const { source, groups, text } = linearPattern(call, flags);
  if (flags.includes('g')) requireProgress(call);
  const written = constantText(call.args[2], 'the replacement of regexp_replace()');
  const replacement = literal(rewriteReplacement(written, groups));
  const options = flags.includes('g') ? ", 'g'" : '';
  return `regexp_replace(${text}, ${source}, ${replacement}${options})`;
}

/**
 * In PostgreSQL, `\&` is the whole match, a missing group is empty, and an unknown escape is plain
 * text.
 */
function rewriteReplacement(replacement: string, groups: number): string {
  return replacement.replace(/\\(.?)/gs, (sequence, escaped) => {
    if (escaped === '&') return '\\0';
    if (/[1-9]/.test(escaped)) return Number(escaped) <= groups ? sequence : '';
    return escaped === '\\' ? sequence : `\\${sequence}`;
  });
}

export function splitByPattern(call: Call): string {
  const { source, text } = linearPattern(call);
  requireProgress(call);
  // DuckDB would find the start of the text again after each separator.
  if (START_ANCHOR.test(source)) refuse('splitting by a regular expression with ^');
  return `string_split_regex(${text}, ${source})`;
}

export const PATTERNS: Rules = {
  'like_escape(text,text)': likeEscape,
  'similar_to_escape(text)': similar,
  'substring(text,text)': (call) => extracted(call, ([first]) => first),
  ...each(['regexp_match(text,text)', 'regexp_match(text,text,text)'], (call) =>
    extracted(call, (groups) => `[${groups.join(', ')}]`),
  ),
  'regexp_substr(text,text)': (call) => extracted(call, (_, whole) => whole),
  'regexp_count(text,text)': (call) => `len(${allMatches(call, '')[0]})::INTEGER`,
  ...each(['regexp_like(text,text)', 'regexp_like(text,text,text)'], (call) =>
    matches(call, flagsOf(call.args[2], /^i?$/) === 'i'),
  ),
  ...each(['regexp_replace(text,text,text)', 'regexp_replace(text,text,text,text)'], replace),
  'regexp_split_to_array(text,text)': splitByPattern,
};

/** PostgreSQL stores LIKE as `~~` and ILIKE as `~~*`. A leading `!` negates each operator. */
const OPERATORS = [
  { operator: '~~', test: like, ignoresCase: false },
  { operator: '~~*', test: like, ignoresCase: true },
  { operator: '~', test: matches, ignoresCase: false },
  { operator: '~*', test: matches, ignoresCase: true },
];

for (const operands of ['(text,text)', '(bpchar,text)']) {
  for (const { operator, test, ignoresCase } of OPERATORS) {
    PATTERNS[`${operator}${operands}`] = (call) => test(call, ignoresCase);
    PATTERNS[`!${operator}${operands}`] = (call) => `(NOT ${test(call, ignoresCase)})`;
  }
}
