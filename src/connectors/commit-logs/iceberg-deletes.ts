/** Applies the delete files of an Iceberg table that name rows by their position: Parquet files, and deletion vectors. */
import { ParquetRows } from '../parquet/read-parquet.ts';
import { jsonLinesIn, type OpenFolder } from './commit-log.ts';
import { fileReader, storedVectorRows } from './deletion-vectors.ts';

const DELETES_READ = { rows: 65536, bytes: 4 * 1024 * 1024 };

/** An entry of a manifest. */
export interface IcebergFile {
  /** A full URL. */
  readonly path: string;
  readonly content: 'data' | 'positions' | 'equality';
  /** In upper case. */
  readonly format: string;
  readonly sequence: number;
  /** For a deletion vector: the URL of its data file, and its place in its own file. */
  readonly vector?: { readonly dataFile: string; readonly offset: number };
}

/**
 * The deleted rows of each data file that has some, by its path within the table.
 * @param root the URL of the table, with a final slash
 */
export async function deletedPositions(
  files: readonly IcebergFile[],
  root: string,
  open: OpenFolder,
): Promise<Map<string, number[]>> {
  const data = files.filter(({ content }) => content === 'data');
  const sequences = new Map(data.map(({ path, sequence }) => [path, sequence]));
  const read = fileReader(open);
  const deleted = new Map<string, number[]>();
  for (const file of files.filter(({ content }) => content === 'positions')) {
    const content = await read(file.path.slice(root.length));
    for await (const positions of positionsIn(file, content)) {
      for (const { file_path: url, pos } of positions) {
        // A delete file does not apply to files that were compacted away, or added after it.
        if (file.sequence < (sequences.get(url) ?? Number.POSITIVE_INFINITY)) continue;
        const rows = deleted.get(url) ?? [];
        deleted.set(url, rows);
        rows.push(pos);
      }
    }
  }
  return new Map([...deleted].map(([url, rows]) => [url.slice(root.length), rows]));
}

async function* positionsIn(
  { path: name, vector }: IcebergFile,
  content: Buffer,
): AsyncGenerator<readonly { readonly file_path: string; readonly pos: number }[]> {
  if (vector !== undefined) {
    const rows = storedVectorRows(content, vector.offset);
    return yield rows.map((pos) => ({ file_path: vector.dataFile, pos }));
  }
  const rows = await ParquetRows.open(
    { name, size: content.length, read: async (into, offset) => content.copy(into, 0, offset) },
    { columns: ['file_path', 'pos'] },
  );
  while (rows.row < rows.total)
    yield jsonLinesIn(Buffer.from(await rows.lines(DELETES_READ)).toString());
}
