/**
 * Collects the changes of one step of the source into one batch, or *share*, for each table. The
 * order among tables is lost, but readers see only whole transactions and so cannot tell.
 */
import type { FieldTypes } from '../../../job/index.ts';
import { wellFormedJson } from '../../../kernels/index.ts';
import { LINE_BYTES_MAX } from '../../../tuples/index.ts';
import type { Share, SourceTable } from './source-table.ts';

/** A step ends after this many characters, since a small change can stand for a large row. */
const STEP_LENGTH_MAX = 8 * 1024 * 1024;

export interface ChangeRecord {
  readonly line: string;
  /** Why it is a dead letter. */
  readonly rejection?: string | undefined;
}

interface Collected {
  readonly lines: Buffer[];
  readonly rejected: { value: string; reason: string }[];
  readonly types: FieldTypes | undefined;
}

export class ChangeStep {
  count = 0;
  #length = 0;
  /** A table's columns may have changed. That ends the step, since a share has one set of types. */
  #isCut = false;
  readonly #collected = new Map<SourceTable, Collected>();
  /** The tables whose readers have not seen the end of their last transaction. */
  readonly #open: Set<SourceTable>;

  constructor(open: readonly SourceTable[]) {
    this.#open = new Set(open);
  }

  get isFull(): boolean {
    return this.#isCut || this.#length >= STEP_LENGTH_MAX;
  }

  add(table: SourceTable, record: ChangeRecord, types: FieldTypes | undefined): void {
    const collected = this.#collected.get(table) ?? { lines: [], rejected: [], types };
    this.#collected.set(table, collected);
    const line = record.line.isWellFormed() ? record.line : wellFormedJson(record.line);
    if (record.rejection === undefined || line.length > LINE_BYTES_MAX) {
      collected.lines.push(Buffer.from(`${line}\n`)); // the many pieces of a string would burden the collector
    } else collected.rejected.push({ value: line, reason: record.rejection });
    this.count += 1;
    this.#length += line.length;
  }

  /** Call it when the server has described the table's columns again. */
  described(table: SourceTable): void {
    this.#isCut ||= this.#collected.has(table);
  }

  /** Ends the step, and begins the next. @param hasEnded no transaction is open */
  take(hasEnded: boolean): Share[] {
    for (const table of this.#collected.keys()) this.#open.add(table);
    const shares = [...(hasEnded ? this.#open : this.#collected.keys())].map((table) => {
      const { lines = [], ...collected } = this.#collected.get(table) ?? {};
      const joined = { text: Buffer.concat(lines), lines: lines.length };
      return { table, joined, ...collected, transaction: { hasEnded } };
    });
    if (hasEnded) this.#open.clear();
    this.#collected.clear();
    [this.count, this.#length, this.#isCut] = [0, 0, false];
    return shares;
  }
}
