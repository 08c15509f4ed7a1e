/**
 * Copies a table into a HyDFS file of the job. A database snapshot ends with its connection, so the
 * whole copy is stored before any row is emitted, and an interrupted copy starts again.
 */
import type { FileSystem, FileWriter } from '../../hydfs/index.ts';
import { failed } from '../external/errors.ts';
import { type Chunks, wholeLines } from '../results/whole-lines.ts';
import { nameList } from '../sql/statements.ts';
import { quoteTable } from './address.ts';
import { describeTable } from './catalog.ts';
import type { Connection } from './connection.ts';
import { changeJson, encodedColumns, rowJson, ValueEncoders } from './json-encoder.ts';
import { prepareSlot, slotName } from './replication-slot.ts';
import type { CheckedSource, SnapshotPosition } from './source-options.ts';

const BEGIN = 'BEGIN ISOLATION LEVEL REPEATABLE READ READ ONLY';

export interface Sessions {
  /** For catalog queries. */
  readonly control: Connection;
  /** For rows and changes: a replication connection if the source is followed. */
  readonly data: Connection;
}

interface SnapshotFile {
  readonly fs: FileSystem;
  readonly writer: FileWriter;
}

/** Stores the rows as JSON Lines. If they are followed, it leaves a slot that starts exactly after them. */
export async function storeSnapshot(
  context: CheckedSource,
  sessions: Sessions,
  file: SnapshotFile,
): Promise<SnapshotPosition> {
  const { control, data } = sessions;
  if (!context.spec.follow) {
    await data.query(BEGIN);
    return { kind: 'snapshot', ...(await copyRows(context, sessions, file)), lsn: null };
  }
  await prepareSlot(context, control);
  const [{ temporary }] = await data.query(
    "SELECT 'rainstorm_copy_' || pg_backend_pid() AS temporary",
  );
  await data.query(BEGIN);
  context.log.info('creating a replication slot, which waits for open transactions to end');
  const create = `CREATE_REPLICATION_SLOT ${temporary} TEMPORARY LOGICAL pgoutput USE_SNAPSHOT`;
  const [{ consistent_point: lsn }] = await data.query(create, [], null);
  const range = await copyRows(context, sessions, file);
  await data.query(
    `SELECT pg_copy_logical_replication_slot('${temporary}', '${slotName(context)}', false)`,
  );
  await data.query(`DROP_REPLICATION_SLOT ${temporary}`);
  return { kind: 'snapshot', ...range, lsn };
}

/** Ends the transaction of `data`. */
async function copyRows(
  context: CheckedSource,
  { control, data }: Sessions,
  { fs, writer }: SnapshotFile,
): Promise<{ offset: number; end: number }> {
  const { options, checked, spec } = context;
  const table = await describeTable(control, checked);
  if (table === null || (spec.follow && table.oid !== checked.oid)) {
    throw failed(context, 'the table has been dropped or renamed; start over with --restart');
  }
  // Logical replication does not send generated columns.
  const selected = table.columns.filter(({ isGenerated }) => !(isGenerated && spec.follow));
  const columns = await encodedColumns(selected, new ValueEncoders(options.decimals), control);
  const { length: offset } = await fs.stat(writer.name);
  await fs.trim(writer.name, offset);
  const rows = data.rows(
    `SELECT ${nameList(columns.map(({ name }) => name))} FROM ${quoteTable(table)}`,
  );
  let [seq, end] = [writer.position.seq, offset];
  for (let batch = await rows.take(); batch !== null; batch = await rows.take()) {
    const lines = batch.map((values) => {
      const row = rowJson(columns, values);
      return `${options.envelope ? changeJson('snapshot', 'null', row) : row}\n`;
    });
    const bytes = Buffer.from(lines.join(''));
    seq += 1;
    end += bytes.length;
    await writer.append({ seq, parts: [bytes] });
  }
  await data.query('COMMIT');
  return { offset, end };
}

/** Reads the lines of a stored snapshot. */
export class SnapshotReader {
  readonly #chunks: AsyncIterator<Uint8Array>;
  #buffer: Buffer = Buffer.alloc(0);

  constructor(chunks: Chunks) {
    this.#chunks = wholeLines(chunks);
  }

  /** At most `most` lines, without their line feeds; none at the end. */
  async take(most: number): Promise<Buffer[]> {
    if (this.#buffer.length === 0) {
      const next = await this.#chunks.next();
      if (next.done) return [];
      this.#buffer = Buffer.from(next.value);
    }
    const lines = [];
    let at = 0;
    while (lines.length < most && at < this.#buffer.length) {
      const end = this.#buffer.indexOf(0x0a, at);
      lines.push(this.#buffer.subarray(at, end));
      at = end + 1;
    }
    this.#buffer = this.#buffer.subarray(at);
    return lines;
  }

  async close(): Promise<void> {
    await this.#chunks.return?.();
  }
}
