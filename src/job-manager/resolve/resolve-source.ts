/**
 * Decides how a source is read, when its job is accepted. The decision is stored with the job: what a
 * later attempt, `verify` or another node finds out by itself could be something else.
 */

import {
  asParquet,
  boundSource,
  type ConnectorHost,
  isExternal,
  isFollowedLog,
  locate,
  logFileAt,
} from '../../connectors/index.ts';

import { fault, truncate } from '../../core/index.ts';
import type { FileSystem } from '../../hydfs/index.ts';
import {
  type CsvOptions,
  type FieldTypes,
  type FoundSetting,
  isPipe,
  isQueryJob,
  type JobSpec,
  type SourceSpec,
} from '../../job/index.ts';
import {
  delimiterOf,
  delimiterWithMarks,
  detectCsv,
  hasOwnMarks,
  holdsValues,
  isSpreadJson,
  isWholeUtf8,
  QuotedBreaks,
  type StreamTable,
} from '../../records/index.ts';
import { streamReader } from '../streams/source-readers.ts';
import { warnOfLaterDecimals } from './source-decimals.ts';
import { checkFieldOptions } from './source-fields.ts';
import { SourceSample } from './source-sample.ts';

/** How far quoted line breaks are looked for in a table that is read by lines: about a second. */
const QUOTES_BYTES_MAX = 1024 * 1024 * 1024;
const TABLE_NAME = /\.(?:csv|tsv)(?:\.(?:gz|gzip|zst))?$/i;
/** Nothing yet, an array or an object, or a whole object on a later line. */
const MAY_BE_JSON = /^\s*(?:[[{]|$)|[\r\n][ \t]*\{.*\}/;
const LINE_ENDS = /[\r\n]/;
const WORDS = /\S\s+\S/;
/** Characters of a line that are shown. */
const SHOWN_CHARS_MAX = 80;
const BEYOND_ASCII = /[\p{L}\p{N}]{0,20}[^\p{ASCII}][\p{L}\p{N}]{0,20}/u;

export interface ResolvedSource {
  readonly source: SourceSpec;
  /** what the user is told about it */
  readonly note: string | null;
  /** The types that it declares, also in a job that is too old to store them. */
  readonly types?: FieldTypes | undefined;
}

export interface ResolveSourceOptions {
  readonly id: string;
  readonly spec: JobSpec;
  readonly fs: FileSystem;
  readonly host?: ConnectorHost;
  /** whether a stage takes columns of the values by their numbers */
  readonly usesColumns: boolean;
  /** whether a stream of the Python package reads it, which takes lines as text */
  readonly isStream: boolean;
  /** whether that stream reads JSON */
  readonly readsJson: boolean;
  /** whether it is a query whose rows may be any JSON values */
  readonly takesValues?: boolean;
  /** whether it is a query, which would reject each line in an unknown encoding */
  readonly needsText?: boolean;
  /** what that stream says, when it reads a table */
  readonly table?: StreamTable | null;
  /** for each source what `lookAhead` has given */
  readonly ahead?: readonly (Promise<string | null> | null)[];
}

/**
 * Searches a source for its encoding before all is known that `resolveSource` needs: of a long text without any letter
 * beyond ASCII that takes as long as the start of a stream. Null for a source that may not be there yet.
 */
export function lookAhead(
  job: Pick<ResolveSourceOptions, 'id' | 'spec' | 'fs'>,
  index: number,
): Promise<string | null> | null {
  const { file, encoding, follow, pattern } = job.spec.sources[index];
  const isFile = !follow && pattern !== true && locate(job.spec, file).kind === 'local';
  if (!isFile || encoding !== 'auto') return null;
  const found = SourceSample.with(job, index, (sample) => sample.shownEncoding());
  found.catch(() => undefined); // whoever opens the source tells what is wrong with it
  return found;
}

/** @throws SOURCE_NOT_TEXT, SOURCE_COLUMNS_UNKNOWN, SOURCE_DAMAGED, SOURCE_UNDECODABLE, and what reading throws */
export async function resolveSource(
  options: ResolveSourceOptions,
  index: number,
): Promise<ResolvedSource> {
  const written = options.spec.sources[index];
  if (isExternal(written) && boundSource(options, index)?.side.sample === undefined) {
    const format = options.readsJson ? 'json' : written.format;
    const source = { ...written, format, encoding: 'utf-8', skip: 0 };
    checkFieldOptions(options.spec, source, false);
    return { source, note: null, types: source.types };
  }
  const { source, note, types } = await resolveFromFirstFile(options, index);
  const { dataFormat } = options.spec;
  if (types !== undefined || !(await awaitsParquet(options, index))) {
    checkFieldOptions(options.spec, { ...source, types }, types !== undefined);
  }
  const found = foundIn(options.spec.sources[index], options);
  const began = await beginningOf(options, index);
  const said = csvOptionsOf(options, index);
  const later = await warnOfLaterDecimals(options, index);
  return {
    source: {
      ...source,
      ...(found.length > 0 && { found }),
      ...(said !== null && { said }),
      ...began,
      ...(dataFormat && { dataFormat, ...(types && { types }) }),
    },
    types,
    note: later === null ? note : `${note}; ${later}`,
  };
}

/** Whether a source with options for Parquet has no file yet. Each later one is checked when it is read. */
async function awaitsParquet(options: ResolveSourceOptions, index: number): Promise<boolean> {
  const { pattern, typed, columns } = options.spec.sources[index];
  const isLog = isFollowedLog(options, index);
  const isOpen = (typed || columns) && pattern === true && !isLog && options.spec.dataFormat;
  return Boolean(isOpen) && SourceSample.with(options, index, (sample) => sample.isBlank('utf-8'));
}

/** The file that a log leads to now. */
async function beginningOf(
  job: ResolveSourceOptions,
  index: number,
): Promise<Pick<SourceSpec, 'began'>> {
  const { file: name, follow, pattern, began } = job.spec.sources[index];
  if (began !== undefined) return { began }; // where the job began that this one rebuilds
  const location = locate(job.spec, name);
  if (!follow || pattern === true || location.kind !== 'local') return {};
  const file = await logFileAt(location.path);
  if (file === null) return {};
  const { inode, size, modifiedMs } = file;
  return { began: { inode, size, modifiedMs } };
}

/** What holds for each table of a folder or a pattern. The next file of a log goes on as the one before. */
function csvOptionsOf({ spec, table }: ResolveSourceOptions, index: number): CsvOptions | null {
  const { pattern, follow, format, header, skip, decimal, connector, reload } = spec.sources[index];
  const isLog = follow && connector === undefined && !spec.sources[index].hasCommitLog;
  const hasSeveral = pattern === true || reload !== undefined;
  if (!hasSeveral || isLog || (format !== 'csv' && format !== 'tsv')) return null;
  const stage = (streamReader(spec, index) ?? spec.stages[0]).name;
  const stream = table
    ? { stage, columns: table.columns, ...(table.isQuery && { isQuery: true }) }
    : null;
  const isFound = typeof header !== 'object';
  return { header: isFound && header, skip, comma: decimal === ',', stream };
}

/** What each further file has to tell as well. */
function foundIn(
  source: SourceSpec,
  { isStream, readsJson }: ResolveSourceOptions,
): readonly FoundSetting[] {
  const { pattern, follow, format, encoding, delimiter, decimal, reload } = source;
  if (pattern !== true && !follow && reload === undefined) return [];
  const keepsBytes = format === 'lines' && !isStream;
  const found: FoundSetting[] = [];
  if (encoding === 'auto' && !keepsBytes) found.push('encoding');
  // the files of one log are alike in that
  if (encoding === 'auto' && keepsBytes && pattern === true) found.push('utf-16');
  if (format === 'csv' && delimiter === 'auto' && !hasOwnMarks(source)) found.push('delimiter');
  // the first rows of a log say little about the numbers in the next ones
  if (format === 'csv' && decimal === 'auto' && !follow) found.push('decimal');
  if (format === 'lines' && readsJson && pattern === true) found.push('json-layout');
  return found;
}

function resolveFromFirstFile(
  options: ResolveSourceOptions,
  index: number,
): Promise<ResolvedSource> {
  const source = options.spec.sources[index];
  return SourceSample.with(options, index, async (sample) => {
    // Scripts that are not streams may read lines of any bytes.
    const allowsDocuments = !options.isStream && source.format === 'lines';
    const wantsBytes = allowsDocuments && source.encoding === 'bytes';
    const parquet = wantsBytes ? null : await sample.parquetFields();
    if (parquet !== null) {
      const note = aboutPeriods(source, parquet.periods);
      return { source: asParquet(source), note, types: parquet.types };
    }
    if (!wantsBytes) await sample.checkText({ source: nameOf(source), allowsDocuments });
    if (source.format === 'lines') return resolveLines(source, sample, options, index);
    const encoding = await sample.encoding(options.ahead?.[index]);
    if (encoding === null) throw fault('SOURCE_ENCODING_UNKNOWN', { source: nameOf(source) });
    const delimiter = await delimiterToRewrite(source, sample, encoding);
    const { text, isAll } = await sample.withDelimiter(delimiter).text(encoding);
    const { fields, found } =
      source.format === 'json'
        ? { fields: { skip: skipOf(source) }, found: [] }
        : detectCsv({ ...source, delimiter }, text, isAll, options.table);
    const parts = [...aboutEncoding(source, encoding, text), ...found];
    const prefix = isGuessed(source, encoding) ? 'warning: ' : '';
    const note = `${prefix}${nameOf(source)} is read as ${source.format}: ${parts.join('; ')}`;
    return { source: { ...source, ...fields, encoding }, note: parts.length === 0 ? null : note };
  });
}

/** Text with a `quote` or `comment` of its own can be read only once its delimiter is known. */
async function delimiterToRewrite(
  source: SourceSpec,
  sample: SourceSample,
  encoding: string,
): Promise<string> {
  if (source.delimiter !== 'auto' || !hasOwnMarks(source)) return source.delimiter;
  const { text, isAll } = await sample.text(encoding);
  return delimiterWithMarks(source, Buffer.from(text).toString(), isAll);
}

function aboutPeriods(source: SourceSpec, names: readonly string[]): string | null {
  if (names.length === 0) return null;
  const listed = names.map((name) => `'${name}'`).join(', ');
  return `warning: the pandas periods in ${listed} of ${nameOf(source)} are read as integers that count from 1970; convert them with to_timestamp() or astype(str) before you write the file`;
}

/** What the user is told about the encoding; of a code page, which is a guess, a word to judge it by. */
function aboutEncoding(source: SourceSpec, encoding: string, text: Uint8Array): string[] {
  if (encoding === 'utf-8') {
    if (isWholeUtf8(text)) return [];
    return ['invalid UTF-8 bytes are passed through unchanged, but a SQL query rejects their rows'];
  }
  if (!isGuessed(source, encoding)) return [`encoding ${encoding}`];
  const word = BEYOND_ASCII.exec(Buffer.from(text).toString())?.[0];
  const check = word === undefined ? 'letters with accents are' : `'${word}' is`;
  const other = encoding === 'macintosh' ? 'windows-1252' : 'macintosh';
  return [
    `encoding ${encoding} (guessed; check that ${check} spelled correctly, or set the file's \`encoding\`, such as ${other})`,
  ];
}

/** No bytes prove a code page. */
function isGuessed(source: SourceSpec, encoding: string): boolean {
  return source.encoding === 'auto' && (encoding === 'windows-1252' || encoding === 'macintosh');
}

function nameOf({ file }: SourceSpec): string {
  return isPipe(file) ? 'stdin' : file;
}

function skipOf({ skip }: SourceSpec): number {
  return skip === 'auto' ? 0 : skip;
}

/** Lines keep their bytes; only UTF-16, which has no lines of bytes, is decoded. */
async function resolveLines(
  source: SourceSpec,
  sample: SourceSample,
  options: ResolveSourceOptions,
  index: number,
): Promise<ResolvedSource> {
  const { usesColumns, isStream, readsJson, takesValues = false, ahead } = options;
  const needsText = options.needsText === true || isQueryJob(options.spec);
  const found = await sample.encoding(ahead?.[index]);
  if (found === null && needsText)
    throw fault('SOURCE_ENCODING_UNKNOWN', { source: nameOf(source) });
  const isAsked = isStream || source.encoding !== 'auto';
  const isDecoded = found !== null && (isAsked || found.startsWith('utf-16'));
  const plain = (await sample.isPlain()) ? 'bytes' : 'utf-8';
  const encoding = isDecoded ? found : plain;
  const resolved = { ...source, encoding, skip: skipOf(source) };
  if (isStream) {
    const layout = readsJson && (await jsonLayoutOf(resolved, sample, takesValues));
    const note = source.isLog
      ? `${nameOf(source)} is read as a log, with the single column line (csv() reads it as a table)`
      : null;
    if (!isGuessed(source, encoding)) return { source: { ...resolved, ...layout }, note };
    const [guess] = aboutEncoding(source, encoding, (await sample.text(encoding)).text);
    const warning = `warning: ${note ?? `${nameOf(source)} is not UTF-8`}; ${guess}`;
    return { source: { ...resolved, ...layout }, note: warning };
  }
  const isUnread = !isDecoded && found !== 'utf-8';
  const doubts = await doubtsOf(source, sample, { encoding, usesColumns });
  const guess = found === null ? '' : ` (it looks like ${found})`;
  if (isUnread) doubts.push(`its text is not UTF-8${guess}`);
  if (doubts.length === 0) {
    return {
      source: resolved,
      note: usesColumns ? await noteOnWords(source, sample, encoding) : null,
    };
  }
  const isTable = doubts.length > 1 || !isUnread || TABLE_NAME.test(source.file);
  const remedy = isTable ? '`format: csv`' : `\`encoding: ${found ?? 'NAME'}\``;
  const note = `${nameOf(source)} is read line by line, but ${doubts.join(' and ')}; set ${remedy} on the source to read it correctly`;
  return { source: resolved, note };
}

/** Where words stand between blanks, the whole line is column 0: people who mean the first word would get other groups. */
async function noteOnWords(
  source: SourceSpec,
  sample: SourceSample,
  encoding: string,
): Promise<string | null> {
  const { text } = await sample.text(encoding);
  const lines = Buffer.from(text).toString().split(LINE_ENDS);
  const first = lines.find((line) => WORDS.test(line));
  if (first === undefined || lines.some((line) => line.includes(','))) return null;
  return `the lines of ${nameOf(source)} have no commas, so column 0 is the whole line, such as ${JSON.stringify(truncate(first, SHOWN_CHARS_MAX))}; to group by the first word, add an upstream stage that makes it the key`;
}

/** Text does not pass as it is where its values do not stand one to a line. */
async function jsonLayoutOf(
  { file, encoding, follow, pattern, partitions = [] }: SourceSpec,
  sample: SourceSample,
  takesValues: boolean,
): Promise<Partial<Pick<SourceSpec, 'format' | 'hasValues'>>> {
  const { text, isAll } = await sample.text(encoding);
  const beginning = Buffer.from(text).toString();
  // Only an object can take the fields of partition folders.
  const hasValues = takesValues && partitions.length === 0 && holdsValues(beginning, isAll);
  const isOtherText = takesValues && !hasValues && !MAY_BE_JSON.test(beginning);
  if (isOtherText && !follow && pattern !== true) {
    const first = JSON.stringify(truncate(beginning.trim().split(LINE_ENDS)[0], SHOWN_CHARS_MAX));
    const problem = `cannot read ${file} as JSON: it begins with ${first}; read it with csv(...) or lines(...)`;
    throw fault('USAGE', { problem });
  }
  const isSpread = isSpreadJson(beginning, isAll, hasValues);
  return { ...(hasValues && { hasValues }), ...(isSpread && { format: 'json' }) };
}

/** What a table holds that lines, cut at commas, do not show as it is meant. */
async function doubtsOf(
  { file }: SourceSpec,
  sample: SourceSample,
  { encoding, usesColumns }: { readonly encoding: string; readonly usesColumns: boolean },
): Promise<string[]> {
  const { text, isAll } = await sample.text(encoding);
  const beginning = Buffer.from(text).toString();
  if (!TABLE_NAME.test(file) && !(usesColumns && LINE_ENDS.test(beginning))) return [];
  const delimiter = delimiterOf(beginning, isAll)[0];
  const doubts: string[] = [];
  if (usesColumns && delimiter !== ',') {
    const shown = delimiter === '\t' ? 'tabs' : `'${delimiter}'`;
    doubts.push(`its columns are separated by ${shown}, not by commas`);
  }
  const breaks = new QuotedBreaks(delimiter);
  for await (const piece of sample.pieces(encoding, QUOTES_BYTES_MAX)) {
    if (!breaks.isIn(piece)) continue;
    doubts.push('it has a line break inside quotes');
    break;
  }
  return doubts;
}
