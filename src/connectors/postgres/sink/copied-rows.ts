/**
 * Converts a run of puts to the text of COPY: `{"id":1,"name":null}` becomes `1<tab>\N`.
 * It works a slice at a time, so that the server reads one while the next is made.
 *
 * A row takes the fastest of three routes that is safe for it:
 * 1. A slice that was logged as COPY text passes unchanged, unless a cell is doubtful: the table
 *    might get another value from its JSON.
 * 2. The kernel `copyRows` converts JSON whose values follow the rules of `cell-rules.ts`.
 * 3. Any other row is "unusual". It is parsed and converted by itself.
 */
import { isUtf8 } from 'node:buffer';
import {
  bytesOf,
  type CellRule,
  type CopyRowsArgs,
  copyRows,
  declaredColumns,
  type KernelPool,
  rowDecoder,
} from '../../../kernels/index.ts';
import type { Puts } from '../../sql/sql-table.ts';
import { NULL, type Row, RowRejected, typed } from '../../types/row.ts';
import type { TableColumn } from '../client/catalog.ts';
import { type Cells, cellRule, doubtfulCells } from './cell-rules.ts';
import { copyLine, rowInputs } from './column-input.ts';

const SLICE_BYTES = 128 * 1024;

/** Whether a slice of logged COPY text may go to the server unchanged. */
type SliceCheck = (text: Buffer) => boolean;

export interface CopyTarget {
  /** The columns of the puts in their order, and then those that are set to null. */
  readonly columns: readonly TableColumn[];
  readonly keys: readonly string[];
  /** As for `rowInputs`. */
  readonly isOwn: boolean;
  /** The sink alters the table to fit its rows. */
  readonly isAdapted: boolean;
  readonly checksFloats: boolean;
  readonly kernels: KernelPool | undefined;
  /** Whether the table must be altered for this row, or the row for the table. */
  needsChange(row: Row): boolean;
}

export class CopiedRows {
  /** How many puts `slices` has converted. It ends before one that has other fields, alters the table or is rejected. */
  count = 0;
  readonly #puts: Puts;
  readonly #target: CopyTarget;
  readonly #rules: readonly CellRule[];
  /** How many columns at the end of each row are set to null. */
  readonly #nullCount: number;
  /** Null if no slice may pass unchanged. */
  readonly #mayPass: SliceCheck | null;

  /** Null if even nulls would alter the table. */
  static of(puts: Puts, target: CopyTarget): CopiedRows | null {
    const nulls = new Map([...puts.typings].map(([name, typing]) => [name, typed(NULL, typing)]));
    return target.needsChange(nulls) ? null : new CopiedRows(puts, target);
  }

  private constructor(puts: Puts, target: CopyTarget) {
    const { columns, keys, isAdapted, checksFloats } = target;
    this.#puts = puts;
    this.#target = target;
    const cells = columns.slice(0, puts.typings.size).map(
      (column): Cells => ({
        column,
        typing: puts.typings.get(column.name),
        isKey: keys.includes(column.name),
        isAdapted,
        checksFloats,
        takes: (field) => this.#inputs(new Map([[column.name, field]]), [column]) !== null,
      }),
    );
    this.#rules = cells.map(cellRule);
    this.#nullCount = columns.length - cells.length;
    const isLoggedAsCopy = puts.block.encodingAt(puts.from) === 'copy';
    this.#mayPass = isLoggedAsCopy ? this.#sliceCheck(cells) : null;
  }

  async *slices(): AsyncGenerator<Uint8Array> {
    const { from, to } = this.#puts;
    const { kernels } = this.#target;
    while (from + this.count < to) {
      const first = from + this.count;
      const end = this.#sliceEnd(first);
      const logged = this.#loggedText(first, end);
      if (logged !== null) {
        this.count += end - first;
        yield logged;
        continue;
      }

      const args = { ...this.#jsonLines(first, end), rules: this.#rules, nulls: this.#nullCount };
      const { text, unusual } = await (kernels?.run('copy', args) ?? copyRows(args));
      if (!isUtf8(text)) return;

      // The kernel has left out the unusual rows. Each belongs at the byte `at` of its text.
      const pieces: Uint8Array[] = [];
      let done = 0;
      for (const { index, at } of unusual) {
        pieces.push(text.subarray(done, at));
        done = at;
        const line = this.#unusualLine(first + index);
        if (line === null) {
          // The load ends here, and the caller writes the remaining puts as parsed rows.
          this.count += index;
          yield Buffer.concat(pieces);
          return;
        }
        pieces.push(Buffer.from(line));
      }
      this.count += end - first;
      yield pieces.length === 0 ? text : Buffer.concat([...pieces, text.subarray(done)]);
    }
  }

  /** A slice has at least one row, however long that is. */
  #sliceEnd(first: number): number {
    const { block, to } = this.#puts;
    const offset = block.starts[first];
    let end = first + 1;
    while (end < to && block.ends[end] - offset < SLICE_BYTES) end++;
    return end;
  }

