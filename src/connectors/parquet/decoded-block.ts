/** Decodes a row group that was passed to a query as it was stored, for the dead letters of its rows. */
import {
  type Block,
  decodeStoredRows,
  isStoredRows,
  RowBlock,
  TextBlock,
} from '../../tuples/index.ts';
import { ParquetRows } from './read-parquet.ts';

/** Text that is produced without yielding to the event loop. */
const TEXT_BYTES = 1024 * 1024;

/** A block whose values are the records, which any other block is already. */
export async function decodedBlock(block: Block): Promise<Block> {
  return block instanceof RowBlock && isStoredRows(block.data) ? decodedRows(block) : block;
}

/** @param block one that has a row group */
export async function decodedRows(block: RowBlock): Promise<TextBlock> {
  const { header, file } = decodeStoredRows(block.data);
  const read = async (into: Uint8Array, offset: number): Promise<number> => {
    const bytes = file.subarray(offset, offset + into.length);
    into.set(bytes);
    return bytes.length;
  };
  const fields = header.constants.map(([name, json]) =>
    /^-?\d/.test(json) ? { name, value: json, isInteger: true } : { name, value: JSON.parse(json) },
  );
  const rows = await ParquetRows.open({ name: 'a row group', size: file.length, read }, { fields });
  await rows.skipTo(header.skip);
  const lines: Uint8Array[] = [];
  while (rows.row < header.until) {
    lines.push(await rows.lines({ rows: header.until - rows.row, bytes: TEXT_BYTES }));
    await new Promise((resolve) => setImmediate(resolve));
  }
  return new TextBlock({ ...block.run, text: Buffer.concat(lines) });
}
