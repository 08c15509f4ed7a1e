/**
 * Builds the job for `rainstorm sql QUERY` or `rainstorm run NAME.sql`.
 *
 * A query runs like a Python file: a bundled script passes it to `rainstorm.sql`. The script's
 * arguments are the options as JSON and, unless the query is in a file, its text.
 */
import { createHash } from 'node:crypto';
import { fault } from '../core/index.ts';
import {
  ARG_LENGTH_MAX,
  INLINE_QUERY,
  isPipe,
  type JobSpec,
  refusePassword,
} from '../job/index.ts';
import { paramsOf, refreshOf } from './job-settings.ts';
import type { Flags } from './options.ts';
import { chosenOutput, type OutputFlags } from './output-option.ts';
import { streamJob } from './stream-job.ts';
import { parseTypeList } from './type-list.ts';

const URL_IN_QUERY = /\b\w+:\/\/[^\s'"]+/g;
/** A failed job resumes with this option of an archive, so it is no part of the job's name. */
const CONSENT_IN_URL = /[?&]widen=text$|(?<=[?&])widen=text&/;

export type QueryFlags = OutputFlags &
  Partial<
    Pick<
      Flags,
      | 'types'
      | 'param'
      | 'tasks'
      | 'follow'
      | 'followed'
      | 'emit'
      | 'refresh'
      | 'key'
      | 'changes'
      | 'timeZone'
    >
  >;

export interface QueryJobOptions {
  readonly query: { readonly text: string } | { readonly file: string };
  /** The files that the query reads as the table '-'. If there are none, that table is stdin. */
  readonly data: readonly string[];
  readonly flags: QueryFlags;
  readonly cwd: string;
}

/** @throws USAGE, URL_PASSWORD, and what `streamJob` throws */
export function queryJob({ query, data, flags, cwd }: QueryJobOptions): JobSpec {
  const { to, format, textOptions } = chosenOutput(flags);
  const { columns, spreadsheet, tasks, followed } = flags;
  // `--follow=A,B` follows the files in `data` only if it lists '-'.
  const follow = followed?.includes('-') ?? flags.follow ?? false;
  const options = JSON.stringify(queryOptions(flags));
  const job = { data, to, format, textOptions, columns, spreadsheet, tasks, cwd };
  const common = { ...job, follow: follow && !data.every(isPipe) };
  if ('file' in query) return streamJob({ ...common, script: query.file, args: [options] });
  const { text } = query;
  if (text.trim() === '') throw usage('the query is empty; pass one, as in "SELECT 1"');
  if (text.length > ARG_LENGTH_MAX) {
    const length = text.length.toLocaleString('en-US');
    const limit = ARG_LENGTH_MAX.toLocaleString('en-US');
    throw usage(
      `the query has ${length} characters, and the command takes ${limit}; save it as query.sql, and use \`rainstorm run query.sql\``,
    );
  }
  for (const [url] of text.matchAll(URL_IN_QUERY)) refusePassword(url);
  // The name is a hash of the command, so the same command resumes the job and another does not.
  const sink = to?.replace(CONSENT_IN_URL, '');
  const command = [text, options, data, sink, format, columns, spreadsheet === true, cwd];
  const identity = JSON.stringify(textOptions ? [...command, textOptions] : command);
  const name = `sql-${createHash('sha256').update(identity).digest('hex').slice(0, 10)}`;
  return streamJob({ ...common, script: INLINE_QUERY, args: [options, text], name });
}

/** The keyword arguments of `rainstorm.sql`. */
export function queryOptions(flags: QueryFlags): object {
  const { follow, followed, types, key = [], changes = [], timeZone, emit } = flags;
  const { refresh = 'auto' } = refreshOf(flags);
  return {
    ...(follow && { follow: followed ?? follow }),
    ...(types !== undefined && { types: parseTypeList(types) }),
    ...(key.length > 0 && { keys: Object.fromEntries(key.map(tableKey)) }),
    ...(changes.length > 0 && { changes }),
    ...(timeZone !== undefined && { time_zone: timeZone }),
    ...(emit !== undefined && { emit }),
    ...paramsOf(flags),
    ...(refresh !== 'auto' && { refresh }),
  };
}

/** Parses `TABLE=COLUMN,COLUMN`, the value of `--key`. */
function tableKey(item: string): [string, string[]] {
  const [table, list] = splitPair(item);
  const columns = list.split(',').map((name) => name.trim());
  if (table !== '' && !columns.includes('')) return [table, columns];
  throw usage(
    `--key must be TABLE=COLUMNS, as in kafka://broker/users=id, not '${item}'; it describes an input, so to upsert into an output, end that URL with ?keep=last&keyBy=COLUMNS instead`,
  );
}

/** Splits at the last equals sign, because a URL may contain others. */
function splitPair(item: string): [string, string] {
  const [, name = '', value = ''] = /^(.*)=(.*)$/s.exec(item) ?? [];
  return [name.trim(), value.trim()];
}

function usage(problem: string): Error {
  return fault('USAGE', { problem });
}
