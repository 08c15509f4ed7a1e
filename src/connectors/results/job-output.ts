/** What a job contributes to its output file, derived from its output log. */
import { isFault } from '../../core/index.ts';
import type { WritableFiles } from '../../hydfs/index.ts';
import type { JobSink } from '../../job/index.ts';
import { destinationFileName } from '../locations.ts';
import { type EarlierResults, keptLength } from './earlier-results.ts';
import { encodeAll, type ResultEncoder, resultEncoder } from './result-encoder.ts';
import { tableOf } from './result-table.ts';

type Files = Pick<WritableFiles, 'read'>;

/** The job's output log, or a range of it; empty if the last stage never started. */
export async function* outputLog(
  fs: Files,
  output: JobSink,
  range?: { readonly from: number; readonly to?: number },
): AsyncGenerator<Uint8Array> {
  try {
    yield* fs.read(destinationFileName(output), range);
  } catch (error) {
    if (!isFault(error, 'FILE_MISSING')) throw error;
  }
}

/**
 * The bytes that follow the `earlier` results: the header, unless they have one, and the job's
 * results. With `keep: last`, the whole file.
 */
export async function* resultsOf(
  fs: Files,
  output: JobSink,
  earlier: EarlierResults,
  encoder: ResultEncoder = resultEncoder(output.sink, earlier),
): AsyncGenerator<Uint8Array> {
  if (output.sink.keep === 'last') {
    const table = await tableOf(fs, output);
    return yield* encodeAll(encoder, () => table.pieces());
  }
  yield* encodeAll(encoder, () => outputLog(fs, output), { header: keptLength(earlier) === 0 });
}