  /** The slice as it was logged, with the null columns appended. Null if it must be converted. */
  #loggedText(first: number, end: number): Buffer | null {
    if (this.#mayPass === null) return null;
    const { bytes } = bytesOf(this.#puts.block.lines(first, end));
    if (!this.#mayPass(bytes)) return null;
    if (this.#nullCount === 0) return bytes;
    const nullCells = '\t\\N'.repeat(this.#nullCount);
    return Buffer.from(bytes.toString().replaceAll('\n', `${nullCells}\n`));
  }

  /** Builds one regular expression that finds a doubtful cell anywhere in a slice. */
  #sliceCheck(cells: readonly Cells[]): SliceCheck | null {
    const { block, from } = this.#puts;
    const declared = declaredColumns(block.typesAt(from));
    // For each column, a lookahead that holds at the start of a safe cell.
    const lookaheads: string[] = [];
    for (const [i, [name, type]] of declared.entries()) {
      if (cells[i]?.column.name !== name) return null;
      const doubts = doubtfulCells(cells[i], this.#rules[i], type);
      if (doubts === null) return null;
      lookaheads.push(doubts.length === 0 ? '' : `(?!${doubts.join('|')})`);
    }
    // The cells after the last doubtful column need not be scanned.
    while (lookaheads.at(-1) === '') lookaheads.pop();
    if (lookaheads.length === 0) return () => true;

    const rowStart = '(?:^|\n)';
    const toNextCell = '[^\t]*\t';
    const safeRow = lookaheads.join(toNextCell);
    const doubtfulRow = new RegExp(`${rowStart}(?!$|${safeRow})`);
    return (text) => !doubtfulRow.test(text.toString());
  }

  /** The slice as JSON Lines, with the bounds of each line. */
  #jsonLines(first: number, end: number): Omit<CopyRowsArgs, 'rules' | 'nulls'> {
    const { block, decimals = 'number' } = this.#puts;
    const starts = block.starts.slice(first, end);
    const ends = block.ends.slice(first, end);
    const { bytes } = block.text;
    if (block.encodingAt(first) !== 'copy') {
      const offset = starts[0];
      const text = bytes.subarray(offset, block.ends[end - 1] + 1);
      return { text, starts, ends, offset };
    }

    const decode = rowDecoder(declaredColumns(block.typesAt(first)), decimals);
    const lines = Array.from(starts, (start, i) => decode(bytes.toString('utf8', start, ends[i])));
    const text = Buffer.from(`${lines.join('\n')}\n`);
    for (let i = 0; i < starts.length; i++) {
      starts[i] = i === 0 ? 0 : ends[i - 1] + 1;
      ends[i] = text.indexOf('\n', starts[i]);
    }
    return { text, starts, ends, offset: 0 };
  }

  /** Converts one row without the kernel. Null if it cannot be part of this load. */
  #unusualLine(index: number): string | null {
    const { columns, keys } = this.#target;
    const { typings, rowAt } = this.#puts;
    const row = rowAt(index);
    if (row === null) return null;
    const hasSameFields =
      row.size === typings.size && [...row.keys()].every((name) => typings.has(name));
    if (!hasSameFields) return null;
    const inputs = this.#inputs(row, columns);
    if (inputs === null) return null;
    const hasNullKey = columns.some(({ name }, i) => inputs[i] === null && keys.includes(name));
    return hasNullKey ? null : copyLine(inputs);
  }

  /** Null unless the table takes the row as it is. */
  #inputs(row: Row, columns: readonly TableColumn[]): (string | null)[] | null {
    const { needsChange, isOwn } = this.#target;
    try {
      return needsChange(row) ? null : rowInputs([row], columns, isOwn)[0];
    } catch (error) {
      if (error instanceof RowRejected) return null;
      throw error;
    }
  }
}
