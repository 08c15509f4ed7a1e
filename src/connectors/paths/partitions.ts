/**
 * Reads and writes the names of Hive partitions: the `name=value` folders below a folder source. In
 * the source `sales/`, the records of `sales/year=2024/a.json` get the field `year`.
 *
 * As in Spark, the source's own path and the folders that a pattern matches add no fields. Plain
 * Python follows the same rules (`operators/rainstorm/hosts/tables.py`).
 */
import { type PartitionColumn, type SourceSpec, storedName } from '../../job/index.ts';
import { isBookkeeping } from './bookkeeping.ts';
import { fixedFolder } from './file-pattern.ts';

const NULL_VALUE = '__HIVE_DEFAULT_PARTITION__';
/** An integer without leading zeros. A value such as `007` is a code, and stays text. */
const PLAIN_INTEGER = /^(?:0|-?[1-9]\d*)$/;
const INTEGER = /^-?\d+$/;
/**
 * The characters that Hive escapes (`FileUtils.escapePathName`), and NUL. A space is not among
 * them.
 */
const ESCAPED = /[^ -~\u0080-\uffff]|["#%'*/:=?[\\\]^{]/g;
/** Text that DuckDB would take for null, unless its first character is escaped. */
const LIKE_NULL = new RegExp(`^(?:null|${NULL_VALUE})$`, 'i');

type Values = ReadonlyMap<string, string | null>;

export function isPartitionFolder(name: string): boolean {
  return name.indexOf('=') > 0;
}

/** The name of the folder for a value. As in Hive and Spark, empty text counts as null. */
export function partitionFolder(column: string, value: string | null): string {
  if (value === null || value === '') return `${column}=${NULL_VALUE}`;
  const escaped = value.replace(LIKE_NULL.test(value) ? /^./ : ESCAPED, percentEncoded);
  const name = `${column}=${escaped}`;
  // Readers skip a name with an ending such as `._COPYING_`.
  return isBookkeeping(name) ? name.replace(/.$/, percentEncoded) : name;
}

function percentEncoded(char: string): string {
  return `%${char.charCodeAt(0).toString(16).toUpperCase().padStart(2, '0')}`;
}

/**
 * Whether all readers find this column in the name of a folder. Some skip names that start with a
 * dot or an underscore.
 */
export function isPlainColumnName(name: string): boolean {
  return /^\p{L}[\p{L}\p{M}\p{N}_ -]*$/u.test(name);
}

/** The values in the path of `file` below the folder `source`; none if that is a pattern. */
export function partitionValues(source: string, file: string): Values {
  const folder = storedName(source).replace(/\/?$/, '/');
  const path = storedName(file);
  const values = new Map<string, string | null>();
  if (!path.startsWith(folder)) return values;
  const folders = path.slice(folder.length).split('/').slice(0, -1);
  // The files of an Iceberg table have all their columns. Its folders below `data/` show transforms, such as `id_bucket=3`.
  if (folders[0] === 'data') return values;
  for (const name of folders.filter(isPartitionFolder)) {
    const at = name.indexOf('=');
    const value = name.slice(at + 1);
    values.set(unescaped(name.slice(0, at)), value === NULL_VALUE ? null : unescaped(value));
  }
  return values;
}

/**
 * The partition columns of a folder with these files. A column holds integers if all of its values
 * are.
 */
export function partitionColumns(source: string, files: Iterable<string>): PartitionColumn[] {
  const columns = new Map<string, boolean>();
  for (const file of files) {
    for (const [name, value] of partitionValues(source, file)) {
      const fits = value === null || (PLAIN_INTEGER.test(value) && isInt64(value));
      columns.set(name, fits && columns.get(name) !== false);
    }
  }
  return [...columns].map(([name, isInteger]) => ({ name, isInteger }));
}

/** Points out a partition column that a pattern leaves out, since DuckDB would add it; null if there is none. */
export function noteOnOmittedColumn(source: string, files: readonly string[]): string | null {
  const root = fixedFolder(source);
  const depth = root === '' ? 0 : root.split('/').length;
  for (const file of files) {
    // Only a folder's own name can contain wildcards and still precede its files.
    if (storedName(file).startsWith(storedName(source))) return null;
    const folder = file.split('/').slice(depth, -1).find(isPartitionFolder);
    if (folder === undefined) continue;
    const column = unescaped(folder.slice(0, folder.indexOf('=')));
    const above = file.slice(0, `/${file}`.indexOf(`/${folder}/`)) || './';
    return `${source} is a pattern, so its folders do not add the column ${column}; if you need it, read ${above} instead`;
  }
  return null;
}

/** `source` with the fields that the records of `file` get. CSV has only strings. */
export function withPartitionFields(source: SourceSpec, file: string): SourceSpec {
  const named = source.namesFiles ? [['filename', file] as const] : [];
  const values = new Map([...named, ...partitionValues(source.file, file)]);
  if (values.size === 0) return source;
  const isCsv = source.format === 'csv' || source.format === 'tsv';
  const fields = [...values].map(([name, value]) => {
    const isInteger = source.partitions?.find((column) => column.name === name)?.isInteger;
    const isNumber = isInteger && !isCsv && value !== null && isInt64(value);
    return isNumber ? { name, value: String(BigInt(value)), isInteger } : { name, value };
  });
  return { ...source, fields };
}

function isInt64(text: string): boolean {
  return INTEGER.test(text) && BigInt.asIntN(64, BigInt(text)) === BigInt(text);
}

/** Writers escape bytes as `%2F`. Any other `%`, and `+`, stand for themselves. */
function unescaped(text: string): string {
  return text.replace(/(?:%[0-9a-f]{2})+/gi, (run) =>
    Buffer.from(run.replaceAll('%', ''), 'hex').toString(),
  );
}
