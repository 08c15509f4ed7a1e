/**
 * Ranks the sections of the manual for a question, in `rainstorm help WORD` and on the site.
 *
 * The score of a section is a variant of BM25F (Robertson and Zaragoza, 2009):
 *
 *   the sum over the terms of: rarity × (heading + parents + best passage + frequency in the section)
 *
 * The frequency saturates and is relative to the section's length, so a long reference gains nothing by mentioning
 * every word somewhere. The sum then grows with the share of the heading that the question covers, so that `late`
 * ranks "Late records" above a passing mention.
 */
import { type Page, type Passage, type Section, sectionsOf } from './sections.ts';
import { stemmed } from './stems.ts';
import { NAME, significantStems, type Term, termsOf, type Vocabulary } from './terms.ts';

/** What a term adds for each place where it occurs. */
const WEIGHTS = {
  heading: 1.3,
  parents: 0.6,
  subject: 0.9,
  text: 0.4,
  example: 0.2,
  frequency: 0.6,
};
/** BM25's k1, which sets how soon repetitions stop counting, and b, the influence of length. */
const BM25 = { saturation: 1.2, length: 0.75 };
/** So that an equal match in a guide comes first. */
const PAGE_FACTORS = { guide: 1, reference: 0.8, changelog: 0.5 };
/** For a heading that consists of the question's terms, and for a section with the question word for word. */
const BONUS = { heading: 0.4, phrase: 0.4 };

/** `suggest` of `src/job`. The caller passes it, because a browser cannot load that folder's index. */
type Suggest = (word: string, known: readonly string[]) => string | null;

export interface Match {
  readonly section: Section;
  /** The one that fits the question best. */
  readonly passage: Passage;
  /** The question is its heading. */
  readonly isNamed: boolean;
}

/** A section with its texts as stems. */
interface Entry {
  readonly section: Section;
  readonly heading: string;
  readonly parents: string;
  readonly body: string;
  readonly passages: readonly StemmedPassage[];
}

interface StemmedPassage {
  readonly passage: Passage;
  readonly text: string;
  readonly subject: string;
}

export class SearchIndex implements Vocabulary {
  readonly #entries: readonly Entry[];
  readonly #averageLength: number;
  readonly #suggest: Suggest;
  #names: string[] | undefined;

  constructor(pages: readonly Page[], suggest: Suggest) {
    this.#suggest = suggest;
    // A heading with only subsections below it has nothing to show.
    const sections = pages.flatMap(sectionsOf).filter(({ passages }) => passages.length > 0);
    this.#entries = sections.map(entryOf);
    this.#averageLength = sum(this.#entries.map(({ body }) => body.length)) / sections.length;
  }

  has(stems: string): boolean {
    return this.#entries.some((entry) => contains(entry, stems));
  }

  complete(prefix: string): string | undefined {
    return this.#namesStartingWith(prefix)[0];
  }

  correct(typo: string): string | null {
    return this.#suggest(typo, this.#namesStartingWith(typo[0]));
  }

