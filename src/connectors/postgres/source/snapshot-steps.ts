/**
 * Emits a stored snapshot, one table after the other.
 *
 * For mirrors and queries, the snapshot of all followed tables is one transaction. It begins with a step without rows, in
 * which a repeated snapshot truncates each copied table. A copy of only some tables ends later, in the stream of changes.
 * A bounded table ends with its own last row.
 */
import { skipLines } from '../../../tuples/index.ts';
import { type Chunks, wholeLines } from '../../results/whole-lines.ts';
import { changeJson } from './json-encoder.ts';
import { parseLsn } from './pgoutput.ts';
import { copiedRecords } from './snapshot-lines.ts';
import type { SnapshotPosition } from './source-options.ts';
import type { Share, SourceTable, Taken } from './source-table.ts';

/** Where the rows of the last table end in the file. */
export function snapshotEnd({ end, rest }: SnapshotPosition): number {
  return rest?.at(-1)?.end ?? end;
}

export class SnapshotSteps {
  at: SnapshotPosition;
  readonly #tables: readonly SourceTable[];
  readonly #sqlTypes: SnapshotPosition['sqlTypes'];
  readonly #chunks: AsyncIterator<Uint8Array>;
  #buffer: Buffer = Buffer.alloc(0);

  /** @param chunks the file from `at` on */
  constructor(tables: readonly SourceTable[], at: SnapshotPosition, chunks: Chunks) {
    const { sqlTypes, ...position } = at;
    this.at = position;
    this.#sqlTypes = sqlTypes;
    this.#tables = tables;
    this.#chunks = wholeLines(chunks);
  }

  /** The step before the rows; null if no reader needs one. */
  begin(isRepeated: boolean): Taken | null {
    const { copied, lsn } = this.at;
    const loaded = this.#tables.filter((table) =>
      copied ? table.isAmong(copied) : table.isLoadedWhole,
    );
    if (loaded.length === 0 && this.#tables.length === 1) return null;
    const transaction = { hasEnded: false, beginsSnapshot: !isRepeated };
    const shareOf = (table: SourceTable): Share => {
      const sqlTypes = table.downstream.needsSqlTypes ? this.#sqlTypes?.[table.oid] : undefined;
      const plain = changeJson('truncate', 'null', 'null', { sqlTypes });
      // The copy takes effect where the changes of the table stopped being read.
      const truncation = copied && lsn ? table.withCommit(plain, parseLsn(lsn)) : plain;
      return {
        table,
        ...(isRepeated && { joined: { text: Buffer.from(`${truncation}\n`), lines: 1 } }),
        transaction,
        isUnordered: true,
      };
    };
    return this.#step(loaded.map(shareOf));
  }

  /** At most `most` rows of one table; null after the last. */
  async take(most: number): Promise<Taken | null> {
    const { text, lines } = await this.#lines(most, this.at.end - this.at.offset);
    if (lines === 0) return null;
    const offset = this.at.offset + text.length;
    this.at = { ...this.at, offset };
    const { end, types, cells } = this.at;
    const table = this.#tables[this.#current];
    const joined = cells ? copiedRecords(table.context, cells, text, lines) : { text, lines };
    const transaction = table.isLoadedWhole ? { hasEnded: false } : undefined;
    const last = offset === end && { snapshotBytes: end };
    return this.#step([{ table, joined, types, transaction, isUnordered: true, ...last }]);
  }

  async close(): Promise<void> {
    await this.#chunks.return?.();
  }

  get #current(): number {
    return this.#tables.length - 1 - (this.at.rest?.length ?? 0);
  }

  /** Moves past the tables that have no more rows, and adds their ends to `shares`. */
  #step(shares: readonly Share[]): Taken {
    const first = this.#current;
    while (this.at.offset === this.at.end && this.at.rest?.length) {
      const [{ end, types, cells }, ...rest] = this.at.rest;
      this.at = { ...this.at, end, types, cells, rest };
    }
    const isOver = this.at.offset === this.at.end;
    const isFollowed = this.at.lsn !== null;
    let ending: SourceTable[] = [];
    if (!isFollowed) {
      // Each bounded table ends as soon as it has been passed.
      ending = this.#tables.slice(first, isOver ? this.#current + 1 : this.#current);
    } else if (isOver && this.at.copied === undefined) {
      // Followed tables end their transaction together.
      ending = this.#tables.filter((table) => table.isLoadedWhole);
    }
    const ends = ending.map((table): Share => {
      const share = shares.find((taken) => taken.table === table) ?? { table };
      const transaction = table.isLoadedWhole
        ? { ...share.transaction, hasEnded: true }
        : undefined;
      return { ...share, transaction, isComplete: !isFollowed && this.#tables.length > 1 };
    });
    const open = shares.filter(({ table }) => !ending.includes(table));
    return { shares: [...open, ...ends], position: this.at };
  }

  /** `bytes` ends with a line. */
  async #lines(most: number, bytes: number): Promise<{ text: Buffer; lines: number }> {
    if (this.#buffer.length === 0 && bytes > 0) {
      const next = await this.#chunks.next();
      if (!next.done) this.#buffer = Buffer.from(next.value);
    }
    const buffer = this.#buffer;
    const { count, end } = skipLines(buffer, 0, Math.min(buffer.length, bytes), most);
    this.#buffer = buffer.subarray(end);
    return { text: buffer.subarray(0, end), lines: count };
  }
}
