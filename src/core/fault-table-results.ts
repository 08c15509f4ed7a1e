/** Rows of the table of faults that are about destinations and pipes; see `fault-table.ts`. */
import type { FaultRow } from './fault-row.ts';

export const resultFaults = {
  RESULTS_WITHOUT_KEY: {
    domain: 'user',
    exit: 2,
    says: '`keep: last` needs a key, and the results of {stage} have none; name the fields that make it with `keyBy:` in the sink, or leave out `keep: last`',
  },
  COLUMN_UNKNOWN: {
    domain: 'user',
    exit: 2,
    says: "the results of {stage} have no column '{column}'; name some of {columns}{guess}",
  },
  RESULTS_WITHOUT_COLUMNS: {
    domain: 'user',
    exit: 2,
    says: 'the sink has `format: {format}`, and the columns of what {stage} returns cannot be told before it works; name them, with --columns a,b or with `columns:` beside `format: csv` in the sink; without a format (`format: value`) the results are lines of JSON',
  },
  COLUMNS_WITHOUT_RECORDS: {
    domain: 'user',
    exit: 2,
    says: 'the sink names columns, which are for `format: csv` and the results of a Python file that uses the package rainstorm; leave out `columns:`',
  },
  RESULT_WITHOUT_FIELDS: {
    domain: 'user',
    exit: 1,
    says: 'a result of {stage} is no dictionary and has no columns: {result}; return dictionaries, or leave out `format: csv`',
  },
  DESTINATION_COLUMNS: {
    domain: 'user',
    exit: 2,
    says: 'the table {destination} begins with {found}, and the results to be appended have the columns {columns}; name another destination, or replace it with --overwrite',
  },
  DESTINATION_EXISTS: {
    domain: 'user',
    exit: 2,
    says: 'the destination {destination} exists already; name another one, replace it with --overwrite, or say in the job file what each new run does: `again: replace` or `again: append`',
  },
  /** The same for a job that has no job file. */
  DESTINATION_OCCUPIED: {
    domain: 'user',
    exit: 2,
    says: 'the destination {destination} exists already; name another one, or replace it with --overwrite',
  },
  LOCAL_FILE_EXISTS: {
    domain: 'user',
    exit: 2,
    says: 'the file {path} exists already; name another one, or replace it with --overwrite',
  },
  DESTINATION_CUT: {
    domain: 'user',
    exit: 2,
    says: 'the destination {destination} had {before} bytes when this run began to append to it, and has {now}; put back what is missing, or begin anew with --restart',
  },
  DESTINATION_UNKNOWN: {
    domain: 'user',
    exit: 2,
    says: 'the destination {destination} exists, and no earlier run of this job is known whose table could be continued; give another one, or --overwrite to replace it',
  },
  DESTINATION_TAKEN: {
    domain: 'user',
    exit: 2,
    says: 'the destination {destination} belongs to the unfinished job {name} ({job}); run that one to its end, give this one another destination, or give that one up with --overwrite',
  },
  DESTINATION_UNWRITABLE: {
    domain: 'user',
    exit: 2,
    says: 'the destination {destination} cannot be written ({reason}); give a path in a folder that you can write to',
  },
  DESTINATION_FOLDER_MISSING: {
    domain: 'user',
    exit: 2,
    says: 'the destination {destination} cannot be written: the folder {folder} does not exist; create it, or give another path',
  },
  DESTINATION_IS_SOURCE: {
    domain: 'user',
    exit: 2,
    says: 'the destination is also the source {file}; give another destination',
  },
  STDIN_OTHER: {
    domain: 'user',
    exit: 2,
    says: 'stdin differs from what this unfinished job has read before, at byte {offset}; give it the same stream again, or begin anew with --restart',
  },
  STDIN_SHORT: {
    domain: 'user',
    exit: 2,
    says: 'stdin ends after {offset} bytes, and this unfinished job has read {stored} bytes before; give it the same stream again, or begin anew with --restart',
  },
  STDIN_IN_CLUSTER: {
    domain: 'user',
    exit: 2,
    says: 'a job of a cluster cannot read stdin; make a file with `{create}`, store the stream in it with `{append}`, and give NAME as the source',
  },
  LETTER_UNKNOWN: {
    domain: 'user',
    exit: 2,
    says: 'there is no dead letter {number} of job {name}, which has {count}; `rainstorm dlq ls` gives their numbers',
  },
  RETRY_LATER: {
    domain: 'user',
    exit: 2,
    says: 'the job {name} ({job}) is at work, and all its inputs are needed because {reason}; run the command again when the job has ended',
  },
  RETRY_REFUSED: {
    domain: 'user',
    exit: 2,
    says: 'the dead letters of job {name} ({job}) cannot be taken in again, because {reason}; run the job again with --overwrite, which reads everything once more',
  },
  RETRY_NEEDS_STREAM: {
    domain: 'user',
    exit: 2,
    says: 'the job {name} ({job}) has not read its stream to the end; run its own command again with the stream, then take its dead letters in',
  },
} as const satisfies Record<string, FaultRow>;
