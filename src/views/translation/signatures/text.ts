/**
 * Translates PostgreSQL's text functions into DuckDB's SQL. Both systems count positions in code
 * points, so the differences are mostly about nulls, empty strings and negative numbers.
 *
 * Each signature has a *rule*: a template in which `$1`, `$2` and `$3` are the arguments, or a
 * function that builds the SQL.
 */
import { changeCase, isAsciiOnly, requireExactEquality, withCommonLetters } from '../collations.ts';
import { refuse } from '../refusal.ts';
import { failIf, fill, literal, MODIFIER_BIAS, mapList, type Value } from '../values.ts';
import { printed } from './printing.ts';
import { type Call, constantText, each, filled, type Rule, type Rules } from './rule.ts';

const ALL_GIVEN = '$1 IS NOT NULL AND $2 IS NOT NULL AND $3 IS NOT NULL';
/**
 * `substr(text, start)`. DuckDB would count a negative start from the end. `0 * $2` restores the
 * null that `greatest` ignores.
 */
const FROM = 'substr($1, greatest($2, 1) + 0 * $2)';
/** `substr(text, start, length)`. Positions before the first character count towards the length. */
const FROM_FOR = failIf(
  `$3 < 0 AND ${ALL_GIVEN}`,
  'negative substring length not allowed',
  `CASE WHEN ${ALL_GIVEN} THEN substr($1, greatest($2, 1), greatest($3::BIGINT + least($2, 1) - 1, 0)) END`,
);

/**
 * The rule of a function that searches in text. It refuses a collation in which different strings
 * can be equal.
 */
function searching(template: string): Rule {
  return (call) => {
    requireExactEquality(call.collation);
    return filled(template, call);
  };
}

/** `lpad` or `rpad` of (text, length, filler). With an empty filler, PostgreSQL only truncates. */
function pad(name: string): string {
  const length = 'greatest($2, 0)';
  return `CASE WHEN NOT (${ALL_GIVEN}) THEN NULL WHEN $3 = '' THEN left($1, ${length}) ELSE ${name}($1, ${length}, $3) END`;
}

function printedArguments({ args, translation }: Call): string[] {
  return args.map((value) => printed(value, translation));
}

/**
 * `||` casts its other operand to text. A boolean then becomes `true`, although it prints as `t`.
 */
function concatenate({ args, translation }: Call): string {
  const texts = args.map((value) => {
    if (value.type.name === 'bool') return `${value.sql}::VARCHAR`;
    return printed(value, translation);
  });
  return `(${texts.join(' || ')})`;
}

function format(call: Call): string {
  const parts = constantText(call.args[0], 'the pattern of format()').split(/(%.?)/s);
  const values = printedArguments(call).slice(1);
  const pieces = parts.map((part, place) => {
    const isSpecifier = place % 2 === 1; // `split` puts each between two plain parts
    if (!isSpecifier) return literal(part);
    if (part === '%%') return "'%'";
    const value = part === '%s' ? values.shift() : undefined;
    return value || refuse(`${part} in this pattern of format()`);
  });
  return `concat(${pieces.join(', ')})`;
}

/** An explicit cast to `varchar(n)` or `char(n)`, which truncates longer text. */
function withLength({ args: [value, modifier, isExplicit], type }: Call): Value {
  if (isExplicit.constant !== 'true') refuse('an implicit cast to a length');
  const width = Number(modifier.constant) - MODIFIER_BIAS;
  const sql = `left(${value.sql}, ${width})`;
  return type.name === 'bpchar' ? { sql: `rtrim(${sql}, ' ')`, type, width } : { sql, type };
}

function initcap({ args: [{ sql }], collation }: Call): string {
  const isAscii = isAsciiOnly(collation);
  // ICU finds words by rules of its own.
  if (!isAscii && collation?.provider !== 'c')
    refuse(`initcap() in the collation ${collation?.name}; add COLLATE "C"`);
  const word = isAscii ? 'A-Za-z0-9' : '\\pL0-9';
  const text = isAscii ? sql : withCommonLetters(sql);
  const runs = `regexp_extract_all(${text}, '[${word}]+|[^${word}]+')`;
  const first = changeCase('upper', 'left($1, 1)', collation);
  const rest = changeCase('lower', 'substr($1, 2)', collation);
  const capitalized = `CASE WHEN regexp_matches($1, '^[${word}]') THEN ${first} || ${rest} ELSE $1 END`;
  const words = mapList(runs, (run) => fill(capitalized, [run]));
  return joined(words, "''");
}

