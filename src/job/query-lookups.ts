/** What the engine knows of the queries that have `JOIN lookup(...)`. */

import type { SourceSpec } from './endpoint-specs.ts';
import { sourcesReaching } from './job-graph.ts';
import type { JobSpec } from './job-spec.ts';
import { queriesOf } from './queries.ts';
import { fileColumnsOf, projectionOf } from './query-projection.ts';
import { readerOfSource } from './shared-sources.ts';

/** The sources whose rows a followed query reads within `lookup()`. */
export function lookedUpSources(spec: JobSpec): number[] {
  return spec.stages.flatMap(({ part }) => {
    const names = queriesOf(spec, { part }).flatMap(({ lookups = [] }) => lookups);
    const inputs = part?.inputs.filter(({ source }) => names.includes(source)) ?? [];
    return inputs.flatMap(({ numbers, stages }) => [
      ...numbers,
      ...spec.stages.flatMap(({ name }, i) =>
        stages.includes(name) ? sourcesReaching(spec, i + 1) : [],
      ),
    ]);
  });
}

/** The fields of a table in `lookup()` that its query needs from the rows themselves: neither optional, nor from their path. */
export function lookedUpFields(spec: JobSpec, source: number): string[] {
  const needed = lookedUpSources(spec).includes(source) ? projectionOf(spec, source) : undefined;
  const { fields = [] } = spec.sources[source];
  const { optional = [] } = fileColumnsOf(spec, source);
  if (needed === undefined || optional.includes('*')) return [];
  const exempt = [...optional, ...fields.map(({ name }) => name)].map((name) => name.toLowerCase());
  return needed.filter((column) => !exempt.includes(column.toLowerCase()));
}

/** Whether `stage` looks up a followed source, whose backlog has no order with that of another source. */
export function isAwaitedTable(spec: JobSpec, source: number, stage: number): boolean {
  const { follow, reload } = spec.sources[source];
  const { part } = spec.stages[stage - 1];
  const name = part?.inputs.find(({ numbers }) => numbers.includes(source))?.source;
  const isSeparate = (other: number): boolean =>
    readerOfSource(spec, other) !== readerOfSource(spec, source);
  return (
    follow &&
    reload === undefined &&
    queriesOf(spec, { part }).some(({ lookups }) => lookups?.some((lookup) => lookup === name)) &&
    sourcesReaching(spec, stage).some(isSeparate)
  );
}

/** Why reading the input of `spec` again would not repeat its results; null if it has no lookup. */
export function obstacleInLookups(spec: JobSpec): string | null {
  const [first] = lookedUpSources(spec);
  if (first === undefined) return null;
  return `lookup() would enrich the earlier rows with ${spec.sources[first].file} as it is today`;
}

/** The tables in `lookup()` that share a task with another table in `spec`, but not in `sources`. */
export function separatedLookups(spec: JobSpec, sources: readonly SourceSpec[]): string[] {
  const isSeparated = (table: number, other: number): boolean =>
    spec.sources[table].readBy === spec.sources[other].readBy &&
    sources[table].readBy !== sources[other].readBy;
  return lookedUpSources(spec)
    .filter((table) => sources.some((_, other) => isSeparated(table, other)))
    .map((table) => sources[table].file);
}

/** `spec`, which continues the state of `saved`. Its queries wait for a newer version of each file in `lookup()`. */
export function withLaterVersions(spec: JobSpec, { tableGeneration = 0 }: JobSpec): JobSpec {
  const hasVersions = lookedUpSources(spec).some((i) => spec.sources[i].reload !== undefined);
  return hasVersions ? { ...spec, tableGeneration: tableGeneration + 1 } : spec;
}
