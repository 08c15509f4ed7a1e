/** Turns a reader's question into the terms that the search looks for. */
import { stemmed, WORD } from './stems.ts';
import { SYNONYMS } from './synonyms.ts';

/** These say nothing about the subject of a question. */
const STOP_WORDS = new Set(
  `a an the i my me we our you your it its this that these those there they them their
  is are was were be been am do does did has have had can could will would should must cannot
  how what why when where which who if to of in into on at by as from for with about and or but so than
  use using set get gets getting got make want need see look happen happens mean means know tell please way
  some any something someone too very much many just still also up out off s t don doesn isn won`.split(
    /\s+/,
  ),
);

/** A synonym is less certain than the typed word, and a guess at an unknown word even less. */
const WEIGHTS = { typed: 1, synonym: 0.8, guess: 0.5 } as const;
/** A word, an option or an identifier. */
export const NAME = /(--)?[a-z0-9]([\w.-]*[a-z0-9])?/g;

/** A word or a phrase, as `stemmed` returns it. */
export interface Spelling {
  readonly stems: string;
  readonly weight: number;
}

/** One idea of a question, with the ways in which the manual may spell it. */
export type Term = readonly Spelling[];

export interface Vocabulary {
  /** Whether the manual has a word or a phrase, as `stemmed` returns it. */
  has(stems: string): boolean;
  /** The most frequent name of the manual that begins with `prefix`. */
  complete(prefix: string): string | undefined;
  /** The name of the manual that `typo` was probably meant to be. */
  correct(typo: string): string | null;
}

const TRANSLATIONS = new Map<string, string[]>();
for (const [typed, terms] of SYNONYMS) {
  for (const stems of typed.split(',').map(stemmed)) {
    const earlier = TRANSLATIONS.get(stems) ?? [];
    TRANSLATIONS.set(stems, [...earlier, ...terms.split(',').map(stemmed)]);
  }
}

/** A term for each word that matters, and for each phrase that has a synonym. */
export function termsOf(query: string, vocabulary: Vocabulary): Term[] {
  const names = query.toLowerCase().match(NAME) ?? [];
  const significant = names.filter((name) => !STOP_WORDS.has(name));
  // Alone, a word such as "where" is a keyword of SQL.
  const searched = new Set(significant.length > 0 ? significant : names);
  const question = stemmed(query);
  const phrases = [...TRANSLATIONS.keys()].filter(
    (stems) => stems.includes('  ') && question.includes(stems),
  );
  const words = [...searched].flatMap((name) => termsOfName(name, vocabulary));
  return [...words, ...phrases.map(termOf)];
}

export function isGuess(term: Term): boolean {
  return term.every(({ weight }) => weight === WEIGHTS.guess);
}

/** The stems of the words that say what a heading is about. */
export function significantStems(text: string): string[] {
  const words = text.toLowerCase().match(WORD) ?? [];
  return words.filter((word) => !STOP_WORDS.has(word)).map(stemmed);
}

function termOf(stems: string): Term {
  const synonyms = TRANSLATIONS.get(stems) ?? [];
  return [
    { stems, weight: WEIGHTS.typed },
    ...synonyms.map((synonym) => ({ stems: synonym, weight: WEIGHTS.synonym })),
  ];
}

/** A name that the manual lacks is completed, split into its parts, or read as a typo. */
function termsOfName(name: string, vocabulary: Vocabulary): Term[] {
  const term = termOf(stemmed(name));
  if (term.some(({ stems }) => vocabulary.has(stems))) return [term];
  const completed = vocabulary.complete(name);
  const parts = name.match(/[a-z0-9]+/g) ?? [];
  if (completed === undefined && parts[0] !== name) {
    return parts.flatMap((part) => termsOfName(part, vocabulary));
  }
  const guess = completed ?? vocabulary.correct(name);
  return guess === null ? [] : [[{ stems: stemmed(guess), weight: WEIGHTS.guess }]];
}
