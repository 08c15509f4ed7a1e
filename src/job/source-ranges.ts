/** Which sources may leave their backlog to the tasks that read them (`connectors/ranges.ts`). */
import { sourceReaders } from './job-graph.ts';
import type { JobSpec } from './job-spec.ts';
import { projectionOf } from './query-projection.ts';

/**
 * Ranges pay only where several tasks share the reading. A range may have more records than a rate limit allows, and a
 * source that is read again as one transaction must see each of its records.
 */
export function sendsRanges(spec: JobSpec, index: number): boolean {
  const { rate, isReread } = spec.sources[index];
  const isShared = sourceReaders(spec.stages, index).some(
    (stage) => spec.stages[stage - 1].part?.bundled === true,
  );
  const isUnlimited = rate === 0 && spec.rate === 0;
  return isShared && spec.exactlyOnce && isUnlimited && isReread !== true;
}

/**
 * Whether the query that reads a source may get ranges of its files (`tuples/local-range.ts`). They must be on the
 * query's machine, and the source must log only its position. A followed or reloaded file may be gone when the query
 * gets to it, and the records of a source with event time are logged.
 */
export function sendsLocalRanges(spec: JobSpec, index: number): boolean {
  const { connector, follow, reload, splits, isReread } = spec.sources[index];
  const isLocal = spec.names === 'local' && connector === undefined;
  const isBounded = !follow && reload === undefined && isReread !== true;
  const hasBundles = sourceReaders(spec.stages, index).some(
    (stage) => spec.stages[stage - 1].part?.bundled === true,
  );
  const logsRecords = splits !== undefined || hasBundles;
  return isLocal && isBounded && !logsRecords && projectionOf(spec, index) !== undefined;
}
