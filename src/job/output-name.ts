/** Classifies an output by its name: a table, a folder, Parquet, or a format that RainStorm does not write. */

import { fault } from '../core/index.ts';
import { storedName, urlScheme } from './location.ts';

const EXTENSIONS: Readonly<Record<string, string>> = {
  'a Parquet file': 'parquet parq pq',
  'an Avro file': 'avro',
  'an ORC file': 'orc',
  'an Arrow file': 'arrow arrows feather ipc',
  'a spreadsheet': 'xlsx xlsm xlsb xls ods numbers',
  'a database': 'db db3 sqlite sqlite3 duckdb mdb accdb dbf',
  'a compressed file': 'gz gzip zst zstd bz2 xz lz4 lzma lz br snappy',
  'an archive': 'zip tar tgz tbz2 txz 7z rar',
  'a binary data file':
    'pkl pickle npy npz h5 hdf5 nc mat msgpack bson cbor pb dta sav rds sas7bdat',
  'a document': 'pdf doc docx odt',
};

/**
 * Refuses such a name. Only for a job whose user has not chosen a format.
 * @param remedy how the user chooses one
 * @throws DESTINATION_FORMAT
 */
export function refuseForeignName(file: string, remedy: string): void {
  const kind = foreignFormat(file);
  if (kind !== null) throw fault('DESTINATION_FORMAT', { destination: file, kind, remedy });
}

/** What the name of `file` promises, such as 'a Parquet file'; null if text may have that name. */
export function foreignFormat(file: string): string | null {
  if (urlScheme(file) !== null) return null; // its connector decides
  const extension = /\.(\w+)$/.exec(file)?.[1].toLowerCase() ?? '';
  const found = Object.entries(EXTENSIONS).find(([, list]) => list.split(' ').includes(extension));
  return found?.[0] ?? null;
}

/** False for a topic, table or webhook, whose name has no extension even if it has a dot. */
export function namesFiles(output: string): boolean {
  return [null, 's3'].includes(urlScheme(output));
}

/** Whether an output is a local folder: a path that ends with a slash, which options may follow as in a URL. */
export function namesLocalFolder(output: string): boolean {
  const isPath = urlScheme(output) === null && storedName(output) === output;
  return isPath && /\/(?:\?[A-Za-z][\w.-]*=[^/]*)?$/.test(output);
}

/** Whether an output is a database table, whose `columns` select fields without implying CSV. */
export function namesTable(output: string): boolean {
  return ['postgres', 'postgresql', 'sqlite'].includes(urlScheme(output) ?? '');
}

/** Whether the name of an output chooses Parquet. It may be a folder or a URL with options. */
export function isParquetName(file: string): boolean {
  return namesFiles(file) && /\.(?:parquet|parq|pq)\/?(?:\?[\w.]+=.*)?$/i.test(file);
}
