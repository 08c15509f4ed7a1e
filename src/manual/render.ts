/** Renders a page as plain text for a terminal or a pager. */
import { posix } from 'node:path';
import { unreachable } from '../core/index.ts';
import { type Block, parseBlocks } from './markdown.ts';
import { helpNameOf, isTopic } from './topics.ts';

const COLUMN_GAP = '  ';
const SPAN_LENGTH_MAX = 36;
/** A code span, bold text or a link. Code spans match first, so that nothing inside them changes. */
const INLINE = /`[^`]*`|\*\*(.+?)\*\*|\[([^\]]+)\]\(([^)]+)\)/g;

/**
 * Wraps headings, prose and tables at `width` columns. So that they can be pasted, code is never
 * wrapped or indented, and a word that is longer than a line is not split.
 */
export function renderPage(markdown: string, width: number): string {
  const blocks = parseBlocks(markdown).map((block) => renderBlock(block, width).join('\n'));
  return `${blocks.join('\n\n')}\n`;
}

function renderBlock(block: Block, width: number): string[] {
  switch (block.kind) {
    case 'heading': {
      const title = wrap(plain(block.text), width);
      return [...title, ('=-'[block.level - 1] ?? '~').repeat(longest(title))];
    }
    case 'paragraph':
      return wrap(plain(block.text), width);
    case 'list':
      return block.items.flatMap(({ marker, text }) => renderItem(marker, plain(text), width));
    case 'table':
      return renderTable(block.rows, width);
    case 'code':
      return ['```', block.text.slice(0, -1), '```'];
    default:
      return unreachable(block);
  }
}

/** Removes emphasis and replaces links with something that a terminal user can follow. */
function plain(text: string): string {
  return text.replace(INLINE, (span, bold?: string, label?: string, target?: string) => {
    if (label === undefined || target === undefined) return bold ?? span;
    const [file, anchor] = target.split('#');
    const topic = file.replace(/\.md$/, '');
    if (file === '') return label;
    if (isTopic(topic)) return `${label} (\`rainstorm help ${helpNameOf(topic, anchor)}\`)`;
    if (/^https?:/.test(target)) return `${label} (${target})`;
    return `${label} (${posix.join('src/manual', file)} in the source tree)`;
  });
}

/** A short code span counts as one word, so that a command is not split across lines. */
function wordsOf(text: string): string[] {
  const words = text.match(/(?:`[^`]*`|\S)+/g) ?? [];
  return words.flatMap((word) => (word.length > SPAN_LENGTH_MAX ? word.split(' ') : [word]));
}

export function wrap(text: string, width: number): string[] {
  const lines: string[] = [];
  let line = '';
  for (const word of wordsOf(text)) {
    if (line !== '' && line.length + 1 + word.length > width) {
      lines.push(line);
      line = word;
    } else {
      line = line === '' ? word : `${line} ${word}`;
    }
  }
  return [...lines, line];
}

function longest(strings: readonly string[]): number {
  return Math.max(0, ...strings.map(({ length }) => length));
}

function renderItem(marker: string, text: string, width: number): string[] {
  const indent = ' '.repeat(marker.length);
  const lines = wrap(text, width - marker.length - 1);
  return lines.map((line, i) => `${i === 0 ? marker : indent} ${line}`);
}

function renderTable(source: readonly (readonly string[])[], width: number): string[] {
  const [header, ...body] = source.map((row) => row.map(plain));
  const widths = columnWidths([header, ...body], width);
  if (widths === null) return body.flatMap((row) => renderRowAsItem(header, row, width));
  const rule = widths.map((each) => '-'.repeat(each));
  return [header, rule, ...body].flatMap((row) => {
    const cells = row.map((cell, column) => wrap(cell, widths[column]));
    const height = Math.max(...cells.map((lines) => lines.length));
    return Array.from({ length: height }, (_, i) =>
      cells
        .map((lines, column) => (lines[i] ?? '').padEnd(widths[column]))
        .join(COLUMN_GAP)
        .trimEnd(),
    );
  });
}

/** Prints the cells of a row below each other, each after the title of its column. */
function renderRowAsItem(
  header: readonly string[],
  row: readonly string[],
  width: number,
): string[] {
  return row.flatMap((cell, column) => {
    const title = header[column];
    const text = title === '' ? cell : `${title}: ${cell}`;
    return renderItem(column === 0 ? '-' : ' ', text, width);
  });
}

/**
 * Narrows the widest column until the table fits, but never below the column's longest word.
 * Returns null if those words do not fit side by side.
 */
function columnWidths(rows: readonly (readonly string[])[], width: number): number[] | null {
  const columns = rows[0].map((_, column) => rows.map((row) => row[column]));
  const least = columns.map((cells) => longest(cells.flatMap(wordsOf)));
  const widths = columns.map(longest);
  const total = widths.reduce((sum, each) => sum + each + COLUMN_GAP.length, -COLUMN_GAP.length);
  for (let excess = total - width; excess > 0; excess--) {
    const shrinkable = widths.map((each, column) => (each > least[column] ? each : 0));
    const widest = Math.max(...shrinkable);
    if (widest === 0) return null;
    widths[shrinkable.indexOf(widest)] -= 1;
  }
  return widths;
}
