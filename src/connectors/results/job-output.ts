/** What a job contributes to its output file, derived from its output log. */
import { isFault } from '../../core/index.ts';
import type { WritableFiles } from '../../hydfs/index.ts';
import { isUpsert, type JobSink, logFormat, type TextOptions } from '../../job/index.ts';
import type { LatestLines } from '../../kernels/index.ts';
import { destinationFileName } from '../locations.ts';
import type { ResultBlock } from '../result-block.ts';
import { resultBlocks } from '../result-reader.ts';
import { compress } from './compress.ts';
import { type EarlierResults, keptLength } from './earlier-results.ts';
import { joinedChunks } from './joined-chunks.ts';
import { encodeRows, type ResultEncoder, resultEncoder } from './result-encoder.ts';
import { tableOf } from './result-table.ts';
import type { Chunks } from './whole-lines.ts';

type Files = Pick<WritableFiles, 'read'>;

/** The results that a file holds. They can be read several times, in either form. */
export interface Results {
  /** The values, each with its line feed. */
  lines(): Chunks;
  blocks(): AsyncIterable<ResultBlock>;
}

/** The job's output log, up to the offset `to`; empty if the last stage never started. */
export async function* outputLog(
  fs: Files,
  output: JobSink,
  to?: number,
): AsyncGenerator<Uint8Array> {
  try {
    yield* fs.read(destinationFileName(output), to === undefined ? {} : { from: 0, to });
  } catch (error) {
    if (!isFault(error, 'FILE_MISSING')) throw error;
  }
}

/** The results of an appending sink, up to the offset `to` of its log. */
export function loggedResults(fs: Files, output: JobSink, to?: number): Results {
  const format = logFormat(output);
  const blocks = (): AsyncIterable<ResultBlock> => resultBlocks(outputLog(fs, output, to), format);
  if (format === 'plain') return { blocks, lines: () => joinedChunks(outputLog(fs, output, to)) };
  return {
    blocks,
    async *lines() {
      for await (const block of blocks()) yield block.lines();
    },
  };
}

/** The latest result of each key. */
export function tableResults(table: LatestLines): Results {
  return {
    lines: () => table.pieces(),
    blocks: () => resultBlocks(table.pieces({ keyed: true }), 'keyed'),
  };
}

/**
 * The bytes that follow the `earlier` results: the header, unless they have one, and the results.
 * @param encoder has scanned the results
 */
export function encodeResults(
  encoder: ResultEncoder,
  results: Results,
  earlier: EarlierResults,
  { compression }: TextOptions,
): AsyncIterable<Uint8Array> {
  const header = keptLength(earlier) === 0;
  const content =
    encoder.file?.(results.blocks) ?? encodeRows(encoder, results.lines(), { header });
  return compression === undefined ? content : compress(content, compression);
}

/** The same for the results that a job has logged before the offset `to`. Of an upsert sink, the whole file. */
export async function* resultsOf(
  fs: Files,
  output: JobSink,
  earlier: EarlierResults,
  to?: number,
): AsyncGenerator<Uint8Array> {
  const isTable = isUpsert(output.sink);
  const results = isTable ? tableResults(await tableOf(fs, output)) : loggedResults(fs, output, to);
  const encoder = resultEncoder(output.sink, earlier, output.spec);
  await encoder.scan(results.lines);
  yield* encodeResults(encoder, results, isTable ? { kind: 'none' } : earlier, output.sink);
}
