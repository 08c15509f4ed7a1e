import { open } from 'node:fs/promises';
import type { Service } from '../api/index.ts';
import { destinationFileName, locateSink, resultBlocks } from '../connectors/index.ts';
import { isFault } from '../core/index.ts';
import { isUpsert, type JobSink, logFormat } from '../job/index.ts';

/** The beginning of a job's results at its destination; empty if they were printed. */
export async function resultExcerpt(
  service: Service,
  output: JobSink,
  most: number,
): Promise<Buffer> {
  const { sink } = output;
  const location = locateSink(output);
  if (location.kind === 'pipe' || location.kind === 'url') return Buffer.alloc(0);
  const isText = sink.format !== 'parquet';
  const differsFromLog = isUpsert(sink) || sink.format === 'csv';
  if (location.kind === 'local' && differsFromLog && isText)
    return beginningOf(location.path, most);
  const name = location.kind === 'hydfs' && isText ? location.name : destinationFileName(output);
  const pieces: Uint8Array[] = [];
  const read = readDestination(service, name, { most });
  if (isText) {
    for await (const piece of read) pieces.push(piece);
    return Buffer.concat(pieces);
  }
  for await (const block of resultBlocks(read, logFormat(output))) {
    for (let i = 0; i < block.count; i++) {
      if (block.operationAt(i) === 'put') pieces.push(block.lines(i, i + 1));
    }
  }
  // A query marks some JSON values with tabs (`sql/read/marked_values.py`).
  return Buffer.from(Buffer.concat(pieces).toString().replaceAll('\t', ''));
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
