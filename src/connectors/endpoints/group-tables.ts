/** Decides which tables of a job one task reads together (`job/shared-sources.ts`). */
import {
  type JobPlan,
  type JobSpec,
  type SourceSpec,
  sourceReaders,
  withGroups,
} from '../../job/index.ts';
import { connectors } from '../registry.ts';
import { boundSource } from './endpoints.ts';

/** The checked sources of `job`, with the tables of each database as one group. */
export function withDatabases(job: Pick<JobPlan, 'id' | 'spec'>): SourceSpec[] {
  const { sources } = job.spec;
  const keys: (string | null)[] = sources.map(() => null);
  for (const { kind, source: side } of connectors) {
    const tables = sources.flatMap(({ connector }, i) => {
      const bound = connector?.kind === kind && canShare(job.spec, i) ? boundSource(job, i) : null;
      return bound === null ? [] : { ...bound.endpoint, checked: connector?.checked, i };
    });
    for (const [at, key] of side?.table?.groups?.(tables).entries() ?? []) {
      keys[tables[at].i] = `${kind} ${key}`;
    }
  }
  return withGroups(sources, keys);
}

/** Only Python parts know to which table a block belongs. A lookup table is read again by itself. */
function canShare({ sources, stages, dataFormat }: JobSpec, source: number): boolean {
  const { follow, reload } = sources[source];
  const isOfParts = sourceReaders(stages, source).every((stage) => {
    const input = stages[stage - 1].part?.inputs.find(({ numbers }) => numbers.includes(source));
    // The bounded sources of one stream are read in their order, which one channel could not keep.
    return input !== undefined && (follow || input.numbers.length === 1);
  });
  return dataFormat !== undefined && reload === undefined && isOfParts;
}
