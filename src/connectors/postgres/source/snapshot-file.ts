/**
 * Writes the rows of PostgreSQL tables to a job's snapshot file, one table after another, with one line
 * for each row. The lines are the text of COPY if their reader accepts that, and JSON otherwise.
 *
 * `snapshot.ts` opens the transaction in which the tables are read, and locks them.
 */
import type { FileSystem, FileWriter } from '../../../hydfs/index.ts';
import { skipLines } from '../../../tuples/index.ts';
import { checkQueriedColumns, checkQueriedMeanings } from '../../changes/queried-columns.ts';
import { failed, ofTable } from '../../external/errors.ts';
import { quoteName } from '../../sql/statements.ts';
import { quoteTable } from '../client/address.ts';
import { describeTable } from '../client/catalog.ts';
import type { Connection } from '../client/connection.ts';
import type { Inbox } from '../client/inbox.ts';
import { isShownAsNew } from './column-access.ts';
import { columnMeanings } from './column-meanings.ts';
import { type CopyProgress, estimatedRows } from './copy-progress.ts';
import {
  dropsPadding,
  type EncodedColumn,
  encodedColumns,
  isEncodedByType,
  ValueEncoders,
} from './json-encoder.ts';
import { START_OVER } from './replication-slot.ts';
import { snapshotLines } from './snapshot-lines.ts';
import type { CheckedSource, SnapshotPosition, StoredTable } from './source-options.ts';
import { declaredFields } from './source-types.ts';

/** Rows are stored in chunks of this size. Each costs a sync, and later a batch. */
const CHUNK_BYTES = 1024 * 1024;

export interface SnapshotFile {
  readonly fs: FileSystem;
  readonly writer: FileWriter;
  readonly progress: CopyProgress;
}

/** What to copy of one table, and in which format. */
export interface CopiedTable extends Omit<StoredTable, 'end'> {
  readonly context: CheckedSource;
  readonly columns: readonly EncodedColumn[];
}

export function tableGone(context: CheckedSource): Error {
  return failed(context, `the table has been dropped or renamed; ${START_OVER}`);
}

/** Checks the table against what the job expects, and chooses the columns and their format. */
export async function planCopy(
  context: CheckedSource,
  connection: Connection,
): Promise<CopiedTable> {
  const { checked, spec } = context;
  const table = await describeTable(connection, checked);
  if (table === null || (spec.follow && table.oid !== checked.oid)) throw tableGone(context);
  // Logical replication does not send generated columns.
  const selected = table.columns.filter(({ isGenerated }) => !(isGenerated && spec.follow));
  const { types } = await declaredFields(connection, table.oid);
  if (context.queriedColumns) {
    const omitted = table.columns.filter((column) => !selected.includes(column));
    const omittedNames = omitted.map(({ name }) => name);
    checkQueriedColumns(context, types, omittedNames);
    checkQueriedMeanings(context, await columnMeanings(connection, table.oid));
  }
  const needed = selected.filter(
    ({ name }) => (context.neededColumns?.includes(name) ?? true) || isShownAsNew(context, name),
  );
  const columns = await encodedColumns(needed, new ValueEncoders(context), connection);
  const hasUsualTypes = columns.every((column) => isEncodedByType(column, types[column.name]));
  if (!context.takesCopy || !hasUsualTypes || columns.length === 0) return { context, columns };
  // With `cells`, the rows are stored as the text of COPY instead of JSON.
  return { context, columns, cells: columns.map(({ name }) => [name, types[name]]) };
}

/**
 * Appends the rows to the file, in place of any earlier copy, and ends the transaction of `data`.
 */
export async function copyTables(
  tables: readonly CopiedTable[],
  data: Connection,
  { fs, writer, progress }: SnapshotFile,
): Promise<Omit<SnapshotPosition, 'lsn'>> {
  const { length: offset } = await fs.stat(writer.name);
  await fs.trim(writer.name, offset);
  const oids = tables.map(({ context }) => context.checked.oid);
  progress.expect(await estimatedRows(data, oids));
  const stored: StoredTable[] = [];
  let { seq } = writer.position;
  let end = offset;
  let written = Promise.resolve();
  for (const { context, columns, ...table } of tables) {
    const selectList = columns.map(
      (column) => quoteName(column.name) + (dropsPadding(column) ? '::text' : ''),
    );
    const rows = data.copyOut(
      `COPY (SELECT ${selectList} FROM ${quoteTable(context.checked)}) TO STDOUT`,
    );
    let count = 0;
    const onRows = (more: number): void => {
      count += more;
      progress.update(context.checked.oid, { rows: count, isDone: false });
    };
    await ofTable(context, async () => {
      for await (const text of inChunks(rows, onRows)) {
        const lines = table.cells ? text : snapshotLines(context, columns, text);
        seq += 1;
        end += lines.length;
        await written;
        written = writer.append({ seq, parts: [lines] });
        written.catch(() => {}); // awaited once the next chunk has been converted
      }
    });
    stored.push({ end, ...table });
    progress.update(context.checked.oid, { rows: count, isDone: true });
  }
  await written;
  await data.query('COMMIT');
  const [first, ...rest] = stored;
  return { kind: 'snapshot', offset, ...first, ...(rest.length > 0 && { rest }) };
}

/** Joins the rows into chunks of about `CHUNK_BYTES`, and reports how many have been read. */
async function* inChunks(
  rows: Inbox<Buffer>,
  onRows: (count: number) => void,
): AsyncGenerator<Buffer> {
  const held: Buffer[] = [];
  let bytes = 0;
  for (let batch = await rows.take(); batch !== null; batch = await rows.take()) {
    for (const text of batch) {
      onRows(skipLines(text, 0, text.length, text.length).count);
      held.push(text);
      bytes += text.length;
      if (bytes < CHUNK_BYTES) continue;
      yield Buffer.concat(held.splice(0));
      bytes = 0;
    }
  }
  if (bytes > 0) yield Buffer.concat(held);
}
