/**
 * Finds words in the manual, for `rainstorm help WORD`.
 *
 * The unit of search is a passage: a paragraph, a list item, an example or a row of a table. Its score is
 *
 *   the sum over the words of: the word's rarity in the manual × the weight of the place where it occurs
 *
 * so that `late` ranks the section "Late records" above a passing mention. The title of the page and the rest of
 * the section count too, since a passage seldom repeats its subject.
 */
import { type Block, parseBlocks } from './markdown.ts';
import { patternsOf } from './search-terms.ts';
import { groups, readPage, type Topic, topics } from './topics.ts';

const SHOWN_MAX = 8;
/** Up to this many characters, the section of the best match is shown whole. */
const SHORT_SECTION_MAX = 1500;
/** A heading, the first cell of a row and a term in italics say what the passage is about. */
const WEIGHTS = { headingAndText: 1.8, subject: 1.5, heading: 1.5, text: 1, example: 0.7 } as const;
/** Added for a word in the title of the page, and for one that is only elsewhere in the section. */
const CONTEXT = { title: 0.5, section: 0.4 } as const;
/** These pages list cases without explaining them, so an equal match in a guide comes first. */
const LISTS = new Set(['cheat-sheet', 'change-a-job', ...Object.keys(groups.Reference)]);
const LIST_FACTOR = 0.85;
/** For a passage that has several words exactly as they were typed, such as "already running". */
const PHRASE_FACTOR = 1.5;
const ITALIC = /(?<!\*)\*([\w -]+)\*(?!\*)/g;
const LINK_TARGET = /\]\([^)]*\)/g;

interface Section {
  readonly topic: Topic;
  readonly pageTitle: string;
  readonly heading: string;
  /** Without the heading, and without subsections. */
  readonly markdown: string;
}

interface Passage {
  readonly section: Section;
  readonly markdown: string;
  /** What is searched: without the targets of links. */
  readonly text: string;
  readonly subject: string;
  readonly isExample: boolean;
}

/** The best matches as a page of Markdown, or null if the manual has none of the words. */
export function searchManual(query: string): string | null {
  // The messages of all errors would crowd out the pages that explain a word.
  const searched = topics.filter((topic) => topic !== 'errors');
  const sections = searched.flatMap(sectionsOf);
  const ranked = rank(sections.flatMap(passagesOf), query);
  if (ranked.length === 0) return null;

  const bestOfSection = new Map<Section, string>();
  const named = sections.filter(({ heading }) => nameIn(heading) === nameIn(query));
  for (const section of named) bestOfSection.set(section, section.markdown);
  const [{ section: best }] = ranked;
  if (best.markdown.length <= SHORT_SECTION_MAX) bestOfSection.set(best, best.markdown);
  for (const { section, markdown } of ranked) {
    if (!bestOfSection.has(section)) bestOfSection.set(section, markdown);
  }

  const matches = [...bestOfSection];
  const parts = matches
    .slice(0, SHOWN_MAX)
    .map(([{ heading, topic }, text]) => `## ${heading} (\`rainstorm help ${topic}\`)\n\n${text}`);
  const otherTopics = new Set(matches.slice(SHOWN_MAX).map(([{ topic }]) => topic));
  if (otherTopics.size > 0) {
    parts.push(`More matches are in: ${[...otherTopics].slice(0, SHOWN_MAX).join(', ')}.`);
  }
  return parts.join('\n\n');
}

/** `timed` for the headings "timed()" and "Stream.timed". */
function nameIn(heading: string): string {
  return heading.toLowerCase().replace(/^(\w+\.)+|\(\)$/g, '');
}

function sectionsOf(topic: Topic): Section[] {
  const sections: { heading: string; lines: string[] }[] = [];
  let isInCode = false; // where # begins a comment
  for (const line of readPage(topic).split('\n')) {
    if (line.startsWith('```')) isInCode = !isInCode;
    const heading = isInCode ? undefined : /^#+ (.*)/.exec(line)?.[1];
    if (heading === undefined) sections.at(-1)?.lines.push(line);
    else sections.push({ heading, lines: [] });
  }
  const pageTitle = sections[0].heading;
  return sections.map(({ heading, lines }) => ({
    topic,
    pageTitle,
    heading,
    markdown: lines.join('\n'),
  }));
}

function passagesOf(section: Section): Passage[] {
  const passages: Passage[] = [];
  for (const block of parseBlocks(section.markdown)) {
    for (const [markdown, firstCell = ''] of partsOf(block)) {
      const text = markdown.replace(LINK_TARGET, ']');
      const terms = text.match(ITALIC) ?? [];
      const subject = [firstCell, ...terms].join(' ');
      passages.push({ section, markdown, text, subject, isExample: block.kind === 'code' });
    }
  }
  return passages;
}

function partsOf(block: Block): [markdown: string, firstCell?: string][] {
  if (block.kind === 'list') return block.items.map(({ text }) => [text]);
  if (block.kind === 'code') return [[`\`\`\`\n${block.text}\`\`\``]];
  if (block.kind !== 'table') return [[block.text]];
  const [header, ...rows] = block.rows;
  return rows.map((cells) => [rowAsText(header, cells), cells[0]]);
}

/** Apart from its table, a row of many cells needs the names of the columns. */
function rowAsText(header: readonly string[], [first, ...others]: readonly string[]): string {
  if (others.length === 1) return `${first} - ${others[0]}`;
  const labelled = others.flatMap((cell, i) => (cell === '' ? [] : [`${header[i + 1]}: ${cell}`]));
  return [first, ...labelled].join(' - ');
}

/** The passages that have any of the words, best first. Equal ones stay in reading order. */
function rank(passages: readonly Passage[], query: string): Passage[] {
  const scores = new Map<Passage, number>();
  const found = new Set<Passage>();
  for (const pattern of patternsOf(query)) {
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
      if (LISTS.has(section.topic)) weight *= LIST_FACTOR;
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
  const scored = [...scores].filter(([passage]) => found.has(passage));
  return scored.sort(([, a], [, b]) => b - a).map(([passage]) => passage);
}

function weightIn({ section, subject, text, isExample }: Passage, pattern: RegExp): number {
  const isInText = pattern.test(text);
  if (isExample) return isInText ? WEIGHTS.example : 0;
  if (pattern.test(section.heading)) return isInText ? WEIGHTS.headingAndText : WEIGHTS.heading;
  if (!isInText) return 0;
  return pattern.test(subject) ? WEIGHTS.subject : WEIGHTS.text;
}
