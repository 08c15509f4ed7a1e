/** Searches the generator's index with the ranking of `rainstorm help WORD`, and completes words as they are typed. */
import { suggest } from '../../src/job/suggest.ts';
import { type RankedPassage, rank } from '../../src/manual/ranking.ts';
import { patternsOf, significantWords } from '../../src/manual/search-terms.ts';

/** A section of a page. Its title and text are HTML, and its path starts with the tab and the page. */
export interface IndexItem {
  readonly title: string;
  readonly text: string;
  readonly path: readonly string[];
}

/** Offsets in the HTML of a section. `value` is the length to underline. */
interface Range {
  readonly start: number;
  readonly end: number;
  readonly value: number;
}

export interface Result {
  /** The position of the section in the index. */
  readonly id: number;
  /** The matches from the best passage on, where the excerpt starts. */
  ranges(): Range[];
}

interface Passage extends RankedPassage {
  readonly id: number;
  readonly offset: number;
}

const PASSAGE_START = /(?=<(?:p|li|pre)>)|(?<=<\/(?:p|pre|ul|ol)>)/;
const MARKUP = /<[^>]*>|&#?\w+;/g;
const WORD = /[\w.$-]*\w/g;
const NAME = /[a-z]\w*/g;

export class SiteSearch {
  readonly #items: readonly IndexItem[];
  readonly #passages: Passage[];
  readonly #allText: string;
  /** The most frequent first. */
  readonly #vocabulary: string[];

  constructor(items: readonly IndexItem[]) {
    this.#items = items;
    this.#passages = items.flatMap(passagesOf);
    this.#allText = blankMarkup(items.map(({ title, text }) => `${title} ${text}`).join(' '));
    const counts = new Map<string, number>();
    for (const name of this.#allText.toLowerCase().match(NAME) ?? [])
      counts.set(name, (counts.get(name) ?? 0) + 1);
    this.#vocabulary = [...counts].sort(([, a], [, b]) => b - a).map(([name]) => name);
  }

  /** The sections that have any of the words, best first. `input` is HTML. */
  find(input: string): Result[] {
    const typed = plainText(input).toLowerCase();
    const significant = significantWords(typed);
    const query = typed.replace(WORD, (word) =>
      significant.includes(word) ? this.#corrected(word) : word,
    );
    const results = new Map<number, Result>();
    for (const { id, offset } of rank(this.#passages, query)) {
      if (results.has(id)) continue;
      results.set(id, { id, ranges: () => rangesOf(this.#items[id].text, offset, query) });
    }
    return [...results.values()];
  }

  /** A word that the manual lacks is split into its parts, completed, or read as a typo. */
  #corrected(word: string): string {
    const spellings = [word, word.replaceAll('_', '-')];
    const known = spellings.find((each) =>
      patternsOf(each).some((pattern) => pattern.test(this.#allText)),
    );
    if (known !== undefined) return known;
    const completed = this.#vocabulary.find((name) => name.startsWith(word));
    if (completed !== undefined) return completed;
    const parts = word.match(/[a-z0-9]+/g) ?? [];
    if (parts[0] !== word) return parts.map((part) => this.#corrected(part)).join(' ');
    const similar = this.#vocabulary.filter((name) => name[0] === word[0]);
    return suggest(word, similar) ?? word;
  }
}

function passagesOf({ title, text, path }: IndexItem, id: number): Passage[] {
  const heading = plainText(title);
  const section = { heading, pageTitle: path[1] ?? heading, isList: path[0] === 'Reference' };
  const passages: Passage[] = [];
  let offset = 0;
  for (const html of text.split(PASSAGE_START)) {
    const isExample = html.startsWith('<pre>');
    passages.push({ id, offset, section, text: plainText(html), subject: '', isExample });
    offset += html.length;
  }
  return passages;
}

function rangesOf(html: string, offset: number, query: string): Range[] {
  const text = blankMarkup(html);
  const sources = patternsOf(query).map((pattern) => pattern.source);
  const matches = [...text.matchAll(new RegExp(sources.join('|'), 'gi'))];
  return matches
    .filter(({ index }) => index >= offset)
    .map(({ index, 0: { length } }) => ({ start: index, end: index + length, value: length }));
}

function plainText(html: string): string {
  return html.replace(MARKUP, ' ');
}

/** Keeps the offsets of the text. */
function blankMarkup(html: string): string {
  return html.replace(MARKUP, (markup) => ' '.repeat(markup.length));
}
