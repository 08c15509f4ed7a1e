/** Rows of the table of faults that are about the content of sources; see `fault-table.ts`. */
import type { FaultRow } from './fault-row.ts';

export const sourceFaults = {
  SOURCE_DAMAGED: {
    domain: 'user',
    exit: 1,
    says: 'the source {source} cannot be unpacked ({reason}); get a whole copy of it and run the job again',
  },
  SOURCE_CUT_OFF: {
    domain: 'user',
    exit: 1,
    says: 'the source {source} was cut off: the array around its records has no end; get a whole copy of it and run the job again',
  },
  ZSTD_UNSUPPORTED: {
    domain: 'user',
    exit: 2,
    says: 'the source {source} is packed with zstd, which Node {version} cannot read; run rainstorm on Node 22.15 or newer, or unpack the file with `zstd -d`',
  },
  SOURCE_NOT_TEXT: {
    domain: 'user',
    exit: 2,
    says: 'the source {source} is {kind}, not a text; give its data as text ({remedy})',
  },
  SOURCE_UNDECODABLE: {
    domain: 'user',
    exit: 1,
    says: 'the source {source} has bytes that {encoding} does not have ({reason}); give its encoding, such as `encoding: windows-1252`',
  },
  SOURCE_ENCODING_UNKNOWN: {
    domain: 'user',
    exit: 2,
    says: 'the text of {source} is neither Unicode nor in a Western code page; name its encoding, such as `encoding: windows-1251`, `gb18030` or `shift_jis`',
  },
  SOURCE_COLUMNS_UNKNOWN: {
    domain: 'user',
    exit: 2,
    says: 'the columns of {source} are not known, because it has no lines yet; name them, such as `header: [time, level]`, or start the job when it has its first lines',
  },
  FIELD_UNKNOWN: {
    domain: 'user',
    exit: 2,
    says: "{stage} uses the field '{field}', but {reason}",
  },
  SOURCE_HEADERS_DIFFER: {
    domain: 'user',
    exit: 2,
    says: '{source} has a second header with the columns in another order ({line}); give the files that it was made of',
  },
  SOURCE_HEADER_UNCLEAR: {
    domain: 'user',
    exit: 2,
    says: 'the first line of {source} ({line}) can be a record or a header with other names than those of the first file ({names}); name the columns, as in csv(header=[...])',
  },
  SOURCE_SETTING_CHANGED: {
    domain: 'user',
    exit: 2,
    says: 'the unfinished job {name} ({job}) has read {source} with other settings: its {setting} was {before} and is {now}; put that back to continue the job, or begin anew with --restart',
  },
  SOURCE_QUOTE_OPEN: {
    domain: 'user',
    exit: 1,
    says: 'record {tuple} has an opening quote without a closing one; correct the file, or read it with `format: lines`',
  },
} as const satisfies Record<string, FaultRow>;
