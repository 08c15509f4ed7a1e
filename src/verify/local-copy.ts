/** Compares a job's local destination with what it is made from. */
import { type FileHandle, open } from 'node:fs/promises';
import {
  type Chunks,
  currentEarlier,
  destinationFileName,
  encodeAll,
  keptLength,
  leftBy,
  resultEncoder,
  resultsOf,
} from '../connectors/index.ts';
import type { FileSystem } from '../hydfs/index.ts';
import type { JobPlan } from '../job/index.ts';
import { cutFile } from './cut.ts';
import type { Findings } from './findings.ts';

export interface LocalCopyOptions {
  readonly findings: Findings;
  readonly fs: FileSystem;
  readonly plan: JobPlan;
  readonly path: string;
  /** the copy was completed; otherwise it may be a beginning */
  readonly exported: boolean;
}

/** What the local file should have, from `base` on. */
interface Expected {
  readonly base: number;
  readonly chunks: Chunks;
}

/**
 * Refutes `copy` where the local file is not (the beginning of) the HyDFS file, behind results of earlier
 * runs that stayed, or not the table of the last results.
 */
export async function checkLocalCopy(options: LocalCopyOptions): Promise<void> {
  const { findings, fs, path, exported, plan } = options;
  if (plan.spec.sink.keep === 'last' && !exported) {
    return findings.skip('copy', 'the latest results are rewritten until the job ends');
  }
  if (plan.spec.sink.header?.newFields === 'add' && !exported) {
    return findings.skip('copy', 'the CSV file may gain columns until the job has ended');
  }
  if ((await leftBy(fs, plan.id)).kind === 'replace') {
    return findings.skip('copy', 'the output file still has the results of an earlier run');
  }
  const handle = await open(path, 'r').catch((error: NodeJS.ErrnoException) => error);
  if (handle instanceof Error) {
    if (handle.code === 'ENOENT' && !exported)
      return findings.skip('copy', 'the output file has not been written yet');
    findings.expect('copy', false, () => `${path} cannot be read (${handle.message})`);
    return;
  }
  try {
    await compare(options, handle, await expectedOf(options));
  } finally {
    await handle.close();
  }
}

async function expectedOf({ fs, plan }: LocalCopyOptions): Promise<Expected> {
  const { sink } = plan.spec;
  const earlier = await currentEarlier(fs, plan);
  if (sink.keep === 'last') return { base: 0, chunks: resultsOf(fs, plan, earlier) };
  const name = destinationFileName(plan);
  const to = (await cutFile(fs, name))?.length ?? 0;
  const log = (): Chunks => (to > 0 ? fs.read(name, { from: 0, to }) : []);
  const base = keptLength(earlier);
  return { base, chunks: encodeAll(resultEncoder(sink, earlier), log, { header: base === 0 }) };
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
