/**
 * The rows that earlier runs left in a local CSV file, when the run that appends to it adds columns.
 *
 * The file is replaced atomically by one with a longer header and an empty cell more in each row.
 * Nothing records that: the header shows how many columns were added, and the earlier rows' new
 * length follows from it.
 */
import { createReadStream, existsSync } from 'node:fs';
import type { WritableFiles } from '../../hydfs/index.ts';
import { isUpsert, type JobSink } from '../../job/index.ts';
import { csvCells, isFormula } from '../../kernels/index.ts';
import { locateSink } from '../locations.ts';
import { type EarlierResults, readEarlier } from './earlier-results.ts';
import { type CsvStyle, csvHeader } from './result-encoder.ts';
import type { Chunks } from './whole-lines.ts';

const LF = 10;
const CR = 13;
const QUOTE = 34;
const CHUNK_BYTES = 256 * 1024;

function delimiterOf({ delimiter = ',' }: CsvStyle): number {
  return delimiter.charCodeAt(0);
}

/** The rows of a CSV file, each with its line ending; the last one may lack it. */
async function* rowsOf(chunks: Chunks, style: CsvStyle): AsyncGenerator<Buffer> {
  const delimiter = delimiterOf(style);
  let parts: Uint8Array[] = [];
  let state: 'start' | 'plain' | 'quoted' = 'start';
  for await (const chunk of chunks) {
    let start = 0;
    for (let i = 0; i < chunk.length; i++) {
      const byte = chunk[i];
      // After a closing quote, as at the start of a cell, another quote opens a quoted part.
      if (state === 'quoted') state = byte === QUOTE ? 'start' : 'quoted';
      else if (byte === QUOTE && state === 'start') state = 'quoted';
      else state = byte === delimiter || byte === LF ? 'start' : 'plain';
      if (byte !== LF || state === 'quoted') continue;
      yield Buffer.concat([...parts, chunk.subarray(start, i + 1)]);
      parts = [];
      start = i + 1;
    }
    if (start < chunk.length) parts.push(Buffer.from(chunk.subarray(start)));
  }
  if (parts.length > 0) yield Buffer.concat(parts);
}

export interface FoundHeader {
  readonly line: string;
  /** null: RainStorm would not have written this line as a header */
  readonly columns: readonly string[] | null;
}

/** The first row of a CSV file. */
export async function readCsvHeader(chunks: Chunks, style: CsvStyle): Promise<FoundHeader> {
  for await (const row of rowsOf(chunks, style)) {
    const cells = csvCells(row.subarray(0, -1), delimiterOf(style));
    const columns = cells.map((cell) => {
      const isEscaped = style.spreadsheet && cell[0] === 39 && isFormula(cell, 1, cell.length);
      return cell.toString('utf8', isEscaped ? 1 : 0);
    });
    const isOurs = row.equals(csvHeader(columns, style));
    return { line: row.toString().trimEnd(), columns: isOurs ? columns : null };
  }
  return { line: '', columns: null };
}

/** `header`, then the rows below the old one with `added` empty cells more. */
export async function* widenRows(
  chunks: Chunks,
  header: Uint8Array,
  added: number,
  style: CsvStyle,
): AsyncGenerator<Uint8Array> {
  const padding = Buffer.alloc(added, delimiterOf(style));
  let parts: Uint8Array[] | null = null;
  let bytes = 0;
  for await (const row of rowsOf(chunks, style)) {
    if (parts === null) {
      parts = [header];
      continue;
    }
    const hasEnd = row.at(-1) === LF;
    const end = row.length - (hasEnd ? (row.at(-2) === CR ? 2 : 1) : 0);
    parts.push(row.subarray(0, end), padding, hasEnd ? row.subarray(end) : Uint8Array.of(LF));
    bytes += row.length + added;
    if (bytes < CHUNK_BYTES) continue;
    yield Buffer.concat(parts);
    parts = [];
    bytes = 0;
  }
  yield Buffer.concat(parts ?? []);
}

/** What a job found at its sink, as it is now: with the columns that the job has added to it. */
export async function currentEarlier(fs: WritableFiles, output: JobSink): Promise<EarlierResults> {
  const earlier = await readEarlier(fs, output);
  const { header } = output.sink;
  const location = locateSink(output);
  const canWiden =
    header?.newFields === 'add' && !isUpsert(output.sink) && location.kind === 'local';
  if (!canWiden || earlier.kind !== 'append' || earlier.length === 0) return earlier;
  if (!existsSync(location.path)) return earlier;
  const before = earlier.columns ?? header.columns;
  const { columns } = await readCsvHeader(createReadStream(location.path), output.sink);
  const isWider = columns !== null && columns.length > before.length;
  if (!isWider || before.some((name, place) => name !== columns[place])) return earlier;
  let length = 0;
  let left = earlier.length;
  for await (const row of rowsOf(createReadStream(location.path), output.sink)) {
    const added = columns.length - before.length;
    left -= length === 0 ? csvHeader(before, output.sink).length : row.length - added;
    length += row.length;
    if (left <= 0) break;
  }
  return { kind: 'append', length: length + Math.max(0, left), endsLine: true, columns };
}
