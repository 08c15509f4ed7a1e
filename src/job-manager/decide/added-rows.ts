/**
 * Refuses a new job that would add its results to those that a sink already has, unless the user has said that it
 * should: with `again=append`, `keep=last` or `--replace-rows`.
 *
 * 1. A table with rows is refused, because nothing shows whether they are the same results.
 * 2. A URL to which an earlier run of the job's name has sent results is refused, even if it is empty now.
 */
import { type Fault, fault } from '../../core/index.ts';
import {
  isFolderSink,
  isTable,
  isUpsert,
  type JobSink,
  type JobSpec,
  ownsRows,
  sinksOf,
} from '../../job/index.ts';
import { findingsOf, isAppendedTo, isQueryTable } from '../runs/row-holders.ts';
import type { Role } from './facts.ts';

/** @param kept the URLs that keep results of earlier runs of the job's name */
export function obstaclesToAdding(spec: JobSpec, role: Role, kept: readonly string[]): Fault[] {
  const obstacles = refusedRedelivery(spec, kept);
  for (const output of addingSinks(spec)) {
    const { sink } = output;
    const url = sink.file;
    const isOfQuery = isQueryTable(output);
    if (kept.includes(url)) {
      if (isOfQuery) obstacles.push(fault('TABLE_FILLED', { name: spec.name, url }));
      continue;
    }
    // A rebuild continues a job that has been accepted for this table.
    if (role.rebuilt !== null || !isTable(sink) || !findingsOf(sink).hasRows) continue;
    const orReplace = isOfQuery ? 'pass --replace-rows to delete them' : 'empty the table';
    obstacles.push(fault('TABLE_HAS_ROWS', { url, orReplace }));
  }
  return obstacles;
}

/** Rule 2 for all sinks but the tables of queries, of which only the compiled plan shows whether they are added to. */
export function refusedRedelivery(spec: JobSpec, kept: readonly string[]): Fault[] {
  // The check of a folder has looked for the results themselves, so deleting them permits a new run.
  return addingSinks(spec)
    .filter((output) => !isQueryTable(output) && !isFolderSink(output.sink))
    .filter(({ sink }) => kept.includes(sink.file))
    .map(({ sink }) => fault('DESTINATION_DELIVERED', { name: spec.name, url: sink.file }));
}

/** The sinks that would add results, although the user has not said that they should. */
function addingSinks(spec: JobSpec): JobSink[] {
  return sinksOf({ id: '', spec }).filter(
    ({ sink }) => !isAppendedTo(sink) && !isUpsert(sink) && !ownsRows(sink),
  );
}
