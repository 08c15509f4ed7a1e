/**
 * Finds the files that have changed since a run with `again: new-files` read them, and still have rows
 * that it loaded. A corrected file has nearly all of them. The next export under the same name has none,
 * or a few by chance.
 *
 * The old content is gone, so the file is compared with the samples of its lines in the job's history.
 * A sample counts the lines with the lowest hashes, so it covers every line up to its highest hash.
 * A file that grew between runs has one entry there for each *part* that a run has read.
 */
import { unsetBytes } from '../../core/index.ts';
import type { FileSystem } from '../../hydfs/index.ts';
import type { JobPlan, SourceSpec } from '../../job/index.ts';
import { fileLocation } from '../locations.ts';
import { openInput } from '../open-input.ts';
import { isParquetInput } from '../parquet/parquet-text.ts';
import type { SourceInput } from '../source-input.ts';
import { decompressedText } from '../text/decompressed-text.ts';
import { type ListedFile, readInputList } from './input-list.ts';
import { LineHasher, type LineSample, LineSampler, SAMPLED_LINES } from './line-sample.ts';
import { allLogsOf } from './log-names.ts';
import { CHUNK_BYTES, HEAD_BYTES, readSeen, type SeenFile } from './seen-files.ts';

const OPENING_BRACE = 0x7b;

export interface RepeatingFile {
  readonly name: string;
  /** The estimated share of rows that both versions have, of the shorter version. Null if they cannot be compared. */
  readonly share: number | null;
}

/** What the new content of a file has. */
interface Scan {
  /** How often each hash of the earlier samples occurs among the rows that would be read. */
  readonly occurrences: ReadonlyMap<number, number>;
  /** The hashes of the title, the header and comments, which every export repeats. */
  readonly headings: ReadonlySet<number | null>;
  readonly sample: LineSample;
  readonly firstRowEnd: number;
}

/** The files from which the accepted `job` may read rows that an earlier run has read. */
export async function repeatingFiles(
  fs: FileSystem,
  job: Pick<JobPlan, 'id' | 'spec'>,
): Promise<RepeatingFile[]> {
  const history = (await readSeen(fs, job.id)).filter(({ records }) => records !== 0);
  if (history.length === 0) return [];
  const historyByName = Map.groupBy(history, ({ name }) => name);
  const repeating: RepeatingFile[] = [];
  for (const [index, source] of job.spec.sources.entries()) {
    if (source.pattern !== true || source.connector !== undefined) continue;
    for (const file of withoutRotatedLogs(await readInputList(job, index, fs))) {
      const parts = changedParts(file, historyByName.get(file.name) ?? []);
      if (parts.length === 0) continue;
      const input = await openInput(fileLocation(job.spec, file.name), fs);
      const scan = await scanRows(input, source, file, parts).finally(() => input.close());
      const share = scan && Math.max(...parts.map((part) => repeatedShare(part, file, scan)));
      if (share !== 0) repeating.push({ name: file.name, share });
    }
  }
  return repeating;
}

/** Rotation gives each name of a log new lines, however much they resemble the old ones. */
function withoutRotatedLogs(files: readonly ListedFile[]): ListedFile[] {
  const names = new Set(files.map(({ name }) => name));
  const rotated = new Set<string>();
  for (const name of names) {
    for (const log of allLogsOf(name)) {
      if (names.has(log)) rotated.add(log).add(name);
    }
  }
  return files.filter(({ name }) => !rotated.has(name));
}

/**
 * The parts of the file's last version that the new run does not skip. A file that only grew has none.
 *
 * The history, oldest first, also has parts of older versions. The last version is found by walking backwards,
 * since each of its parts ends where the next begins. Of the byte ranges 0-90, 0-40 and 40-70, it has the last two.
 */
function changedParts(file: ListedFile, history: SeenFile[]): SeenFile[] {
  const { text, isSeen: wasReadWhole, seen: readPrefix } = file;
  // A run that stopped within a file has counted records; one that reached the end has counted lines.
  const continuesStoppedRun = readPrefix !== undefined && 'records' in readPrefix;
  if (text?.sample === undefined || wasReadWhole || continuesStoppedRun) return [];
  const skippedBytes = text.sample.from;
  const parts: SeenFile[] = [];
  let expectedEnd = history.at(-1)?.length ?? 0;
  for (const part of history.toReversed()) {
    if (expectedEnd <= skippedBytes) break;
    if (part.length !== expectedEnd) continue;
    parts.push(part);
    expectedEnd = part.sample?.from ?? 0;
  }
  return parts;
}

/** Null for Parquet and for a JSON document, whose lines are not rows. */
async function scanRows(
  input: SourceInput,
  { format, skip, comment }: SourceSpec,
  file: ListedFile,
  parts: readonly SeenFile[],
): Promise<Scan | null> {
  if (format === 'json' || (await isParquetInput(input))) return null;
  const from = file.text?.sample?.from ?? 0;
  const sampled = parts.flatMap(({ sample }) => sample?.counts ?? []);
  const occurrences = new Map(sampled.map(([hash]) => [hash, 0]));
  const headings = new Set<number | null>();
  const sampler = new LineSampler(from);
  const commentByte = comment?.charCodeAt(0);
  // Even a file that is read as plain lines may begin with a header.
  let headingsLeft = Math.max(1, skip === 'auto' ? 0 : skip);
  let firstRowEnd = Number.POSITIVE_INFINITY;
  const hasher = new LineHasher((hash, end, firstByte) => {
    if (firstByte === OPENING_BRACE) headingsLeft = 0; // JSON Lines have no header
    if (hash !== null && firstByte === commentByte) {
      headings.add(hash);
    } else if (headingsLeft > 0) {
      headingsLeft -= 1;
      headings.add(hash);
    } else if (hash !== null && end > from) {
      firstRowEnd = Math.min(firstRowEnd, end);
      sampler.add(hash);
      const count = occurrences.get(hash);
      if (count !== undefined) occurrences.set(hash, count + 1);
    }
  });

  const text = decompressedText(input, file.end ?? file.identity.size);
  const chunk = unsetBytes(CHUNK_BYTES);
  try {
    for (let offset = 0; ; ) {
      const length = await text.read(chunk, offset);
      if (length === 0) break;
      hasher.update(chunk.subarray(0, length));
      offset += length;
    }
  } finally {
    text.close();
  }
  hasher.finish();
  return { occurrences, headings, sample: sampler.sample, firstRowEnd };
}

/** Estimates `RepeatingFile.share` for one part of the old version. */
function repeatedShare(part: SeenFile, file: ListedFile, scan: Scan): number {
  if (part.sample === undefined) {
    // Earlier releases stored no sample, so only the rows among the first bytes can be compared.
    return part.head === file.text?.head && scan.firstRowEnd <= HEAD_BYTES ? 1 : 0;
  }
  const { counts } = part.sample;
  const oldRows = counts.filter(([hash]) => !scan.headings.has(hash));
  // Exports with few distinct rows share most of them, but rarely the same number of times.
  const repeated = oldRows.filter(([hash, count]) => scan.occurrences.get(hash) === count);
  if (repeated.length === 0) return 0;
  // A full sample says nothing about hashes above its highest, so count only the new rows in its range.
  const hasAllLines = counts.length < SAMPLED_LINES;
  const highest = Math.max(...counts.map(([hash]) => hash));
  const newRows = scan.sample.counts.filter(([hash]) => hasAllLines || hash <= highest);
  return repeated.length / Math.min(oldRows.length, newRows.length);
}
