/**
 * Keeps a run with `again: new-files` from appending a corrected file to the rows of its earlier version.
 * A sink that upserts is not affected, because the corrected rows replace the old ones there.
 */
import { type Fault, fault } from '../../core/index.ts';
import { isUpsert, type JobSpec, ownsRows, type SinkSpec, sinkSpecs } from '../../job/index.ts';
import { findingsOf, isReloadable } from '../runs/row-holders.ts';
import type { PreviousRun } from './facts.ts';

/** A new export may repeat a few rows by chance. A file that repeats this share of them is a correction. */
const CORRECTED_SHARE = 0.5;

/** @param delivered the URLs to which earlier runs have sent results */
export function judgeCorrectedFiles(
  spec: JobSpec,
  previous: PreviousRun,
  delivered: readonly string[],
): { readonly obstacles: Fault[]; readonly warnings: string[] } {
  const obstacles: Fault[] = [];
  const warnings: string[] = [];
  const sink = sinkSpecs(spec).find((candidate) => addsToEarlierRows(candidate, delivered));
  if (sink === undefined) return { obstacles, warnings };
  // After a strict failure, a correction is likely, and it may have changed most of the rows.
  const followsBadRows = previous.view.state === 'failed' && previous.loaded === 'all';
  for (const { name, share } of previous.repeating) {
    // A job that has nothing to repair may append similar snapshots on purpose, such as each day's stock.
    const isRepair = previous.hasFailedRecords && share !== null && share >= CORRECTED_SHARE;
    if (followsBadRows || isRepair) {
      const option = reloadOption(spec, sink);
      obstacles.push(fault('LOADED_FILE_CHANGED', { file: name, url: sink.file, option }));
    } else if (share !== null) {
      warnings.push(
        `warning: some rows of ${name} equal rows that an earlier run has loaded, and are added to ${sink.file} again; if the exports overlap, upsert with keep=last`,
      );
    }
  }
  return { obstacles, warnings };
}

function addsToEarlierRows(sink: SinkSpec, delivered: readonly string[]): boolean {
  if (sink.again !== 'new-files' || isUpsert(sink) || ownsRows(sink)) return false;
  if (sink.connector === undefined) return true;
  return delivered.includes(sink.file) && findingsOf(sink).hasRows !== false;
}

function reloadOption(spec: JobSpec, { connector }: SinkSpec): string {
  if (isReloadable(spec)) return '--replace-rows once, which first deletes all rows of the table';
  if (connector === undefined) return '--overwrite once, which replaces the output';
  return '--overwrite once, after emptying the output';
}
