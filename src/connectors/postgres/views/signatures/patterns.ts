/** LIKE, ILIKE, SIMILAR TO and regular expressions. */
import { changeCase, requireExactEquality, withCommonLetters } from '../collations.ts';
import { constantOf } from '../constants.ts';
import { refuse } from '../refusal.ts';
import { bind, failIf, fill, literal, mapList, type Value } from '../values.ts';
import { padded } from './printing.ts';
import { type Pattern, rewritePattern } from './regular-expressions.ts';
import { type Call, constantText, each, type Rules } from './rule.ts';

const ROLE = 'a regular expression';

/** A pattern sees the padding of `char(n)`. */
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
  return fill(
    failIf(
      endsInEscape,
      'LIKE pattern must not end with escape character',
      "$1 LIKE $2 ESCAPE '\\'",
    ),
    operands,
  );
}

/** `LIKE ... ESCAPE`: the same pattern with backslashes. */
function likeEscape({ args, type }: Call): Value {
  const [pattern, mark] = args.map((value) => constantText(value, 'a pattern with ESCAPE'));
  if ([...mark].length > 1) refuse('an ESCAPE of several characters');
  let [text, isEscaped] = ['', false];
  for (const character of pattern) {
    const isMark: boolean = character === mark && !isEscaped;
    if (isMark) text += '\\';
    else text += character === '\\' && !isEscaped ? '\\\\' : character;
    isEscaped = isMark;
  }
  return constantOf(text, type);
}

/** SIMILAR TO: the same pattern as a regular expression. */
function similar({ args, type }: Call): Value {
  const pattern = constantText(args[0], 'the pattern of SIMILAR TO');
  if (/\\|\[[^\]]*\[|\[\^?\]/.test(pattern)) refuse('escapes or nested brackets in SIMILAR TO');
  const meanings: Record<string, string> = { '%': '.*', _: '.', '(': '(?:' };
  const body = pattern.replace(/\[[^\]]*\]|[%_(.^$]/g, (token) =>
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

/** For a function whose result depends on where a match ends. */
function linearPattern({ args, collation }: Call, flags = ''): Pattern & { readonly text: string } {
  const pattern = rewritePattern(constantText(args[1], ROLE), collation, flags.includes('i'));
  if (!pattern.isLinear)
    refuse('extracting or replacing with |, a repeated group or a lazy quantifier');
  const text = pattern.hasLetterClass ? withCommonLetters(args[0].sql) : args[0].sql;
  return { ...pattern, source: literal(pattern.source), text };
}

/** The systems continue differently after an empty match. */
function requireProgress({ args }: Call): void {
  const required = String(args[1].constant).replace(
    /(?:\[(?:\\.|[^\]])+\]+|\\.|[^\\])(?:[*?]|\{0[^}]*\})/gsu,
    '',
  );
  if (/^(?:\(\?:|[()^$])*$/.test(required))
    refuse('a repeated search with a regular expression that matches empty text');
}

/** Without groups, the whole match stands in. */
function groupNumbers(groups: number): number[] {
  return groups === 0 ? [0] : Array.from({ length: groups }, (_, place) => place + 1);
}

function extracted(call: Call, result: (groups: string[], whole: string) => string): string {
  const pattern = linearPattern(call, flagsOf(call.args[2], /^i?$/));
  const { source, groups } = pattern;
  return bind([pattern.text], (text) => {
    const group = (number: number): string => `regexp_extract(${text}, ${source}, ${number})`;
    return `CASE WHEN regexp_matches(${text}, ${source}) THEN ${result(groupNumbers(groups).map(group), group(0))} END`;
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
  const replacement = constantText(call.args[2], 'the replacement of regexp_replace()').replace(
    /\\(.?)/gs,
    (whole, mark) => {
      if (mark === '&') return '\\0';
      if (/[1-9]/.test(mark)) return Number(mark) <= groups ? whole : '';
      return mark === '\\' ? whole : `\\${whole}`;
    },
  );
  return `regexp_replace(${text}, ${source}, ${literal(replacement)}${flags.includes('g') ? ", 'g'" : ''})`;
}

export function splitByPattern(call: Call): string {
  const { source, text } = linearPattern(call);
  requireProgress(call);
  // DuckDB would find the start of the text again after each separator.
  if (/(?<!\[)\^/.test(source)) refuse('splitting by a regular expression with ^');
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

for (const operands of ['(text,text)', '(bpchar,text)']) {
  for (const [operator, test] of [
    ['~~', like],
    ['~', matches],
  ] as const) {
    for (const star of ['', '*']) {
      PATTERNS[operator + star + operands] = (call) => test(call, star === '*');
      PATTERNS[`!${operator}${star}${operands}`] = (call) => `(NOT ${test(call, star === '*')})`;
    }
  }
}
