/**
 * Lays out JSON Lines as an aligned table, a block of rows at a time.
 *
 * Values are never cut or converted. The header is repeated when a later block needs other or wider columns.
 * Changes are shown as their operation and row.
 */
import { type Field, membersOf, type Row } from '../../connectors/index.ts';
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
  readonly #columns = new Map<string, Column>();
  #header: string | null = null;

  constructor(style: Pick<Style, 'bold'>, hasChanges: boolean) {
    this.#style = style;
    this.#hasChanges = hasChanges;
  }

  /** The text for the next `lines`, each a JSON object. */
  render(lines: readonly string[]): string {
    const rows = lines.map((line) => this.#rowOf(line));
    for (const row of rows) this.#measure(row);
    const header = this.#line(visible);
    const texts = rows.map((row) => this.#line((name) => cellOf(row.get(name))));
    if (rows.length > 0 && header !== this.#header) {
      texts.unshift(`${this.#header === null ? '' : '\n'}${this.#style.bold(header)}`);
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
        width: displayWidth(visible(name)),
        isNumeric: true,
      };
      const isNumber = field.kind === 'number' || field.kind === 'null' || DECIMAL.test(field.text);
      this.#columns.set(name, {
        width: Math.max(width, displayWidth(cellOf(field))),
        isNumeric: isNumeric && isNumber,
      });
    }
  }

  #line(textOf: (name: string) => string): string {
    const cells = [...this.#columns].map(([name, { width, isNumeric }]) => {
      const text = textOf(name);
      const padding = ' '.repeat(width - displayWidth(text));
      return isNumeric ? padding + text : text + padding;
    });
    return cells.join(GAP).trimEnd();
  }
}

function cellOf(field: Field | undefined): string {
  if (field === undefined) return '';
  return field.kind === 'null' ? 'NULL' : visible(field.text);
}
