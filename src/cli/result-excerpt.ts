import { open } from 'node:fs/promises';
import type { Service } from '../api/index.ts';
import {
  type Chunks,
  destinationFileName,
  encodeRows,
  jsonRuns,
  locateSink,
  resultBlocks,
  resultEncoder,
} from '../connectors/index.ts';
import { isFault } from '../core/index.ts';
import { isUpsert, isWrittenWhole, type JobSink, logFormat } from '../job/index.ts';

/** Enough for a line of row groups. */
const LOG_BYTES_MAX = 48 * 1024 * 1024;

/** The beginning of a job's results at its destination; empty if they were printed. */
export async function resultExcerpt(
  service: Service,
  output: JobSink,
  most: number,
): Promise<Buffer> {
  const { sink } = output;
  const location = locateSink(output);
  if (location.kind === 'pipe' || location.kind === 'url') return Buffer.alloc(0);
  const isText = !isWrittenWhole(sink);
  const differsFromLog = isUpsert(sink) || sink.format === 'csv';
  if (location.kind === 'local' && differsFromLog && isText)
    return beginningOf(location.path, most);
  const name = location.kind === 'hydfs' && isText ? location.name : destinationFileName(output);
  if (!isText && sink.format === 'csv' && !isUpsert(sink)) return firstRows(service, output, most);
  if (!isText) {
    // A query marks some JSON values with tabs (`sql/read/marked_values.py`).
    return Buffer.from((await firstPuts(service, output, most)).replaceAll('\t', ''));
  }
  const pieces: Uint8Array[] = [];
  for await (const piece of readDestination(service, name, { most })) pieces.push(piece);
  return Buffer.concat(pieces);
}

/** The rows of a compressed CSV file that the first `most` bytes of its log give. */
async function firstRows(service: Service, output: JobSink, most: number): Promise<Buffer> {
  const log = (): Chunks => readDestination(service, destinationFileName(output), { most });
  const encoder = resultEncoder(output.sink);
  await encoder.scan(log);
  return Buffer.concat(await Array.fromAsync(encodeRows(encoder, log())));
}

/** The puts among the first `most` bytes of results in the log of a Parquet or compressed sink, as JSON Lines. */
async function firstPuts(service: Service, output: JobSink, most: number): Promise<string> {
  const log = readDestination(service, destinationFileName(output), { most: LOG_BYTES_MAX });
  let [lines, left] = ['', most];
  for await (const block of resultBlocks(log, logFormat(output))) {
    let index = 0;
    for await (const { rows, next } of jsonRuns([block])) {
      for (let row = 0; row < rows; row++) {
        const json = next();
        left -= json.length + 1;
        if (left < 0) return lines;
        if (block.hasOnlyPuts || block.operationAt(index++) === 'put') lines += `${json}\n`;
      }
    }
  }
  return lines;
}

/** The first bytes of a local file; none if it does not exist yet. */
async function beginningOf(path: string, most: number): Promise<Buffer> {
  const handle = await open(path, 'r').catch((error: NodeJS.ErrnoException) => {
    if (error.code === 'ENOENT') return null;
    throw error;
  });
  if (handle === null) return Buffer.alloc(0);
  try {
    const { buffer, bytesRead } = await handle.read(Buffer.alloc(most), 0, most, 0);
    return buffer.subarray(0, bytesRead);
  } finally {
    await handle.close();
  }
}

/**
 * The bytes of the destination `name` of an ended job, from `from` up to `most`. None if the job ended before
 * it created the file, or if the file was removed since.
 */
async function* readDestination(
  service: Service,
  name: string,
  { from = 0, most = Number.POSITIVE_INFINITY } = {},
): AsyncGenerator<Uint8Array> {
  let length: number;
  try {
    ({ length } = await service.stat(name));
  } catch (error) {
    if (isFault(error, 'FILE_MISSING')) return;
    throw error;
  }
  yield* service.read(name, from, Math.min(length, most));
}
