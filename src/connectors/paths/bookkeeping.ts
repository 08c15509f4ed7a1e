/**
 * The files and folders that the writers of tables keep beside the data. Spark skips every name that starts with an
 * underscore, but such a name may also be a user's data, so only the known ones are skipped here. Plain Python has the
 * same list (`operators/rainstorm/hosts/tables.py`).
 */
import { unlistedWarning, warningLine } from '../../core/index.ts';

const BOOKKEEPING = new RegExp(
  `^(?:${[
    // Hadoop and its S3 committers
    String.raw`_SUCCESS(?:\.crc)?|_temporary|__magic(?:_job-.*)?|.*\._COPYING_|.*_\$folder\$`,
    // Parquet summaries, Spark and Databricks
    String.raw`_metadata|_common_metadata|_spark_metadata|_(?:started|committed)_[\w-]+`,
    // Hive and Impala
    String.raw`_(?:task_)?tmp\.(?:-ext-\d+|\d+_\d+.*)|_impala_insert_staging|_orc_acid_version`,
    // Delta Lake
    '_delta_log',
    // RainStorm's S3 sink and Spark runner
    '_write-check|_dead-letters',
  ].join('|')})$`,
  's',
);

export function isBookkeeping(name: string): boolean {
  return BOOKKEEPING.test(name);
}

export const SUCCESS_MARKER = '_SUCCESS';

/** Whether the paths within a folder are those of a finished table without rows. */
export function hasOnlyBookkeeping(paths: readonly string[]): boolean {
  const names = paths.map((path) => path.split('/', 1)[0]);
  const isData = (name: string): boolean => !name.startsWith('.') && !isBookkeeping(name);
  return names.includes(SUCCESS_MARKER) && !names.some(isData);
}

/** The folder, with its slash, all of which a source selects: `a/` for `a`, `a/*` and `a/**`. Otherwise null. */
export function wholeFolderOf(source: string): string | null {
  const folder = source.replace(/(?<=^|\/)(?:\*\*\/)?\*{1,2}$/, '');
  return /[*?[]/.test(folder) ? null : folder.replace(/(?<=[^/])$/, '/');
}

/** Points out a selected file of a Parquet or partitioned table that other readers skip; null if there is none. */
export function noteOnUnderscores(source: string, files: readonly string[]): string | null {
  const depth = source.replace(/\/?$/, '/').split(/[*?[]/, 1)[0].split('/').length - 1;
  const paths = files.map((file) => file.split('/').slice(depth).join('/'));
  const odd = paths.filter((path) => /(?:^|\/)_[^=/]*(?:\/|$)/.test(path));
  const isTable = paths.some((path) => /=.*\/|\.parquet$/.test(path));
  if (odd.length === 0 || odd.length === paths.length || !isTable) return null;
  return warningLine(
    unlistedWarning(
      `${source} includes ${odd[0]}, although Spark and pyarrow skip names that start with an underscore; if it is not data, move it or use a pattern that leaves it out`,
    ),
  );
}
