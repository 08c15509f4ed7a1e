/** Which sources may leave their backlog to the tasks that read them (`connectors/ranges.ts`). */
import { sourceReaders } from './job-graph.ts';
import type { JobSpec } from './job-spec.ts';

/**
 * Ranges pay only where several tasks share the reading. A range may have more records than a rate limit allows, and a
 * source that is read again as one transaction must see each of its records.
 */
export function sendsRanges(spec: JobSpec, index: number): boolean {
  const { rate, isReread } = spec.sources[index];
  const isShared = sourceReaders(spec.stages, index).some(
    (stage) => spec.stages[stage - 1].part?.bundled === true,
  );
  return isShared && spec.exactlyOnce && rate === 0 && isReread !== true;
}
