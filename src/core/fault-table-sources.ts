/** Rows of the table of faults that are about the content of sources; see `fault-table.ts`. */
import type { FaultRow } from './fault-row.ts';

export const sourceFaults = {
  SOURCE_DAMAGED: {
    domain: 'user',
    exit: 1,
    says: 'cannot decompress {source} ({reason}); get a complete copy and run the job again',
  },
  PARQUET_UNREADABLE: {
    domain: 'user',
    exit: 1,
    says: 'cannot read the Parquet file {source} ({reason}); get a complete copy or export it again, and run the job again',
  },
  PARQUET_VARIANT: {
    domain: 'user',
    exit: 1,
    says: 'cannot read the Parquet file {source}: the column {column} is a VARIANT, which is not supported; write it as JSON or remove it, and run the job again',
  },
  SOURCE_UNITS_DIFFER: {
    domain: 'user',
    exit: 2,
    says: "the column '{column}' is {units}, so the job would mix their units; read the sources with typed=True, or leave the column out with `columns`",
  },
  PARQUET_UNITS_DIFFER: {
    domain: 'user',
    exit: 1,
    says: "the column '{column}' is {found} in {source}, but {other} in an earlier file, and the source's first file has no unit to convert them to; read the source with typed=True, or leave the column out with `columns`",
  },
  PARQUET_UNIT_LATE: {
    domain: 'user',
    exit: 1,
    says: "the column '{column}' is {found} in {source}, but has no unit in the source's first file, so {sink} would get bare integers; read the source with typed=True, declare the column in the sink's `types`, or leave it out with `columns`",
  },
  PARQUET_TYPES_DIFFER: {
    domain: 'user',
    exit: 1,
    says: "the column '{column}' is {found} in {source}, but {first} in the source's first file, so its values would be misread; read such files as separate sources with typed=True, or leave the column out with `columns`",
  },
  PARQUET_NOT_SEEKABLE: {
    domain: 'user',
    exit: 1,
    says: 'cannot read {source} as a stream: a Parquet file has its schema at its end, so it cannot be piped or followed like a log; name the complete file, without `follow`',
  },
  SOURCE_CUT_OFF: {
    domain: 'user',
    exit: 1,
    says: 'cannot read {source}: the file is truncated, because its JSON array is never closed; get a complete copy and run the job again',
  },
  SOURCE_NOT_TEXT: {
    domain: 'user',
    exit: 2,
    says: 'cannot read {source} as text: it is {kind}; {remedy}, then run the job on the result',
  },
  SOURCE_UNDECODABLE: {
    domain: 'user',
    exit: 1,
    says: 'cannot decode {source} as {encoding}, because it has invalid bytes; set the correct encoding, such as `encoding: windows-1252`',
  },
  SOURCE_ENCODING_UNKNOWN: {
    domain: 'user',
    exit: 2,
    says: "cannot read {source}: it is not UTF-8 text, so it is either a binary file or text in another encoding; export a binary file as CSV or JSON Lines; save text as UTF-8, or set its `encoding`, as in csv(..., encoding='windows-1252') for a Western file from Excel",
  },
  SOURCE_COLUMNS_UNKNOWN: {
    domain: 'user',
    exit: 2,
    says: 'cannot detect the columns of {source}, because it has no lines yet; name them, such as `header: [time, level]`, or start the job once the first lines are there',
  },
  SOURCE_TABLE_EMPTY: {
    domain: 'user',
    exit: 2,
    says: 'cannot read {source}: the {format} table {table} has no current rows there; run again once it has some',
  },
  SOURCE_TABLE_FORMAT: {
    domain: 'user',
    exit: 2,
    says: 'cannot read {source}: {table} is a table in the {format} format, {reason}; export the table as plain Parquet, and read that',
  },
  SOURCE_TABLE_UNDERSCORE: {
    domain: 'user',
    exit: 2,
    says: 'cannot tell whether {file} is data of the table {source}, because Spark and pyarrow skip names that start with an underscore; if it is, rename it; otherwise move it, or leave it out with a pattern such as [!_]*',
  },
  SOURCE_TABLE_INCOMPLETE: {
    domain: 'user',
    exit: 2,
    says: 'cannot read {source}: the {format} table {table} is incomplete, because {file} is missing; restore that file, or add --on-gap skip to read the rest',
  },
  SOURCE_TABLE_REWRITTEN: {
    domain: 'user',
    exit: 1,
    says: 'cannot follow {source} any further: the {format} table {table} has deleted or rewritten rows of {file}, and only appends can be followed; start over with --restart',
  },
  SOURCE_TABLE_UNCONFIRMED: {
    domain: 'user',
    exit: 2,
    says: 'cannot read {source}: only the catalog of the Iceberg table {table} knows whether its newest commit, {file}, has succeeded; add --on-gap skip to read the table as of that commit',
  },
  SOURCE_TABLE_VACUUMED: {
    domain: 'user',
    exit: 1,
    says: 'cannot follow {source} any further: the {format} table {table} was compacted, and {file} was deleted before the job had read it; restore that file, or start over with --restart',
  },
  FIELD_UNKNOWN: {
    domain: 'user',
    exit: 2,
    says: "{stage} uses the field '{field}', but {reason}",
  },
  SOURCE_HEADERS_DIFFER: {
    domain: 'user',
    exit: 2,
    says: 'cannot read {source}: it has a second header with the columns in another order ({line}); pass the original files instead of concatenating them',
  },
  SOURCE_HEADER_UNCLEAR: {
    domain: 'user',
    exit: 2,
    says: 'cannot determine whether the first line of {source} ({line}) is a record or a header, because it has none of the column names of the first file ({names}); use csv(header=True) if every file has a header, or name the columns with csv(header=[...])',
  },
  SOURCE_FIRST_ROW_UNCLEAR: {
    domain: 'user',
    exit: 2,
    says: 'cannot determine whether the first row of {source} is a header, because {reason}; say so with {header}, or read it as a record with {record}',
  },
  SOURCE_TITLE_UNCLEAR: {
    domain: 'user',
    exit: 2,
    says: 'cannot determine whether the row above the header of {source} ({line}) is a title or a record; if it is a title, remove it; if it is a record, {remedy}',
  },
  SOURCE_TOTALS_UNCLEAR: {
    domain: 'user',
    exit: 2,
    says: "the last row of {source} begins with '{label}', so it may be a row of totals; skip it with `footer` set to 1, as in csv(..., footer=1), or read it as a record with 0",
  },
  SOURCE_COLUMN_MISSING: {
    domain: 'user',
    exit: 2,
    says: "{source} has no column {column}, unlike other files of its source (its columns are {names}); correct the file, or read null there with source(..., optional := ['{column}'])",
  },
  SOURCE_KEY_RENAMED: {
    domain: 'user',
    exit: 2,
    says: "every row of {source} has the key {other} where other files of its source have {key}; correct the file, read both with coalesce({key}, {other}), or read null there with source(..., optional := ['{key}'])",
  },
  SOURCE_COLUMN_NEW: {
    domain: 'user',
    exit: 1,
    says: 'the results would lack {columns} of {source}, which the files of its source did not have when the job started; declare a type with --types, list the columns in the query, or start over with --restart',
  },
  SOURCE_DECIMALS_UNCLEAR: {
    domain: 'user',
    exit: 1,
    says: "cannot tell what '{number}' in column '{column}' of {source} means, because that column {reason}; set `decimal` to a list of the columns to convert (with '{column}' if it has decimal commas, without it to keep its values as written), or to '.' if none has them, and add --restart if the job has begun",
  },
  SOURCE_SETTING_CHANGED: {
    domain: 'user',
    exit: 2,
    says: 'cannot resume the job {name} ({job}): it read {source} with {setting} {before}, which is now {now}; restore that setting to resume, or start over with --restart',
  },
  SOURCE_QUOTE_OPEN: {
    domain: 'user',
    exit: 1,
    says: 'a quote in {place} is never closed; close or remove it (write "" for a quote inside a quoted field), or read the file with `format: lines`',
  },
  LOOKUP_SAVED_AGAIN: {
    domain: 'user',
    exit: 1,
    says: '{source} was saved again, but a file with a key is a log of updates, which cannot remove rows; without the key, lookup() takes each saved version, so remove it and run the query with --restart',
  },
  SOURCE_SAVED_AGAIN: {
    domain: 'user',
    exit: 1,
    says: '{source} was saved again, and the query cannot take back its earlier rows; run it with --restart, and add --key TABLE=COLUMNS --on-gap skip if later edits should replace rows',
  },
  UPLOAD_UNFINISHED: {
    domain: 'user',
    exit: 2,
    says: 'the upload of the HyDFS file {name} has not finished; wait for it, or if it was cut off, run `rainstorm fs rm {name}` and create the file again',
  },
  SOURCE_ABSENT: {
    domain: 'environment',
    exit: 1,
    says: 'waiting for {source}, which is missing; put it back or create it, and the job will continue by itself',
  },
  SOURCE_LOG_GONE: {
    domain: 'user',
    exit: 1,
    says: 'the file that the job was reading as {source} is gone or was truncated, and may have had further lines; put it back as {source}.1 and run the same command again, or add --on-gap skip to continue without it',
  },
  SOURCE_REMOVED: {
    domain: 'user',
    exit: 1,
    says: '{source} was removed, and only its size suggests that the job had read all of it; add --on-gap skip to continue with the next file',
  },
  SOURCE_OVERWRITTEN: {
    domain: 'user',
    exit: 1,
    says: '{source} {how} after the job had read it, but each file is read only once; store the new records under a new name, and add --on-gap skip to ignore the change, or start over with --restart',
  },
  SOURCE_REPLACED: {
    domain: 'user',
    exit: 1,
    says: '{source} was replaced, and the query cannot take back rows that the new file lacks; if it is a table, run the query with --restart; if it is a log whose old rows should stay, add --on-gap skip',
  },
  REBUILD_INPUT_GONE: {
    domain: 'user',
    exit: 1,
    says: 'cannot finish rebuilding the query, because {source} no longer has all that was read from it; restore it and run the same command again, or start over without those rows with --restart',
  },
  SOURCE_TOO_MANY_COLUMNS: {
    domain: 'user',
    exit: 2,
    says: 'cannot read {source}: it has too many columns (the limit is {limit}); check its delimiter and line endings, or remove the columns that the job does not need',
  },
  JOB_SETTING_INVALID: {
    domain: 'user',
    exit: 2,
    says: 'cannot start the job {name}: {problem}; correct that and run the command again',
  },
} as const satisfies Record<string, FaultRow>;