  /** The sections that have any of the terms, best first. Equal ones stay in reading order. */
  find(query: string): { terms: Term[]; matches: Match[] } {
    const terms = termsOf(query, this);
    const weighted = terms.map((term) => this.#byRarity(term));
    const found = this.#entries.filter((entry) => weighted.some((term) => hasTerm(entry, term)));
    const scored = found.map((entry) => this.#scored(entry, weighted, query));
    const named = scored.filter(({ isNamed }) => isNamed);
    const others = scored.filter(({ isNamed }) => !isNamed).sort((a, b) => b.score - a.score);
    return { terms, matches: [...named, ...others] };
  }

  #namesStartingWith(prefix: string): string[] {
    this.#names ??= namesByFrequency(this.#entries.map(({ section }) => section));
    return this.#names.filter((name) => name.startsWith(prefix));
  }

  /** Multiplies each weight by a rarity. A rare synonym of a common word counts as common. */
  #byRarity(term: Term): Term {
    const rarities = term.map(({ stems }) => {
      const count = this.#entries.filter((entry) => contains(entry, stems)).length;
      return Math.log(1 + this.#entries.length / (count + 1));
    });
    return term.map(({ stems, weight }, i) => ({
      stems,
      weight: weight * Math.min(rarities[i], rarities[0]),
    }));
  }

  #scored(entry: Entry, terms: readonly Term[], query: string): Match & { score: number } {
    const { section } = entry;
    const passageScores = entry.passages.map((passage) =>
      scoreOf(terms, (stems) => weightInPassage(passage, stems)),
    );
    const bestScore = Math.max(...passageScores);
    const { passage } = entry.passages[passageScores.indexOf(bestScore)];
    let score = bestScore + scoreOf(terms, (stems) => this.#weightInSection(entry, stems));
    score *= PAGE_FACTORS[section.page.kind];
    score *= 1 + BONUS.heading * shareOfHeading(section.heading, terms);
    if (hasPhrase(entry, query)) score *= 1 + BONUS.phrase;
    return { section, passage, score, isNamed: nameIn(section.heading) === nameIn(query) };
  }

  #weightInSection({ heading, parents, body }: Entry, stems: string): number {
    const count = body.split(stems).length - 1;
    const length = 1 - BM25.length + (BM25.length * body.length) / this.#averageLength;
    const frequency = (WEIGHTS.frequency * count) / (count + BM25.saturation * length);
    if (heading.includes(stems)) return frequency + WEIGHTS.heading;
    return parents.includes(stems) ? frequency + WEIGHTS.parents : frequency;
  }
}

function entryOf(section: Section): Entry {
  const passages = section.passages.map((passage) => ({
    passage,
    text: stemmed(passage.text),
    subject: stemmed(passage.subject),
  }));
  return {
    section,
    heading: stemmed(section.heading),
    parents: section.parents.map(stemmed).join('\n'),
    body: passages.map(({ text }) => text).join('\n'),
    passages,
  };
}

function contains({ heading, body }: Entry, stems: string): boolean {
  return heading.includes(stems) || body.includes(stems);
}

function hasTerm(entry: Entry, term: Term): boolean {
  return term.some(({ stems }) => contains(entry, stems));
}

/** Whether a question of several words, such as "already running", occurs as it was typed. */
function hasPhrase(entry: Entry, query: string): boolean {
  return query.trim().includes(' ') && contains(entry, stemmed(query));
}

/** Each term counts once, by its best spelling. */
function scoreOf(terms: readonly Term[], weightOf: (stems: string) => number): number {
  const best = (term: Term): number =>
    Math.max(...term.map(({ stems, weight }) => weight * weightOf(stems)));
  return sum(terms.map(best));
}

function weightInPassage({ passage, text, subject }: StemmedPassage, stems: string): number {
  if (!text.includes(stems)) return 0;
  if (passage.isExample) return WEIGHTS.example;
  return subject.includes(stems) ? WEIGHTS.subject : WEIGHTS.text;
}

/** From 0 to 1. */
function shareOfHeading(heading: string, terms: readonly Term[]): number {
  const words = significantStems(heading);
  const stemmedHeading = stemmed(heading);
  const found = terms.flat().filter(({ stems }) => stemmedHeading.includes(stems));
  const covered = words.filter((word) => found.some(({ stems }) => stems.includes(word)));
  return covered.length / Math.max(words.length, 1);
}

/** `timed` for the headings "timed()" and "Stream.timed". */
function nameIn(heading: string): string {
  return heading.toLowerCase().replace(/^(\w+\.)+|\(\)$/g, '');
}

function namesByFrequency(sections: readonly Section[]): string[] {
  const counts = new Map<string, number>();
  for (const { heading, markdown } of sections) {
    const names = `${heading} ${markdown}`.toLowerCase().match(NAME) ?? [];
    for (const name of names) counts.set(name, (counts.get(name) ?? 0) + 1);
  }
  return [...counts].sort(([, a], [, b]) => b - a).map(([name]) => name);
}

function sum(values: readonly number[]): number {
  return values.reduce((total, value) => total + value, 0);
}
