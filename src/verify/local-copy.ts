/** Compares a job's local destination with what it is made from. */
import { type FileHandle, open } from 'node:fs/promises';
import {
  type Chunks,
  currentEarlier,
  destinationFileName,
  keptLength,
  leftBy,
  locateSink,
  resultsOf,
} from '../connectors/index.ts';
import type { FileSystem } from '../hydfs/index.ts';
import { exportedFileName, isUpsert, isWrittenWhole, type JobSink } from '../job/index.ts';
import { cutFile } from './cut.ts';
import type { Findings } from './findings.ts';

interface LocalCopyOptions {
  readonly findings: Findings;
  readonly fs: FileSystem;
  readonly output: JobSink;
  readonly path: string;
  /** the copy was completed; otherwise it may be a beginning */
  readonly exported: boolean;
}

/** What the local file should have, from `base` on. */
interface Expected {
  readonly base: number;
  readonly chunks: Chunks;
}

/** Checks the local file of each sink; `copy` is skipped only when none of them can be compared. */
export async function checkLocalCopies(
  findings: Findings,
  fs: FileSystem,
  sinks: readonly JobSink[],
): Promise<void> {
  const skipped: string[] = [];
  for (const output of sinks) {
    const location = locateSink(output);
    let reason: string | null = `the sink is ${location.kind === 'pipe' ? 'stdout' : 'in HyDFS'}`;
    if (location.kind === 'url') reason = 'the sink is an external system';
    if (location.kind === 'local') {
      const exported = (await cutFile(fs, exportedFileName(output))) !== null;
      reason = await checkLocalCopy({ findings, fs, output, path: location.path, exported });
    }
    if (reason !== null) skipped.push(output.name === null ? reason : `${output.name}: ${reason}`);
  }
  if (skipped.length === sinks.length) findings.skip('copy', skipped.join('; '));
  else for (const reason of skipped) findings.note('copy', reason);
}

/**
 * Refutes `copy` where the local file is not (the beginning of) the HyDFS file, behind results of earlier
 * runs that stayed, or not the table of the last results.
 * @returns why the file cannot be compared; null if it was
 */
async function checkLocalCopy(options: LocalCopyOptions): Promise<string | null> {
  const { findings, fs, path, exported, output } = options;
  if (output.sink.removed) return 'an edit has removed this output';
  if (isUpsert(output.sink) && !exported) {
    return 'the latest results are rewritten until the job ends';
  }
  if (isWrittenWhole(output.sink) && !exported) {
    return `the ${output.sink.compression ?? 'Parquet'} file is rewritten until the job ends`;
  }
  if (output.sink.header?.newFields === 'add' && !exported) {
    return 'the CSV file may gain columns until the job has ended';
  }
  if ((await leftBy(fs, output)).kind === 'replace') {
    return 'the output file still has the results of an earlier run';
  }
  const handle = await open(path, 'r').catch((error: NodeJS.ErrnoException) => error);
  if (handle instanceof Error) {
    if (handle.code === 'ENOENT' && !exported) return 'the output file has not been written yet';
    findings.expect('copy', false, () => `${path} cannot be read (${handle.message})`);
    return null;
  }
  try {
    await compare(options, handle, await expectedOf(options));
    return null;
  } finally {
    await handle.close();
  }
}

async function expectedOf({ fs, output }: LocalCopyOptions): Promise<Expected> {
  const { sink } = output;
  const earlier = await currentEarlier(fs, output);
  if (isUpsert(sink)) return { base: 0, chunks: resultsOf(fs, output, earlier) };
  const to = (await cutFile(fs, destinationFileName(output)))?.length ?? 0;
  return { base: keptLength(earlier), chunks: resultsOf(fs, output, earlier, to) };
}

async function compare(
  { findings, path, exported }: LocalCopyOptions,
  handle: FileHandle,
  { base, chunks }: Expected,
): Promise<void> {
  const size = Math.max(0, (await handle.stat()).size - base);
  let length = 0;
  let compared = 0;
  let differsAt: number | null = null;
  for await (const chunk of chunks) {
    const expected = chunk.subarray(0, Math.max(0, size - length));
    length += chunk.length;
    if (differsAt !== null || expected.length === 0) continue;
    const found = Buffer.alloc(expected.length);
    await handle.read(found, 0, found.length, base + compared);
    if (found.equals(expected)) compared += expected.length;
    else differsAt = base + compared + firstDifference(found, expected);
  }
  findings.expect('copy', size <= length, () => {
    return `${path} has ${size} bytes, more than the ${length} of the file in HyDFS`;
  });
  findings.expect('copy', !exported || size >= length, () => {
    return `${path} ends after ${size} of ${length} bytes`;
  });
  if (!exported) findings.note('copy', `${size} of ${length} bytes have been copied`);
  findings.expect('copy', differsAt === null, () => {
    return `${path} differs from the file in HyDFS at byte ${differsAt}`;
  });
  findings.examined('copy', 'bytes', compared);
}

function firstDifference(a: Uint8Array, b: Uint8Array): number {
  let i = 0;
  while (i < a.length && a[i] === b[i]) i++;
  return i;
}
