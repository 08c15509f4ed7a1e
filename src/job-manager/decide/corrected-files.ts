/**
 * Keeps a run with `again: new-files` from appending a corrected file to the rows of its earlier version.
 * A sink that upserts is not affected, because the corrected rows replace the old ones there.
 *
 * This is a safety net for jobs that declare nothing. They may also replace a file by a new export, so it has to
 * estimate. `accept/unchanged-files.ts` has the exact check.
 */
import { type Fault, fault } from '../../core/index.ts';
import { isUpsert, type JobSpec, ownsRows, type SinkSpec, sinkSpecs } from '../../job/index.ts';
import { findingsOf, reloadOption } from '../runs/row-holders.ts';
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
  const appending = sinkSpecs(spec).filter((sink) => addsToEarlierRows(sink, delivered));
  if (appending.length === 0) return { obstacles, warnings };
  const sink = appending.find((candidate) => findingsOf(candidate).repeatGuard === undefined);
  if (sink === undefined) {
    for (const { name } of previous.repeating) warnings.push(warningOfRejects(name, appending[0]));
    return { obstacles, warnings };
  }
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
        `warning: some rows of ${name} equal rows that an earlier run has loaded, and are added to ${sink.file} again; if the exports overlap, upsert with keep=last; to refuse a changed file, pass --require-unchanged`,
      );
    }
  }
  return { obstacles, warnings };
}

function warningOfRejects(name: string, sink: SinkSpec): string {
  const key = findingsOf(sink).repeatGuard?.join(',');
  return `warning: ${name} is read again, and ${sink.file} rejects the rows whose key (${key}) it already has, even corrected ones; to replace those, add keep=last&keyBy=${key} to the URL`;
}

function addsToEarlierRows(sink: SinkSpec, delivered: readonly string[]): boolean {
  if (sink.again !== 'new-files' || isUpsert(sink) || ownsRows(sink)) return false;
  if (sink.connector === undefined) return true;
  return delivered.includes(sink.file) && findingsOf(sink).hasRows !== false;
}
