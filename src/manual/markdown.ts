/**
 * Parses the subset of Markdown that the manual uses: headings, paragraphs, flat lists, tables and
 * fenced code. Blocks are separated by blank lines.
 */

export type Block =
  | { readonly kind: 'heading'; readonly level: number; readonly text: string }
  | { readonly kind: 'paragraph'; readonly text: string }
  | { readonly kind: 'list'; readonly items: readonly ListItem[] }
  | { readonly kind: 'table'; readonly rows: readonly (readonly string[])[] }
  | { readonly kind: 'code'; readonly language: string; readonly text: string };

export interface ListItem {
  /** `-` or a number with its period */
  readonly marker: string;
  readonly text: string;
}

/** Fenced code, or consecutive non-blank lines. */
const BLOCK = /^```(\w*)\n([\s\S]*?)^```$|^.+(?:\n(?!```).+)*/gm;
const HEADING = /^(#+) (.*)$/;
const ITEM = /^(-|\d+\.) (.*(?:\n .*)*)/gm;

export function parseBlocks(markdown: string): Block[] {
  return [...markdown.matchAll(BLOCK)].map(([text, language, code]) =>
    code === undefined ? textBlock(text) : { kind: 'code', language, text: code },
  );
}

function textBlock(text: string): Block {
  const heading = HEADING.exec(text);
  if (heading !== null) return { kind: 'heading', level: heading[1].length, text: heading[2] };
  if (text.startsWith('|')) {
    const [header, _rule, ...rows] = text.split('\n');
    return { kind: 'table', rows: [header, ...rows].map(cellsOf) };
  }
  const items = [...text.matchAll(ITEM)];
  if (items[0]?.index !== 0) return { kind: 'paragraph', text: oneLine(text) };
  return {
    kind: 'list',
    items: items.map(([, marker, item]) => ({ marker, text: oneLine(item) })),
  };
}

function cellsOf(row: string): string[] {
  const cells = row.split(/(?<!\\)\|/).slice(1, -1);
  return cells.map((cell) => cell.trim().replaceAll('\\|', '|'));
}

function oneLine(text: string): string {
  return text.replace(/\n */g, ' ');
}
