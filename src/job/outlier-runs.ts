/**
 * The event times that a job has put down to wrong clocks. Its tasks append them to a file, and a job that
 * rebuilds it inherits them, because it cannot tell by the wall clock any more. Only the Python package
 * interprets a run (`runtime/outlier_runs.py`).
 */
import { isFault } from '../core/index.ts';
import { jsonLines } from './dead-letter.ts';

/** A later report with the same split and id replaces this one. */
export type OutlierRun = readonly [split: string, id: string, run: string];

/** By split, its runs in order. */
export type InheritedOutliers = Readonly<Record<string, readonly string[]>>;

type Files = { read(name: string): AsyncIterable<Uint8Array> };

export function foundOutliersFileName(job: string): string {
  return `jobs/${job}/outliers`;
}

export function inheritedOutliersFileName(job: string): string {
  return `jobs/${job}/inherited-outliers`;
}

/** What a rebuild of `job` inherits: the runs that it has inherited itself, and then its own. */
export async function outliersToInherit(files: Files, job: string): Promise<OutlierRun[]> {
  const inherited = await readRuns(files, inheritedOutliersFileName(job));
  const found = await readRuns(files, foundOutliersFileName(job));
  return [...inherited, ...found].map(([split, , run], id) => [split, String(id), run]);
}

export async function readInheritedOutliers(files: Files, job: string): Promise<InheritedOutliers> {
  const runs = await readRuns(files, inheritedOutliersFileName(job));
  const bySplit = new Map<string, string[]>(runs.map(([split]) => [split, []]));
  for (const [split, , run] of runs) bySplit.get(split)?.push(run);
  return Object.fromEntries(bySplit);
}

/** The last report of each run. */
async function readRuns(files: Files, name: string): Promise<OutlierRun[]> {
  const runs = new Map<string, OutlierRun>();
  try {
    for await (const [split, id, run] of jsonLines<OutlierRun>(files.read(name)))
      runs.set(`${id} ${split}`, [split, id, run]);
  } catch (error) {
    if (!isFault(error, 'FILE_MISSING')) throw error;
  }
  return [...runs.values()];
}
