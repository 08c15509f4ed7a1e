/** Splits a page of Markdown into the sections that the search ranks, and those into passages. */
import { type Block, parseBlocks } from '../markdown.ts';

const ITALIC = /(?<!\*)\*([\w -]+)\*(?!\*)/g;
const LINK_TARGET = /\]\([^)]*\)/g;

export interface Page {
  readonly topic: string;
  /** A guide explains tasks, a reference lists cases, and the changelog mentions nearly everything. */
  readonly kind: 'guide' | 'reference' | 'changelog';
  readonly markdown: string;
}

export interface Section {
  readonly page: Page;
  /** Among the sections of its page. The first has the page's title as its heading. */
  readonly position: number;
  readonly heading: string;
  /** The headings of the page and of the sections that contain this one. */
  readonly parents: readonly string[];
  /** Without the heading, and without subsections. */
  readonly markdown: string;
  readonly passages: readonly Passage[];
}

/** A paragraph, a list item, an example or a row of a table. */
export interface Passage {
  readonly markdown: string;
  /** What is searched: without the targets of links. */
  readonly text: string;
  /** The first cell of a row, and the terms in italics. */
  readonly subject: string;
  readonly isExample: boolean;
}

export function sectionsOf(page: Page): Section[] {
  const parts: { heading: string; parents: string[]; lines: string[] }[] = [];
  let path: string[] = [];
  let isInCode = false; // where # begins a comment
  for (const line of page.markdown.split('\n')) {
    if (line.startsWith('```')) isInCode = !isInCode;
    const match = isInCode ? null : /^(#+) (.*)/.exec(line);
    if (match === null) {
      parts.at(-1)?.lines.push(line);
      continue;
    }
    const [, hashes, heading] = match;
    const parents = path.slice(0, hashes.length - 1);
    path = [...parents, heading];
    parts.push({ heading, parents, lines: [] });
  }
  return parts.map(({ heading, parents, lines }, position) => {
    const markdown = lines.join('\n');
    return { page, position, heading, parents, markdown, passages: passagesOf(markdown) };
  });
}

function passagesOf(section: string): Passage[] {
  const passages: Passage[] = [];
  for (const block of parseBlocks(section)) {
    for (const [markdown, firstCell = ''] of partsOf(block)) {
      const text = markdown.replace(LINK_TARGET, ']');
      const terms = text.match(ITALIC) ?? [];
      const subject = [firstCell.replace(LINK_TARGET, ']'), ...terms].join(' ');
      passages.push({ markdown, text, subject, isExample: block.kind === 'code' });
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
