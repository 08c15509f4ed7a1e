/** Finds words in the manual, for `rainstorm help WORD`. */
import { type Block, parseBlocks } from './markdown.ts';
import { type RankedPassage, type RankedSection, rank } from './ranking.ts';
import { groups, readPage, type Topic, topics } from './topics.ts';

const SHOWN_MAX = 8;
/** Up to this many characters, the section of the best match is shown whole. */
const SHORT_SECTION_MAX = 1500;
const LISTS = new Set([
  'cheat-sheet',
  'change-a-job',
  'changelog',
  ...Object.keys(groups.Reference),
]);
const ITALIC = /(?<!\*)\*([\w -]+)\*(?!\*)/g;
const LINK_TARGET = /\]\([^)]*\)/g;

interface Section extends RankedSection {
  readonly topic: Topic;
  /** Without the heading, and without subsections. */
  readonly markdown: string;
}

interface Passage extends RankedPassage {
  readonly section: Section;
  readonly markdown: string;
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
    isList: LISTS.has(topic),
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
