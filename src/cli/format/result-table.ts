/**
 * Lays out JSON Lines as an aligned table, a block of rows at a time.
 *
 * Values are never cut or converted. The header is repeated when a later block needs other or wider columns.
 * In Markdown, it is repeated only for other columns. Changes are shown as their operation and row.
 */
import { type Field, membersOf, type Row } from '../../connectors/index.ts';
import { markdownCell, markdownRow } from './markdown.ts';
import type { Style } from './terminal.ts';
import { displayWidth, visible } from './text.ts';

const GAP = '  ';
/** The name of the column with the operation of a change. */
const OPERATION = '(change)';
const DECIMAL = /^-?\d+\.\d+$/;

interface Column {
  readonly width: number;
  readonly isNumeric: boolean;
}

export class ResultTable {
  readonly #style: Pick<Style, 'bold'>;
  readonly #hasChanges: boolean;
  readonly #isMarkdown: boolean;
  readonly #escape: (text: string) => string;
  readonly #columns = new Map<string, Column>();
  #header: string | null = null;

  constructor(style: Pick<Style, 'bold'>, hasChanges: boolean, isMarkdown = false) {
    this.#isMarkdown = isMarkdown;
    this.#escape = isMarkdown ? markdownCell : visible;
    this.#style = style;
    this.#hasChanges = hasChanges;
  }

  /** The text for the next `lines`, each a JSON object. */
  render(lines: readonly string[]): string {
    const rows = lines.map((line) => this.#rowOf(line));
    for (const row of rows) this.#measure(row);
    const titles = this.#line((name) => name);
    const header = this.#isMarkdown ? [...this.#columns.keys()].join() : titles;
    const texts = rows.map((row) => this.#line((name) => cellOf(row.get(name))));
    if (rows.length > 0 && header !== this.#header) {
      const heading = this.#isMarkdown ? `${titles}\n${this.#rule()}` : this.#style.bold(titles);
      texts.unshift(`${this.#header === null ? '' : '\n'}${heading}`);
      this.#header = header;
    }
    return texts.map((text) => `${text}\n`).join('');
  }

  #rowOf(text: string): Row {
    const record = membersOf({ kind: 'nested', text });
    const [op, before, after] = ['op', 'before', 'after'].map((name) => record.get(name));
    const row = after?.kind === 'nested' ? after : before;
    if (!this.#hasChanges || op === undefined || row?.kind !== 'nested') return record;
    return new Map([[OPERATION, op], ...membersOf(row)]);
  }

  #measure(row: Row): void {
    for (const [name, field] of row) {
      const { width, isNumeric } = this.#columns.get(name) ?? {
        width: displayWidth(this.#escape(name)),
        isNumeric: true,
      };
      const isNumber = field.kind === 'number' || field.kind === 'null' || DECIMAL.test(field.text);
      this.#columns.set(name, {
        width: Math.max(width, displayWidth(this.#escape(cellOf(field)))),
        isNumeric: isNumeric && isNumber,
      });
    }
  }

  #line(textOf: (name: string) => string): string {
    const cells = [...this.#columns].map(([name, { width, isNumeric }]) => {
      const text = this.#escape(textOf(name));
      const padding = ' '.repeat(width - displayWidth(text));
      return isNumeric ? padding + text : text + padding;
    });
    return this.#isMarkdown ? markdownRow(cells) : cells.join(GAP).trimEnd();
  }

  /** The line below a Markdown header. */
  #rule(): string {
    const cells = [...this.#columns.values()].map(({ width, isNumeric }) =>
      (isNumeric ? '-:' : '-').padStart(width + 2, '-'),
    );
    return `|${cells.join('|')}|`;
  }
}

function cellOf(field: Field | undefined): string {
  if (field === undefined) return '';
  return field.kind === 'null' ? 'NULL' : field.text;
}
