/**
 * Searches the site. The manual is ranked from its Markdown, exactly as by `rainstorm help WORD`, and the generator's
 * index supplies only the excerpts. The pages that the command does not search, such as the error codes, follow it.
 */
import { suggest } from '../../src/job/suggest.ts';
import { SearchIndex } from '../../src/manual/search/ranking.ts';
import type { Page } from '../../src/manual/search/sections.ts';
import { stemmed, WORD } from '../../src/manual/search/stems.ts';
import type { Term } from '../../src/manual/search/terms.ts';

/** A section of a page. Its title and text are HTML, and its location is `PAGE.html#ANCHOR`. */
export interface IndexItem {
  readonly location: string;
  readonly title: string;
  readonly text: string;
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

const PASSAGE_START = /(?=<(?:p|li|pre)>)|(?<=<\/(?:p|pre|ul|ol)>)/;
const MARKUP = /<[^>]*>|&#?\w+;/g;

export class SiteSearch {
  readonly #items: readonly IndexItem[];
  /** The positions of each page's sections in the index. */
  readonly #ids = new Map<string, number[]>();
  readonly #manual: SearchIndex;
  readonly #manualText: string;
  readonly #others: SearchIndex;
  readonly #othersText: string;

  constructor(manual: readonly Page[], items: readonly IndexItem[]) {
    this.#items = items;
    for (const [id, { location }] of items.entries()) {
      const topic = location.split('.')[0];
      this.#ids.set(topic, [...(this.#ids.get(topic) ?? []), id]);
    }
    const others: Page[] = [];
    for (const [topic, ids] of this.#ids) {
      if (manual.some((page) => page.topic === topic)) continue;
      const markdown = ids.map((id) => markdownOf(items[id])).join('\n');
      others.push({ topic, kind: 'reference', markdown });
    }
    this.#manual = new SearchIndex(manual, suggest);
    this.#manualText = textOf(manual);
    this.#others = new SearchIndex(others, suggest);
    this.#othersText = textOf(others);
  }

  /** The sections that have any of the words, best first. `input` is HTML. */
  find(input: string): Result[] {
    const query = oneLine(input).toLowerCase();
    const manual = this.#results(this.#manual, query);
    const others = this.#results(this.#others, query);
    // As when the reader has pasted an error's code or message.
    const isQuotedFromOthers =
      this.#othersText.includes(query) && !this.#manualText.includes(query);
    return isQuotedFromOthers ? [...others, ...manual] : [...manual, ...others];
  }

  #results(index: SearchIndex, query: string): Result[] {
    const { terms, matches } = index.find(query);
    return matches.flatMap(({ section }) => {
      const id = this.#ids.get(section.page.topic)?.[section.position];
      return id === undefined ? [] : [{ id, ranges: () => rangesOf(this.#items[id].text, terms) }];
    });
  }
}

function markdownOf({ title, text }: IndexItem): string {
  const paragraphs = text.split(PASSAGE_START).map(oneLine);
  // The indent keeps a comment of an example from becoming a heading.
  return [`# ${oneLine(title)}`, ...paragraphs].join('\n\n ');
}

function textOf(pages: readonly Page[]): string {
  const markdown = pages.map((page) => page.markdown).join(' ');
  return markdown.toLowerCase().replace(/\s+/g, ' ');
}

function rangesOf(html: string, terms: readonly Term[]): Range[] {
  const words = [...blankMarkup(html).matchAll(WORD)];
  const stems = words.map(([word]) => stemmed(word));
  const spellings = terms.flat().map((spelling) => spelling.stems);
  const offset = bestOffset(html, terms);
  const ranges: Range[] = [];
  for (const [i, { index: start }] of words.entries()) {
    const isCovered = start < (ranges.at(-1)?.end ?? offset);
    if (isCovered) continue;
    const lengths = spellings.map((spelling) => matchedWords(stems, i, spelling));
    const length = Math.max(...lengths);
    if (length === 0) continue;
    const last = words[i + length - 1];
    const end = last.index + last[0].length;
    ranges.push({ start, end, value: end - start });
  }
  return ranges;
}

/** The number of words in `spelling` if it occurs at this position of `stems`, and otherwise 0. */
function matchedWords(stems: readonly string[], position: number, spelling: string): number {
  const count = spelling.match(WORD)?.length ?? 0;
  return stems.slice(position, position + count).join('') === spelling ? count : 0;
}

/** Where the first of the passages with the most terms starts. */
function bestOffset(html: string, terms: readonly Term[]): number {
  let best = { offset: 0, count: 0 };
  let offset = 0;
  for (const passage of html.split(PASSAGE_START)) {
    const text = stemmed(oneLine(passage));
    const found = terms.filter((term) => term.some(({ stems }) => text.includes(stems)));
    if (found.length > best.count) best = { offset, count: found.length };
    offset += passage.length;
  }
  return best.offset;
}

function oneLine(html: string): string {
  return html.replace(MARKUP, ' ').replace(/\s+/g, ' ').trim();
}

/** Keeps the offsets of the text. */
function blankMarkup(html: string): string {
  return html.replace(MARKUP, (markup) => ' '.repeat(markup.length));
}
