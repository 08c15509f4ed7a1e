/**
 * Puts the results of a job that has ended into its HyDFS file, where the tasks of the last stage do not
 * write to that file themselves: a table of the last results, and results that replace or follow earlier ones.
 *
 * Invariants
 *   U1  Until the job has ended its HyDFS file stays as it was: files of HyDFS only grow, so a table cannot
 *       be renewed in its place.
 *   U2  Whoever does it may die at any moment. Appends are numbered, and each says how far it goes in the
 *       results, which are the same bytes for whoever makes them again; the next one goes on there.
 *   U3  The marker is made last. Whoever waits for the results waits for it.
 */

import {
  destinationFileName,
  type EarlierResults,
  keptLength,
  locateSink,
  outputLog,
  type ResultEncoder,
  readEarlier,
  resultEncoder,
  resultsOf,
  tableOf,
} from '../../connectors/index.ts';
import { failpoint, fault, isFault } from '../../core/index.ts';
import { type FileWriter, lengthOf, type WritableFiles } from '../../hydfs/index.ts';
import { type JobPlan, type JobSink, retriesFileName, sinksOf } from '../../job/index.ts';
import { isExported, markExported } from './export.ts';
import { storeOutputWarnings } from './output-warnings.ts';

/** So much becomes visible at once: most tables do as a whole. */
const APPEND_BYTES = 4 * 1024 * 1024;

/** The HyDFS file that is to get the results of `output` when the job has ended; null when there is none. */
export function publishedName(output: JobSink): string | null {
  const location = locateSink(output);
  if (location.kind !== 'hydfs' || destinationFileName(output) === location.name) return null;
  return location.name;
}

/**
 * Completes the HyDFS files of a job that has ended; does nothing for those that are complete.
 * @param epoch of whoever does it: a later one ends the work of those before
 * @throws FENCED, RESULT_FIELD_NOT_IN_FILE, RESULT_COLUMNS_TOO_MANY
 */
export async function publishResults(
  fs: WritableFiles,
  plan: JobPlan,
  epoch: number,
): Promise<void> {
  const due: Publication[] = [];
  for (const output of sinksOf(plan)) {
    const name = publishedName(output);
    if (name === null || (await isExported(fs, output))) continue;
    const encoder = resultEncoder(output.sink);
    await checkColumns(fs, output, encoder);
    due.push({ output, name, encoder });
  }
  for (const publication of due) await publish(fs, publication, epoch);
}

interface Publication {
  readonly output: JobSink;
  readonly name: string;
  readonly encoder: ResultEncoder;
}

async function publish(
  fs: WritableFiles,
  { output, name, encoder }: Publication,
  epoch: number,
): Promise<void> {
  const earlier = await readEarlier(fs, output);
  const { sink } = output;
  // A retry of dead letters may still change a CSV header, so an empty file is replaced.
  const follows = sink.header === undefined ? earlier.kind === 'append' : keptLength(earlier) > 0;
  const isAppended = follows && sink.keep === 'all';
  const writer = isAppended
    ? await fs.openWriter(name, writerOf(output), epoch, { create: true })
    : await openOwn(fs, name, output, epoch);
  const kept: EarlierResults = isAppended ? earlier : { kind: 'none' };
  await writeResults(writer, resultsOf(fs, output, kept, encoder), kept);
  await storeOutputWarnings(fs, output, encoder.warnings());
  await markExported(fs, output);
}

/** Fails before any file of the job is touched. @throws RESULT_FIELD_NOT_IN_FILE, RESULT_COLUMNS_TOO_MANY */
async function checkColumns(
  fs: WritableFiles,
  output: JobSink,
  encoder: ResultEncoder,
): Promise<void> {
  const { header, keep, file } = output.sink;
  if (header === undefined) return;
  const table = keep === 'last' ? await tableOf(fs, output) : null;
  await encoder.scan(() => table?.pieces() ?? outputLog(fs, output));
  const field = encoder.columns.at(header.columns.length);
  if (header.newFields !== 'fail' || field === undefined) return;
  const columns = header.columns.join(',');
  throw fault('RESULT_FIELD_NOT_IN_FILE', { destination: file, field, columns });
}

function writerOf({ id }: JobSink): string {
  return `${id}/results`;
}

/**
 * A file of this job alone: one that was there before is removed (U1), also that of the same job before it took
 * dead letters in again, since its table changes.
 */
async function openOwn(
  fs: WritableFiles,
  name: string,
  output: JobSink,
  epoch: number,
): Promise<FileWriter> {
  const retried = await lengthOf(fs, retriesFileName(output.id));
  const creation = retried === null ? output.id : `${output.id}/${retried}`;
  const open = (): Promise<FileWriter> =>
    fs.openWriter(name, writerOf(output), epoch, { create: true, creation });
  try {
    return await open();
  } catch (error) {
    if (!isFault(error, 'FILE_REMADE')) throw error;
    await fs.remove(name);
    return open();
  }
}

/** U2. */
async function writeResults(
  writer: FileWriter,
  results: AsyncIterable<Uint8Array>,
  earlier: EarlierResults,
): Promise<void> {
  let { seq } = writer.position;
  const done = Number(Buffer.from(writer.position.meta).toString() || '0');
  let at = 0;
  let parts: Uint8Array[] = [];
  let bytes = 0;
  const append = async (): Promise<void> => {
    failpoint('publish.before-append');
    seq += 1;
    await writer.append({ seq, parts, meta: Buffer.from(String(at)) });
    parts = [];
    bytes = 0;
  };
  if (seq === 0 && earlier.kind === 'append' && !earlier.endsLine) parts.push(Buffer.from('\n'));
  for await (const piece of results) {
    const fresh = piece.subarray(Math.max(0, done - at));
    at += piece.length;
    if (fresh.length === 0) continue;
    parts.push(fresh);
    bytes += fresh.length;
    if (bytes >= APPEND_BYTES) await append();
  }
  if (bytes > 0) await append();
}
