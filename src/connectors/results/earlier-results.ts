/**
 * What a job found at its destination when it was accepted, and what becomes of that.
 *
 * Invariants
 *   E1  It is stored before the job is submitted, so that every process that writes for the job does the
 *       same: an append always begins at the same byte.
 *   E2  Results that are to be replaced stay until the job has new results, or has ended. Just before
 *       the replacement, a file marks the destination as this job's. A restarted run can therefore
 *       distinguish the output of an unfinished run from the results of a finished one.
 *   E3  The results of a finished run are removed only if the command or the job file asks for it.
 */
import { isFault, present } from '../../core/index.ts';
import type { WritableFiles } from '../../hydfs/index.ts';
import {
  earlierFileName,
  replacedFileName,
  type SinkAgain,
  type SinkRef,
} from '../../job/index.ts';

/** What is at a destination already. */
export interface FoundFile {
  readonly length: number;
  /** Its last line has an end; true for an empty file. */
  readonly endsLine: boolean;
}

export type EarlierResults =
  /** There was nothing but the work of an unfinished run. */
  | { readonly kind: 'none' }
  | { readonly kind: 'replace' }
  /** `length` bytes stay. `endsLine`: otherwise a newline is written first. */
  | {
      readonly kind: 'append';
      readonly length: number;
      readonly endsLine: boolean;
      /** Of a CSV file to which a job has added columns (`earlier-csv.ts`). */
      readonly columns?: readonly string[];
    };

const NONE: EarlierResults = { kind: 'none' };

/** Where a job's output starts in its file: after the earlier results and their last line ending. */
export function keptLength(earlier: EarlierResults): number {
  return earlier.kind === 'append' ? earlier.length + (earlier.endsLine ? 0 : 1) : 0;
}

/**
 * What to do with what was found at a destination (E3); null when it must not be touched.
 * @param left what an unfinished run that is given up had found there; null when there is none
 */
export function decideEarlier(
  found: FoundFile | null,
  again: SinkAgain,
  left: EarlierResults | null,
): EarlierResults | null {
  if (found === null || left?.kind === 'none') return NONE;
  if (again === 'fail') return null;
  if (again === 'replace') return { kind: 'replace' };
  const goesOn = left?.kind === 'append' && left.length <= found.length;
  return goesOn ? left : { kind: 'append', ...found };
}

/** E1. A repeat for the same job changes nothing. */
export async function storeEarlier(
  fs: WritableFiles,
  sink: SinkRef,
  earlier: EarlierResults,
): Promise<void> {
  if (earlier.kind === 'none') return;
  const writer = await fs.openWriter(earlierFileName(sink), 'submit', 1, { create: true });
  await writer.append({ seq: 1, parts: [Buffer.from(`${JSON.stringify(earlier)}\n`)] });
}

/** What `storeEarlier` stored for `sink`. */
export async function readEarlier(fs: WritableFiles, sink: SinkRef): Promise<EarlierResults> {
  const pieces: Uint8Array[] = [];
  try {
    for await (const piece of fs.read(earlierFileName(sink))) pieces.push(piece);
  } catch (error) {
    if (isFault(error, 'FILE_MISSING')) return NONE;
    throw error;
  }
  const [line] = Buffer.concat(pieces).toString().split('\n');
  return JSON.parse(present(line, `${earlierFileName(sink)} has a line`)) as EarlierResults;
}

/** Records that the destination belongs to this job, just before its results are replaced (E2). */
export async function claimDestination(fs: WritableFiles, sink: SinkRef): Promise<void> {
  await fs.create(replacedFileName(sink), sink.id);
}

/** What is at the destination of an unfinished run beside its own work (E2). */
export async function leftBy(fs: WritableFiles, sink: SinkRef): Promise<EarlierResults> {
  const earlier = await readEarlier(fs, sink);
  if (earlier.kind !== 'replace') return earlier;
  const isClaimed = (await fs.list(replacedFileName(sink))).includes(replacedFileName(sink));
  return isClaimed ? NONE : earlier;
}