/** Joins a list of strings. It leaves out nulls, and gives an empty string for no items. */
export function joined(list: string, separator: string): string {
  const texts = 'list_filter($1, lambda __text: __text IS NOT NULL)';
  const whole = `list_reduce(${texts}, lambda __left, __right: __left || $2 || __right)`;
  const template = `CASE WHEN $2 IS NULL THEN NULL WHEN len(${texts}) = 0 THEN '' ELSE ${whole} END`;
  return fill(template, [list, separator]);
}

/** PostgreSQL's `string_to_array`: an empty separator splits nowhere, and a null one everywhere. */
export const SPLIT =
  "CASE WHEN $1 = '' THEN []::VARCHAR[] WHEN $1 IS NULL THEN NULL WHEN $2 = '' THEN [$1] ELSE string_split($1, coalesce($2, '')) END";

export const TEXTS: Rules = {
  '||(text,text)': '$1 || $2',
  ...each(['||(text,anynonarray)', '||(anynonarray,text)'], concatenate),
  'concat(any)': (call) => `concat(${printedArguments(call).join(', ')})`,
  'concat_ws(text,any)': (call) => `concat_ws(${printedArguments(call).join(', ')})`,
  'format(text,any)': format,
  ...each(
    ['length', 'char_length', 'character_length'].flatMap((name) => [
      `${name}(text)`,
      `${name}(bpchar)`,
    ]),
    'length($1)::INTEGER',
  ),
  'octet_length(text)': 'strlen($1)::INTEGER',
  'lower(text)': ({ args, collation }) => changeCase('lower', args[0].sql, collation),
  'upper(text)': ({ args, collation }) => changeCase('upper', args[0].sql, collation),
  'initcap(text)': initcap,
  ...each(['substr(text,int4)', 'substring(text,int4)'], FROM),
  ...each(['substr(text,int4,int4)', 'substring(text,int4,int4)'], FROM_FOR),
  'left(text,int4)': 'left($1, $2)',
  'right(text,int4)': 'right($1, $2)',
  ...each(['strpos(text,text)', 'position(text,text)'], searching('strpos($1, $2)::INTEGER')),
  'starts_with(text,text)': searching('prefix($1, $2)'),
  'replace(text,text,text)': searching('replace($1, $2, $3)'),
  'translate(text,text,text)': 'translate($1, $2, $3)',
  'split_part(text,text,int4)': searching(
    `CASE WHEN NOT (${ALL_GIVEN}) THEN NULL WHEN $3 = 0 THEN error('field position must not be zero') ELSE coalesce((${SPLIT})[$3], '') END`,
  ),
  'string_to_array(text,text)': searching(SPLIT),
  'btrim(text)': "trim($1, ' ')",
  'ltrim(text)': "ltrim($1, ' ')",
  'rtrim(text)': "rtrim($1, ' ')",
  'btrim(text,text)': 'trim($1, $2)',
  'ltrim(text,text)': 'ltrim($1, $2)',
  'rtrim(text,text)': 'rtrim($1, $2)',
  'lpad(text,int4)': pad('lpad').replaceAll('$3', "' '"),
  'rpad(text,int4)': pad('rpad').replaceAll('$3', "' '"),
  'lpad(text,int4,text)': pad('lpad'),
  'rpad(text,int4,text)': pad('rpad'),
  'repeat(text,int4)': 'repeat($1, $2)',
  'reverse(text)': ({ args }) => joined(`list_reverse(string_split(${args[0].sql}, ''))`, "''"),
  'chr(int4)': failIf('$1 = 0', 'null character not permitted', 'chr($1)'),
  'ascii(text)': 'ascii($1)',
  'md5(text)': 'md5($1)',
  ...each(['varchar(varchar,int4,bool)', 'bpchar(bpchar,int4,bool)'], withLength),
};
