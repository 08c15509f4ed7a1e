/**
 * Ranks the passages of the manual for a question, in `rainstorm help WORD` and on the site.
 *
 * The unit of search is a passage: a paragraph, a list item, an example or a row of a table. Its score is
 *
 *   the sum over the words of: the word's rarity in the manual × the weight of the place where it occurs
 *
 * so that `late` ranks the section "Late records" above a passing mention. The title of the page and the rest of
 * the section count too, since a passage seldom repeats its subject.
 */
import { patternsOf } from './search-terms.ts';

/** A heading, the first cell of a row and a term in italics say what the passage is about. */
const WEIGHTS = { headingAndText: 1.8, subject: 1.5, heading: 1.5, text: 1, example: 0.7 } as const;
/** Added for a word in the title of the page, and for one that is only elsewhere in the section. */
const CONTEXT = { title: 0.5, section: 0.4 } as const;
/** For a page that lists cases without explaining them, so that an equal match in a guide comes first. */
const LIST_FACTOR = 0.85;
/** The changelog mentions nearly everything, and explains nothing. */
const CHANGELOG = { title: 'Changelog', factor: 0.7 } as const;
/** For a passage that has several words exactly as they were typed, such as "already running". */
const PHRASE_FACTOR = 1.5;
/** For a section whose heading and page title have all of several words: it is about that very task. */
const TASK_FACTOR = 1.5;

export interface RankedSection {
  readonly pageTitle: string;
  readonly heading: string;
  /** Its page lists cases without explaining them. */
  readonly isList: boolean;
}

export interface RankedPassage {
  readonly section: RankedSection;
  /** What is searched: without the targets of links. */
  readonly text: string;
  readonly subject: string;
  readonly isExample: boolean;
}

/** The passages that have any of the words, best first. Equal ones stay in reading order. */
export function rank<Passage extends RankedPassage>(
  passages: readonly Passage[],
  query: string,
): Passage[] {
  const scores = new Map<Passage, number>();
  const found = new Set<Passage>();
  const patterns = patternsOf(query);
  for (const pattern of patterns) {
    const matching = passages.filter((passage) => weightIn(passage, pattern) > 0);
    if (matching.length === 0) continue;
    for (const passage of matching) found.add(passage);
    const sections = new Set(matching.map(({ section }) => section));
    const rarity = Math.log(1 + passages.length / matching.length);
    for (const passage of passages) {
      const { section } = passage;
      let weight = weightIn(passage, pattern);
      if (weight === 0 && sections.has(section)) weight = CONTEXT.section;
      if (pattern.test(section.pageTitle)) weight += CONTEXT.title;
      if (section.isList) weight *= LIST_FACTOR;
      if (section.pageTitle === CHANGELOG.title) weight *= CHANGELOG.factor;
      scores.set(passage, (scores.get(passage) ?? 0) + rarity * weight);
    }
  }
  const phrase = query.toLowerCase();
  if (phrase.includes(' ')) {
    for (const [passage, score] of scores) {
      const text = `${passage.section.heading}: ${passage.text}`.toLowerCase().replace(/\s+/g, ' ');
      if (text.includes(phrase)) scores.set(passage, score * PHRASE_FACTOR);
    }
  }
  for (const [passage, score] of scores) {
    if (namesTask(passage.section, patterns)) scores.set(passage, score * TASK_FACTOR);
  }
  const scored = [...scores].filter(([passage]) => found.has(passage));
  return scored.sort(([, a], [, b]) => b - a).map(([passage]) => passage);
}

function namesTask({ heading, pageTitle }: RankedSection, patterns: readonly RegExp[]): boolean {
  const title = `${pageTitle}: ${heading}`;
  return patterns.length > 1 && patterns.every((pattern) => pattern.test(title));
}

function weightIn({ section, subject, text, isExample }: RankedPassage, pattern: RegExp): number {
  const isInText = pattern.test(text);
  if (isExample) return isInText ? WEIGHTS.example : 0;
  if (pattern.test(section.heading)) return isInText ? WEIGHTS.headingAndText : WEIGHTS.heading;
  if (!isInText) return 0;
  return pattern.test(subject) ? WEIGHTS.subject : WEIGHTS.text;
}
