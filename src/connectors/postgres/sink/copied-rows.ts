/**
 * Gives a run of puts as the text of COPY, a slice at a time, so that the server reads one while the next is made.
 * Puts that were logged in that text pass unchanged, unless their table might get something else from their JSON.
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

export interface CopyTarget {
  /** Those of the puts in their order, and then those that are set to null. */
  readonly columns: readonly TableColumn[];
  readonly keys: readonly string[];
  /** As for `rowInputs`. */
  readonly isOwn: boolean;
  readonly isAdapted: boolean;
  readonly checksFloats: boolean;
  readonly kernels: KernelPool | undefined;
  /** Whether the table must be altered for this row. */
  needsChange(row: Row): boolean;
}

export class CopiedRows {
  /** How many puts `slices` has converted. It ends before one that has other fields, alters the table or is rejected. */
  count = 0;
  /** Those among them that the kernel has left out. */
  readonly unusual: Row[] = [];
  readonly #puts: Puts;
  readonly #target: CopyTarget;
  readonly #rules: readonly CellRule[];
  /** Whether a slice of the log may pass unchanged; null if none may. */
  readonly #passes: ((text: Buffer) => boolean) | null;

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
    this.#passes = puts.block.encodingAt(puts.from) === 'copy' ? this.#checkOf(cells) : null;
  }

  async *slices(): AsyncGenerator<Uint8Array> {
    const { block, from, to } = this.#puts;
    const { kernels, columns } = this.#target;
    for (let first = from; first < to; first = from + this.count) {
      const offset = block.starts[first];
      let end = first + 1;
      while (end < to && block.ends[end] - offset < SLICE_BYTES) end++;
      const nulls = columns.length - this.#rules.length;
      const logged = this.#passes && bytesOf(block.lines(first, end)).bytes;
      if (logged && this.#passes?.(logged)) {
        this.count += end - first;
        const rowEnd = `${'\t\\N'.repeat(nulls)}\n`;
        yield nulls === 0 ? logged : Buffer.from(logged.toString().replaceAll('\n', rowEnd));
        continue;
      }
      const args = { ...this.#json(first, end), rules: this.#rules, nulls };
      const { text, unusual } = await (kernels?.run('copy', args) ?? copyRows(args));
      if (!isUtf8(text)) return;
      const pieces: Uint8Array[] = [];
      let done = 0;
      for (const { index, at } of unusual) {
        pieces.push(text.subarray(done, at));
        done = at;
        const line = this.#lineAt(first + index);
        if (line === null) {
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

  #checkOf(cells: readonly Cells[]): ((text: Buffer) => boolean) | null {
    const declared = declaredColumns(this.#puts.block.typesAt(this.#puts.from));
    const lookaheads: string[] = [];
    for (const [i, [name, type]] of declared.entries()) {
      const doubts =
        cells[i]?.column.name === name && doubtfulCells(cells[i], this.#rules[i], type);
      if (!doubts) return null;
      lookaheads.push(doubts.length === 0 ? '' : `(?!${doubts.join('|')})`);
    }
    while (lookaheads.at(-1) === '') lookaheads.pop();
    if (lookaheads.length === 0) return () => true;
    const doubtfulRow = new RegExp(`(?:^|\n)(?!$|${lookaheads.join('[^\t]*\t')})`);
    return (text) => !doubtfulRow.test(text.toString());
  }

  #json(first: number, end: number): Omit<CopyRowsArgs, 'rules' | 'nulls'> {
    const { block, decimals = 'number' } = this.#puts;
    const [starts, ends] = [block.starts.slice(first, end), block.ends.slice(first, end)];
    const { bytes } = block.text;
    if (block.encodingAt(first) !== 'copy')
      return {
        text: bytes.subarray(starts[0], block.ends[end - 1] + 1),
        starts,
        ends,
        offset: starts[0],
      };
    const decode = rowDecoder(declaredColumns(block.typesAt(first)), decimals);
    const lines = Array.from(starts, (start, i) => decode(bytes.toString('utf8', start, ends[i])));
    const text = Buffer.from(`${lines.join('\n')}\n`);
    for (let i = 0; i < starts.length; i++) {
      starts[i] = i === 0 ? 0 : ends[i - 1] + 1;
      ends[i] = text.indexOf('\n', starts[i]);
    }
    return { text, starts, ends, offset: 0 };
  }

  #lineAt(index: number): string | null {
    const { columns, keys } = this.#target;
    const { typings, rowAt } = this.#puts;
    const row = rowAt(index);
    if (row?.size !== typings.size || ![...row.keys()].every((name) => typings.has(name)))
      return null;
    const inputs = this.#inputs(row, columns);
    if (inputs === null || columns.some(({ name }, i) => inputs[i] === null && keys.includes(name)))
      return null;
    this.unusual.push(row);
    return copyLine(inputs);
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
