/** Finds words in the manual, for `rainstorm help WORD`. */
import { suggest } from '../../job/index.ts';
import { groups, readPage, type Topic, topics } from '../topics.ts';
import { SearchIndex } from './ranking.ts';
import type { Page } from './sections.ts';
import { isGuess } from './terms.ts';

const SHOWN_MAX = 8;
/** Up to this many characters, the section of the best match is shown whole. */
const SHORT_SECTION_MAX = 1500;
const REFERENCES = new Set(['cheat-sheet', ...Object.keys(groups.Reference)]);

/** Built by the first search. */
let index: SearchIndex | undefined;

/** The pages that the command and the site search. */
export function searchedPages(): Page[] {
  // The messages of all errors would crowd out the pages that explain a word.
  const searched = topics.filter((topic) => topic !== 'errors');
  return searched.map((topic) => ({ topic, kind: kindOf(topic), markdown: readPage(topic) }));
}

function kindOf(topic: Topic): Page['kind'] {
  if (topic === 'changelog') return 'changelog';
  return REFERENCES.has(topic) ? 'reference' : 'guide';
}

/** The best matches as a page of Markdown, or null if the manual has none of the words. */
export function searchManual(query: string): string | null {
  index ??= new SearchIndex(searchedPages(), suggest);
  const { terms, matches } = index.find(query);
  // A misspelled command or topic gets a suggestion instead.
  if (matches.length === 0 || terms.every(isGuess)) return null;

  const parts = matches.slice(0, SHOWN_MAX).map(({ section, passage, isNamed }, rank) => {
    const isShortBest = rank === 0 && section.markdown.length <= SHORT_SECTION_MAX;
    const { markdown } = isNamed || isShortBest ? section : passage;
    return `## ${section.heading} (\`rainstorm help ${section.page.topic}\`)\n\n${markdown}`;
  });
  const otherTopics = new Set(matches.slice(SHOWN_MAX).map(({ section }) => section.page.topic));
  if (otherTopics.size > 0) {
    parts.push(`More matches are in: ${[...otherTopics].slice(0, SHOWN_MAX).join(', ')}.`);
  }
  return parts.join('\n\n');
}
