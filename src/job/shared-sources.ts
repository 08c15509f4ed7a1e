/**
 * The tables of one database are separate sources to users, but one task reads them all, so that their transactions
 * stay whole and in order.
 *
 * 1. The task of the first table reads the group. Its position, log and channels are those of all tables, and its
 *    records are numbered consecutively.
 * 2. A block of another table says so in its notice, and the consumer passes it on as that table's.
 * 3. The tasks of the other tables end at once, and consumers do not wait for them.
 */

import type { SourceSpec } from './endpoint-specs.ts';
import { sourcesOfStage } from './job-graph.ts';
import type { JobSpec } from './job-spec.ts';

type Sources = Pick<JobSpec, 'sources'>;

/** The number of the source whose task reads `source`. */
export function readerOfSource({ sources }: Sources, source: number): number {
  return sources[source].readBy ?? source;
}

/** The sources that the task of `source` reads, beginning with itself. None if another task reads it. */
export function sourcesReadBy(spec: Sources, source: number): number[] {
  return [...spec.sources.keys()].filter((each) => readerOfSource(spec, each) === source);
}

/** The sources whose tasks send records to stage `stage`. */
export function sendingSources(spec: Pick<JobSpec, 'sources' | 'stages'>, stage: number): number[] {
  return [...new Set(sourcesOfStage(spec, stage).map((source) => readerOfSource(spec, source)))];
}

/** `sources`, in which those with equal keys are one group. A source without a key is in none. */
export function withGroups(
  sources: readonly SourceSpec[],
  keys: readonly (string | null)[],
): SourceSpec[] {
  return sources.map(({ readBy: _, ...source }, i) =>
    keys[i] === null ? source : { ...source, readBy: keys.indexOf(keys[i]) },
  );
}
