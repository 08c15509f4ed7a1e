/** Errors about sinks, pipes and dead-letter retries; see `fault-table.ts`. */
import type { FaultRow } from './fault-row.ts';

export const resultFaults = {
  RESULTS_WITHOUT_KEY: {
    domain: 'user',
    exit: 2,
    says: '`keep: last` needs a key, but the results of {stage} have none; list the key fields under `keyBy:` in the sink, or remove `keep: last`',
  },
  COLUMN_UNKNOWN: {
    domain: 'user',
    exit: 2,
    says: "the results of {stage} have no column '{column}'; choose from {columns}{guess}",
  },
  RESULTS_WITHOUT_COLUMNS: {
    domain: 'user',
    exit: 2,
    says: 'cannot write the results of {stage} with `format: tsv`, which is for key-value operators; use `format: csv` for CSV, or `format: value` for JSON Lines',
  },
  COLUMNS_WITHOUT_RECORDS: {
    domain: 'user',
    exit: 2,
    says: '`columns:` in the sink needs a database table, `format: parquet`, or `format: csv` and a last stage that uses the Python package rainstorm; remove `columns:`',
  },
  RESULT_WITHOUT_FIELDS: {
    domain: 'user',
    exit: 1,
    says: 'cannot write a result of {stage} as a CSV or Parquet row, because it is not a dictionary: {result}; return dictionaries, or write JSON Lines instead',
  },
  RESULT_LACKS_KEY: {
    domain: 'user',
    exit: 1,
    says: 'a result of {stage} lacks the field {field}, by which its sink keeps the last result: {result}; add the field, filter such results out, or correct `keyBy`',
  },
  RESULT_UNTYPED: {
    domain: 'user',
    exit: 1,
    says: "the source has bytes or durations in '{column}', which {stage} gets as base64 text or integers, and a new column would store them as such; read the source with typed=True, or declare the column's type in the sink's `types`; then start over with --restart",
  },
  RESULT_FIELD_LATE: {
    domain: 'user',
    exit: 1,
    says: "cannot add the column '{field}': the CSV header has already been printed; list the columns with --columns {columns} (`columns:` in a job file), or write to a file, and start over with --restart",
  },
  RESULT_FIELD_NOT_IN_FILE: {
    domain: 'user',
    exit: 1,
    says: "cannot append to {destination}: a result has the field '{field}', which its header lacks, and a HyDFS file cannot be rewritten; to leave the field out, set `columns: [{columns}]` in the sink, or choose another output file; then start over with --restart",
  },
  RESULT_MISFIT: {
    domain: 'user',
    exit: 1,
    says: '{problem}, so the file was not written; declare a type that holds it and run the job again, with --restart if it has finished, or write a folder of parts, where such a result is a dead letter',
  },
  RESULT_COLUMNS_TOO_MANY: {
    domain: 'user',
    exit: 1,
    says: 'cannot write the results as columns: they have more than {most} different fields; select some with --columns (`columns:` in a job file), or write JSON Lines, and start over with --restart',
  },
  DESTINATION_FORMAT: {
    domain: 'user',
    exit: 2,
    says: 'cannot write {destination}: the name suggests {kind}, but it would get plain text; use {alternative}',
  },
  PARQUET_SINK_INVALID: {
    domain: 'user',
    exit: 2,
    says: 'cannot write Parquet to {destination}: {problem}',
  },
  DESTINATION_COLUMNS: {
    domain: 'user',
    exit: 2,
    says: 'cannot append to {destination}: its header is {found}, but the results need {columns}; choose another output file, or replace it with --overwrite',
  },
  DESTINATION_EXISTS: {
    domain: 'user',
    exit: 2,
    says: "the output file {destination} already exists; choose another one, replace it with --overwrite, or set `again: replace` or `again: append` in the job file's sink",
  },
  /** The same for a job that has no job file. */
  DESTINATION_OCCUPIED: {
    domain: 'user',
    exit: 2,
    says: 'the output file {destination} already exists; choose another one, or replace it with --overwrite',
  },
  LOCAL_FILE_EXISTS: {
    domain: 'user',
    exit: 2,
    says: 'the file {path} already exists; choose another name, or replace it with --overwrite',
  },
  DESTINATION_CUT: {
    domain: 'user',
    exit: 2,
    says: 'cannot resume appending to {destination}: it had {before} bytes when the job started and now has {now}; restore the missing data, or start over with --restart',
  },
  DESTINATION_UNKNOWN: {
    domain: 'user',
    exit: 2,
    says: 'cannot update {destination} with `keep: last`: the data directory has no earlier run of this job that wrote it in this format; choose another output file, or replace it with --overwrite',
  },
  DESTINATION_TAKEN: {
    domain: 'user',
    exit: 2,
    says: 'the output file {destination} belongs to the unfinished job {name} ({job}); finish that job, choose another output file, or discard that job with --overwrite',
  },
  DESTINATION_UNWRITABLE: {
    domain: 'user',
    exit: 2,
    says: 'cannot write the output file {destination} ({reason}); choose a path in a folder that you can write to',
  },
  DESTINATION_FOLDER_MISSING: {
    domain: 'user',
    exit: 2,
    says: 'cannot write the output file {destination}: the folder {folder} does not exist; create it, or choose another path',
  },
  DESTINATION_IS_SOURCE: {
    domain: 'user',
    exit: 2,
    says: '{file} is both an input and the output file; choose another output file',
  },
  STDIN_MISSING: {
    domain: 'user',
    exit: 2,
    says: 'cannot resume the unfinished job: stdin is empty, and the job was interrupted after {stored} bytes of it; pipe in the same data, end the job there with `rainstorm stop {job}`, or start over with --restart',
  },
  STDIN_OTHER: {
    domain: 'user',
    exit: 2,
    says: 'cannot resume the unfinished job: stdin differs at byte {offset} from the input that the job has already read; pipe in the same data, or start over with --restart',
  },
  STDIN_SHORT: {
    domain: 'user',
    exit: 2,
    says: 'cannot resume the unfinished job: stdin ends after {offset} bytes, but the job has already read {stored}; pipe in the same data, or start over with --restart',
  },
  STDIN_IN_CLUSTER: {
    domain: 'user',
    exit: 2,
    says: 'a cluster job cannot read stdin; create a file with `{create}`, pipe the data into `{append}`, and use NAME as the source',
  },
  LETTER_UNKNOWN: {
    domain: 'user',
    exit: 2,
    says: 'job {name} has no dead letter {number}: its dead-letter queue holds {count}; `rainstorm dlq ls` lists their numbers',
  },
  LETTER_MISSING: {
    domain: 'user',
    exit: 1,
    says: 'job {job} has no dead letter {number}; list them with `rainstorm dlq ls {job}`',
  },
  RETRY_LATER: {
    domain: 'user',
    exit: 2,
    says: 'cannot retry the dead letters of job {name} ({job}) while it is running: the retry has to reprocess all input, because {reason}; run this command again after the job has ended',
  },
  RETRY_OUT_OF_ORDER: {
    domain: 'user',
    exit: 2,
    says: 'a retried record of {name} could replace a newer one of its key in {sink}, which keeps the last; pass --keep-state to retry those whose keys have no later record (`rainstorm dlq ls {name}` numbers them), or read all input again with `rainstorm run --restart`',
  },
  RETRY_REFUSED: {
    domain: 'user',
    exit: 2,
    says: 'cannot retry the dead letters of job {name} ({job}), because {reason}; run the job again with {remedy}',
  },
  RETRY_NEEDS_STREAM: {
    domain: 'user',
    exit: 2,
    says: 'cannot retry the dead letters of job {name} ({job}): it has not read stdin to the end; resume it with its original command and input, then retry',
  },
} as const satisfies Record<string, FaultRow>;
