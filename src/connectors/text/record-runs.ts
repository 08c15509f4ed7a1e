/** Cuts a file into records outside of a source task, for the checks that look ahead of it. */
import { unsetBytes } from '../../core/index.ts';
import type { FieldRef, SourceSpec } from '../../job/index.ts';
import { recordFormatOf, type SplitSourceResult, splitRecords } from '../../kernels/index.ts';
import { evenSlots, LINE_BYTES_MAX } from '../../tuples/index.ts';
import type { SourceText } from './source-text.ts';

/** Records that are looked at together. */
const RECORDS_MAX = 1000;

interface RunOptions {
  readonly source: SourceSpec;
  /** The fields whose absence is counted. */
  readonly keyBy: readonly FieldRef[];
  readonly readBytes: number;
  /** False if the file may grow, so that its last line may be incomplete. */
  readonly isFinished: boolean;
}

/** Cuts the whole text into runs of records, and closes it. A line that is too long is left to the source task. */
export async function* recordRuns(
  text: SourceText,
  { source, keyBy, readBytes, isFinished }: RunOptions,
): AsyncGenerator<SplitSourceResult> {
  try {
    let rest = Buffer.alloc(0);
    for (let at = 0, isAtEnd = false; !isAtEnd && rest.length <= LINE_BYTES_MAX;) {
      const piece = unsetBytes(Math.max(readBytes, rest.length));
      const got = await text.read(piece, at);
      [at, isAtEnd] = [at + got, got === 0];
      rest = Buffer.concat([rest, piece.subarray(0, got)]);
      while (rest.length > 0) {
        const cut = splitRecords({
          format: recordFormatOf(source),
          chunk: rest,
          final: isAtEnd && isFinished,
          sourceIndex: 0,
          keyPrefix: Buffer.from(`${source.file}:`),
          firstLine: 0,
          maxTuples: RECORDS_MAX,
          consumers: 1,
          slots: evenSlots(1, 1).tasks,
          keyBy,
        });
        if (cut.consumedBytes === 0) break;
        rest = rest.subarray(cut.consumedBytes);
        if (cut.lines > 0) yield cut;
      }
    }
  } finally {
    text.close();
  }
}
