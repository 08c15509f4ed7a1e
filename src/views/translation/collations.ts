/**
 * Checks whether DuckDB can compare text and change its case as a PostgreSQL collation does, and
 * refuses the view if not. DuckDB sorts by code point, and has Unicode's simple case mappings. The
 * provider `i` is ICU.
 */
import type { Collation } from '../definition/definitions.ts';
import { refuse } from './refusal.ts';
import { failIf, fill, literal } from './values.ts';

const BY_CODE_POINT = /^(?:C|POSIX|C\.UTF-?8|PG_UNICODE_FAST)$/i;
const ASCII_ONLY = /^(?:C|POSIX)$/;
/** Turkish, Azerbaijani, Lithuanian, Greek and Armenian have case rules of their own. */
const OWN_CASE_RULES = /^(?:tr|az|lt|el|hy|crh|ku|tt)(?![a-z])/i;
const LOWER = 'abcdefghijklmnopqrstuvwxyz';
/**
 * The letters whose case depends on the server's library: those with several-letter or contextual
 * mappings, and the blocks to which recent versions of Unicode have added pairs.
 */
const DISPUTED =
  '[\\x{149}\\x{19b}\\x{1f0}\\x{264}\\x{282}\\x{390}\\x{3b0}\\x{587}\\x{1c80}-\\x{1c8f}\\x{1d8e}\\x{1e96}-\\x{1e9e}\\x{1f50}-\\x{1fff}' +
  '\\x{2c2f}\\x{2c5f}\\x{a794}\\x{a7b8}-\\x{a7ff}\\x{fb00}-\\x{fb17}\\x{10570}-\\x{105bf}\\x{10d40}-\\x{10d8f}\\x{16e40}-\\x{16edf}]';

/**
 * Most marks, unusual digits, circled letters, and the letters in title case. Libraries disagree on
 * which are part of a word.
 */
const DISPUTED_IN_WORDS =
  '[^\\PM\\x{300}-\\x{344}\\x{fe00}-\\x{fe0f}]|[\\p{Nl}\\p{Lt}\\x{1c4}-\\x{1f3}\\x{24b6}-\\x{24e9}\\x{1f130}-\\x{1f189}]|[^\\P{Nd}0-9]';

/**
 * Passes the text on, but fails if it has a character that only some libraries count as a letter.
 */
export function withCommonLetters(sql: string): string {
  const message =
    "a text has a character that may be a letter, depending on the server's libraries";
  return fill(failIf(`regexp_matches($1, '${DISPUTED_IN_WORDS}')`, message, '$1'), [sql]);
}

function known(collation: Collation | undefined): Collation {
  return collation ?? refuse('text whose collation is ambiguous');
}

export function requireExactEquality(collation: Collation | undefined): void {
  if (collation?.isDeterministic === false)
    refuse(`the nondeterministic collation ${collation.name}`);
}

export function requireCodePointOrder(collation: Collation | undefined): void {
  const { name, order, provider } = known(collation);
  if (provider === 'i' || !BY_CODE_POINT.test(order))
    refuse(`the order of text in the collation ${name}; add COLLATE "C"`);
}

/** Whether only ASCII has letters, digits and spaces. */
export function isAsciiOnly(collation: Collation | undefined): boolean {
  const { name, characters, provider } = known(collation);
  if (OWN_CASE_RULES.test(characters))
    refuse(`the letters of the collation ${name}; add COLLATE "C"`);
  return provider !== 'i' && ASCII_ONLY.test(characters);
}

export function changeCase(
  how: 'lower' | 'upper',
  sql: string,
  collation: Collation | undefined,
): string {
  if (isAsciiOnly(collation)) {
    const alphabets = [literal(LOWER), literal(LOWER.toUpperCase())];
    const [from, to] = how === 'upper' ? alphabets : alphabets.reverse();
    // Text with as many bytes as characters is ASCII, for which DuckDB's own function is right.
    return fill(
      `CASE WHEN strlen($1) = length($1) THEN ${how}($1) ELSE translate($1, ${from}, ${to}) END`,
      [sql],
    );
  }
  const { provider, characters } = known(collation);
  const hasFullMappings = provider === 'i' || characters === 'PG_UNICODE_FAST';
  const message = `${how}() has met a letter whose case depends on the server's libraries`;
  // A capital sigma has another small form at the end of a word.
  const disputed = hasFullMappings && how === 'lower' ? `${DISPUTED}|Σ` : DISPUTED;
  const changed = hasFullMappings
    ? { lower: "lower(replace($1, 'İ', 'i\u0307'))", upper: "upper(replace($1, 'ß', 'SS'))" }
    : { lower: 'lower($1)', upper: "replace(upper($1), 'ẞ', 'ß')" };
  return fill(failIf(`regexp_matches($1, '${disputed}')`, message, changed[how]), [sql]);
}
