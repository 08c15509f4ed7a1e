import { asOfJoinFollowsSource, sinkFollowsSource } from './arrival-order.ts';
import { sourceReaders } from './job-graph.ts';
import { isUpsert, type JobSink, sinksOf } from './job-sinks.ts';
import type { JobSpec } from './job-spec.ts';
import { originOf } from './mirrors.ts';
import { queriesOf } from './queries.ts';
import { queryBefore } from './query-before.ts';

/** Whether only a query reads source number `source`, and each of its messages replaces the row of its key. */
export function isReadAsUpserts(spec: JobSpec, source: number): boolean {
  const [stage, ...others] = sourceReaders(spec.stages, source);
  const part = spec.stages[stage - 1]?.part;
  const [input, ...more] = part?.inputs.filter(({ numbers }) => numbers.includes(source)) ?? [];
  if (input === undefined || others.length + more.length > 0) return false;
  return queriesOf(spec, { part }).some(({ upserts }) => upserts?.includes(input.source));
}

/**
 * Whether the records of source number `source` replace or delete rows in the order in which they are read: those of a
 * query over changes, of a mirror, of a sink that upserts, or of an as-of join. A query over upserts keeps its rows
 * right in any order.
 */
export function needsKeyOrder(spec: JobSpec, source: number): boolean {
  return reliesOnKeyOrder(spec, source, sinksOf({ id: '', spec }));
}

/** The same, but false if a query groups them first, so that a record out of order may well change nothing. */
export function lastRecordWins(spec: JobSpec, source: number): boolean {
  return reliesOnKeyOrder(spec, source, sinksOfRecords(spec));
}

function reliesOnKeyOrder(spec: JobSpec, source: number, sinks: readonly JobSink[]): boolean {
  if (isListed(spec, source, 'changeTopics') || isListed(spec, source, 'keyedTopics')) return true;
  if (isReadAsUpserts(spec, source)) return false;
  const replacesRows = (output: JobSink): boolean =>
    output.sink.ofQuery
      ? spec.sources[source].splits === undefined && copiesByKey(output, source)
      : (output.sink.apply || isUpsert(output.sink)) && sinkFollowsSource(output, source);
  return sinks.some(replacesRows) || asOfJoinFollowsSource(spec, source);
}

/** Whether the records of source number `source` replace rows by key, and are no changes that could delete one. */
export function replacesRowsByKey(spec: JobSpec, source: number): boolean {
  if (isListed(spec, source, 'changeTopics')) return false;
  const upserting = sinksOfRecords(spec).filter(({ sink }) => !sink.apply);
  return (
    isListed(spec, source, 'keyedTopics') || upserting.some((output) => copiesByKey(output, source))
  );
}

/** The sinks, without those that get the groups of a query. */
function sinksOfRecords(spec: JobSpec): JobSink[] {
  return sinksOf({ id: '', spec }).filter(
    (output) => !(output.sink.ofQuery && queryBefore(output)?.query.plan?.key),
  );
}

function isListed(spec: JobSpec, source: number, list: 'changeTopics' | 'keyedTopics'): boolean {
  return spec.stages.some(({ part }) => {
    const topics = queriesOf(spec, { part }).flatMap((query) => query[list] ?? []);
    const inputs = part?.inputs.filter(({ numbers }) => numbers.includes(source)) ?? [];
    return inputs.some((input) => topics.includes(input.source));
  });
}

/** The kinds of Python steps whose results stand for more than one record. */
const COMBINING_KINDS = ['aggregate', 'process', 'join'];

function copiesByKey(output: JobSink, source: number): boolean {
  const { sink, spec } = output;
  const { sources, steps } = originOf(output);
  if (!sources.includes(source)) return false;
  if (sink.ofQuery) return isUpsert(sink) && !sink.isMaintained;
  const combines =
    steps?.some((kind) => COMBINING_KINDS.includes(kind)) ??
    spec.stages.some(({ type }) => type === 'aggregate');
  return sink.apply === true || (isUpsert(sink) && !combines);
}
