/**
 * Rewrites a subset of PostgreSQL's regular expressions for RE2: `[a-c]+` becomes
 * `(?s)[\x{61}-\x{63}]+`.
 *
 * Both find the same texts that match. But PostgreSQL takes the longest match, and RE2 the first in
 * the order of the pattern. These agree if the pattern `isLinear`: a sequence of characters and
 * classes, each perhaps repeated greedily.
 */

import type { Collation } from '../../definition/definitions.ts';
import { isAsciiOnly, requireExactEquality } from '../collations.ts';
import { refuse } from '../refusal.ts';

export interface Pattern {
  readonly source: string;
  readonly groups: number;
  readonly isLinear: boolean;
  /** It uses Unicode's class of letters, so the text must be checked by `withCommonLetters`. */
  readonly hasLetterClass: boolean;
}

/**
 * A bracket expression, an escape, the start of a special group, a bound such as `{2,5}`, or a
 * character.
 */
const TOKEN = /\[\^?\]?(?:\[:\w+:\]|\\.|[^\]])*\]|\\.|\(\?.?|\{\d+(?:,\d*)?\}|./gsu;
/** Inside brackets: a class such as `[:digit:]`, an escape, a range, or a character. */
const MEMBER = /\[:\w+:\]|\\.|[^\\]-[^\\]|./gsu;
const QUANTIFIER = /^(?:[*+?]|\{\d.*)$/;
const NEGATED_SHORTHAND = /^\\[DSW]$/;
/** A collating element `[.a.]`, an equivalence class `[=a=]`, or a malformed class. */
const UNSUPPORTED_MEMBER = /\[[.=]|\[:(?!\w+:\])/;
const LETTER_OR_DIGIT = /[\p{L}\p{N}]/u;
/** Groups, alternatives and anchors, which RE2 spells the same way. */
const STRUCTURE = /^[()|^$]/;
const UNREPEATABLE = /^[(|^$]/;
/** PostgreSQL's `DUPMAX`. */
const REPEATS_MAX = 255;
const ASCII_MAX = 0x7f;
/** The two cases of an ASCII letter differ only in this bit. */
const CASE_BIT = 0x20;
/** The values of `pg_collation.collprovider`. */
const PROVIDER = { icu: 'i', libc: 'c', builtin: 'b' } as const;
const ASCII_CLASSES: Readonly<Record<string, string>> = {
  digit: '0-9',
  space: '\\t-\\r ',
  word: '0-9A-Za-z_',
  alpha: 'A-Za-z',
  alnum: '0-9A-Za-z',
  upper: 'A-Z',
  lower: 'a-z',
};
const LETTER_CLASSES: Readonly<Record<string, string>> = {
  word: '\\pL0-9_',
  alpha: '\\pL',
  alnum: '\\pL0-9',
};
const SHORTHANDS: Readonly<Record<string, string>> = { d: 'digit', s: 'space', w: 'word' };
const CONTROLS: Readonly<Record<string, string>> = { n: '\n', r: '\r', t: '\t' };
const WIDE_SPACES =
  '\\x{1680}\\x{2000}-\\x{2006}\\x{2008}-\\x{200a}\\x{2028}\\x{2029}\\x{205f}\\x{3000}';

class Rewriter {
  hasLetterClass = false;
  readonly #collation: Collation | undefined;
  readonly #ignoresCase: boolean;

  constructor(collation: Collation | undefined, ignoresCase: boolean) {
    this.#collation = collation;
    this.#ignoresCase = ignoresCase;
  }

  /** A token that matches one character. */
  atom(token: string): string {
    if (token === '.') return token;
    if (NEGATED_SHORTHAND.test(token)) return `[^${this.#member(token.toLowerCase())}]`;
    if (token.length === 1 && '[{\\'.includes(token)) refuse(`${token} in this regular expression`);
    if (!token.startsWith('[')) return `[${this.#member(token)}]`;
    const isNegated = token[1] === '^';
    const inner = token.slice(isNegated ? 2 : 1, -1);
    if (inner === '' || UNSUPPORTED_MEMBER.test(inner)) refuse(`${token} in a regular expression`);
    const members = inner.match(MEMBER) ?? [];
    const hasStrayHyphen = members.slice(1, -1).includes('-');
    if (hasStrayHyphen) refuse(`${token} in a regular expression`);
    const rewritten = members.map((member) => this.#member(member)).join('');
    return isNegated ? `[^${rewritten}]` : `[${rewritten}]`;
  }

  #member(member: string): string {
    if (member.startsWith('[:')) return this.#named(member.slice(2, -2));
    const characters = [...member];
    if (characters.length === 3) return this.#range(characters[0], characters[2]);
    if (characters.length === 1) return this.#range(member, member);
    const [, escaped] = characters;
    if (Object.hasOwn(SHORTHANDS, escaped)) return this.#named(SHORTHANDS[escaped]);
    // Escaped punctuation stands for itself, but an escaped letter or digit has a meaning.
    const character = LETTER_OR_DIGIT.test(escaped) ? CONTROLS[escaped] : escaped;
    return character
      ? this.#range(character, character)
      : refuse(`${member} in a regular expression`);
  }

  /** The characters of a class such as `[:alpha:]`. Outside ASCII, they depend on the collation. */
  #named(name: string): string {
    const isCased = this.#ignoresCase && (name === 'upper' || name === 'lower');
    const ascii =
      ASCII_CLASSES[isCased ? 'alpha' : name] ?? refuse(`[:${name}:] in a regular expression`);
    if (isAsciiOnly(this.#collation)) return ascii;
    const { provider, name: collation, characters } = this.#collation ?? {};
    if (name === 'digit') {
      const hasUnicodeDigits = provider === PROVIDER.icu || characters === 'PG_UNICODE_FAST';
      return hasUnicodeDigits ? '\\p{Nd}' : ascii;
    }
    if (name === 'space' && provider === PROVIDER.libc) return ascii + WIDE_SPACES;
    if (name === 'space' && provider === PROVIDER.icu) return `${ascii}\\x1c-\\x1f\\x85\\p{Z}`;
    if (Object.hasOwn(LETTER_CLASSES, name) && provider !== PROVIDER.builtin) {
      this.hasLetterClass = true;
      return LETTER_CLASSES[name];
    }
    return refuse(
      `the class [:${name}:] in the collation ${collation}; add COLLATE "C", or list the characters`,
    );
  }

  #range(first: string, last: string): string {
    const [low, high] = [first, last].map((character) => character.codePointAt(0) ?? 0);
    if (low > high) refuse(`the range ${first}-${last} in a regular expression`);
    const written = (code: number): string => `\\x{${code.toString(16)}}`;
    const range = low === high ? written(low) : `${written(low)}-${written(high)}`;
    if (!this.#ignoresCase) return range;
    if (!isAsciiOnly(this.#collation) && high > ASCII_MAX)
      refuse('a regular expression that ignores the case of letters outside ASCII');
    let otherCase = '';
    for (let code = low; code <= Math.min(high, ASCII_MAX); code++) {
      if (/[A-Za-z]/.test(String.fromCharCode(code)))
        otherCase += String.fromCharCode(code ^ CASE_BIT);
    }
    return range + otherCase;
  }
}

export function rewritePattern(
  text: string,
  collation: Collation | undefined,
  ignoresCase: boolean,
): Pattern {
  requireExactEquality(collation);
  const rewriter = new Rewriter(collation, ignoresCase);
  let source = '(?s)'; // in PostgreSQL, a dot also matches a newline
  let previous = '('; // a pattern begins as a group does, with nothing to repeat
  let groups = 0;
  let depth = 0;
  let isLinear = true;
  for (const token of text.match(TOKEN) ?? []) {
    const isQuantifier = QUANTIFIER.test(token);
    if (isQuantifier) checkQuantifier(token, previous);
    if (token.startsWith('(?') && token !== '(?:') refuse(`${token} in a regular expression`);
    if (token === '(') groups += 1;
    if (token.startsWith('(')) depth += 1;
    if (token === ')') depth -= 1;
    if (depth < 0) break;
    const isLazy = isQuantifier && QUANTIFIER.test(previous);
    const repeatsGroup = isQuantifier && previous === ')';
    if (token === '|' || isLazy || repeatsGroup) isLinear = false;
    source += isQuantifier || STRUCTURE.test(token) ? token : rewriter.atom(token);
    // No quantifier may follow a lazy one, just as none may follow a bar.
    previous = isLazy ? '|' : token;
  }
  if (depth !== 0) refuse('a regular expression with unbalanced parentheses');
  return { source, groups, isLinear, hasLetterClass: rewriter.hasLetterClass };
}

function checkQuantifier(token: string, previous: string): void {
  const [low = 0, high = low] = (token.match(/\d+/g) ?? []).map(Number);
  const repeatsQuantifier = QUANTIFIER.test(previous) && token !== '?';
  const hasOperand = !UNREPEATABLE.test(previous) && !repeatsQuantifier;
  if (!hasOperand || low > high || high > REPEATS_MAX)
    refuse(`${token} in this regular expression`);
}
