/** Adds to the sample of a query's source: the next files of a folder, and rows with a field that it lacks. */
import { isPipe, type SourceSpec } from '../../job/index.ts';
import { type RecordFormat, recordFormatOf } from '../../kernels/index.ts';
import { type SampledJob, SourceSample } from './source-sample.ts';

/** The text from which the types of columns are inferred; `runtime/query/schema.py` takes as much. */
export const SAMPLE_BYTES = 256 * 1024;
/** Each file costs about a millisecond. */
const FILES_MAX = 100;
const NEWLINE = 10;

export interface Sample {
  readonly file: string;
  readonly text: Uint8Array;
  /** The text ends with a whole record. */
  readonly isAll: boolean;
  /** Only some rows were picked, so it does not show which fields the file lacks. */
  readonly isPicked?: boolean;
  readonly csv?: RecordFormat | undefined;
  /** Its records are the items of an array, also scalars. */
  readonly hasItems?: boolean | undefined;
}

export async function beginningOf(
  sample: SourceSample,
  source: SourceSpec,
  most: number,
): Promise<Sample> {
  const pieces: Uint8Array[] = [];
  for await (const piece of sample.as(source).pieces(source.encoding, most, source.skip))
    pieces.push(piece);
  const [text, format] = [Buffer.concat(pieces), recordFormatOf(source)];
  const csv = format.kind === 'table' ? format : undefined;
  const hasItems = format.kind === 'json' ? format.hasItems : undefined;
  return { file: sample.name, text, isAll: text.length < most, csv, hasItems };
}

/** The files after the first sampled one, until there is as much text as one large file would give. */
export async function nextFiles(
  job: SampledJob,
  index: number,
  files: readonly string[],
  first: Sample,
): Promise<Sample[]> {
  const samples: Sample[] = [];
  let left = SAMPLE_BYTES - first.text.length;
  for (const file of files.slice(0, FILES_MAX)) {
    if (left <= 0) break;
    const found = await SourceSample.ofFile(job, index, file, async (sample) => {
      const source = sample.name === first.file ? null : await sample.ownSettings();
      return source && { ...(await beginningOf(sample, source, SAMPLE_BYTES)), file };
    });
    if (found !== null) samples.push(found);
    left -= found?.text.length ?? 0;
  }
  return samples;
}

/** Rows of the first file that may have the field `name`, in any case; null if none has. */
export async function rowsWithField(
  job: SampledJob,
  index: number,
  files: readonly string[],
  name: string,
): Promise<Sample | null> {
  const { file: sole, pattern } = job.spec.sources[index];
  const search = async (sample: SourceSample): Promise<Sample | null> => {
    const source = pattern === true ? await sample.ownSettings() : job.spec.sources[index];
    return source && pick(sample, source, name.toLowerCase());
  };
  for (const file of isPipe(sole) ? [sole] : files) {
    const found = await (isPipe(file)
      ? SourceSample.with(job, index, search)
      : SourceSample.ofFile(job, index, file, search));
    if (found !== null) return { ...found, isPicked: true };
  }
  return null;
}

async function pick(
  sample: SourceSample,
  source: SourceSpec,
  name: string,
): Promise<Sample | null> {
  const format = recordFormatOf(source);
  if (format.kind === 'table') {
    const hasColumn = format.names.some((column) => column.toLowerCase() === name);
    return hasColumn ? beginningOf(sample, source, SAMPLE_BYTES) : null;
  }
  const key = new RegExp(`${JSON.stringify(name).replace(/[^\w"]/g, '.')}\\s*:`, 'i');
  const hasKey = (text: string): boolean => key.test(text);
  if (format.kind === 'json') {
    const beginning = await beginningOf(sample, source, SAMPLE_BYTES);
    return hasKey(Buffer.from(beginning.text).toString()) ? beginning : null;
  }
  const lines: string[] = [];
  let length = 0;
  for await (const text of wholeLines(sample, source)) {
    for (const line of hasKey(text) ? text.split('\n').filter(hasKey) : []) {
      lines.push(`${line}\n`);
      length += line.length;
    }
    if (length >= SAMPLE_BYTES) break;
  }
  return length === 0
    ? null
    : { file: sample.name, text: Buffer.from(lines.join('')), isAll: true };
}

async function* wholeLines(sample: SourceSample, source: SourceSpec): AsyncGenerator<string> {
  let rest: Uint8Array[] = [];
  const pieces = sample.as(source).pieces(source.encoding, Number.POSITIVE_INFINITY, source.skip);
  for await (const piece of pieces) {
    const end = piece.lastIndexOf(NEWLINE) + 1;
    if (end > 0) yield Buffer.concat([...rest, piece.subarray(0, end)]).toString();
    rest = [...(end > 0 ? [] : rest), piece.subarray(end)];
  }
  yield Buffer.concat(rest).toString();
}
