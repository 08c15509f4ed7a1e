/**
 * Finds the upsert sinks of a Python file in which one key may get results from several tasks of a keyed step. Their
 * results pass through a part with one task, which puts them in order, so such a sink never has several writers.
 */
import type { Clock } from '../../core/index.ts';
import { type FieldRef, type JobSpec, sinkFeeds } from '../../job/index.ts';
import { describeResultKeys } from '../../operator/index.ts';
import type { DescribedJob, InspectedStream } from './describe-job.ts';
import { hasQuery } from './limit-tasks.ts';
import type { ReaderChoice } from './several-readers.ts';

/** By written stage, the sinks that a stored job orders. */
export type OrderedSinks = ReadonlyMap<string, readonly string[]>;

interface Facts {
  readonly readers?: ReaderChoice;
  readonly orderedSinks?: OrderedSinks;
}

export function storedOrderedSinks({ stages }: JobSpec): OrderedSinks {
  return new Map(
    stages.flatMap(({ part }) => (part ? [[part.of, part.plan.orderedSinks ?? []]] : [])),
  );
}

/**
 * The sinks of the written stage `i` that need such a part. The code can prove that a sink needs none. That takes a
 * process, so a new job asks only for an external sink on a cluster. A stored job keeps the parts that it has.
 * @throws OPERATOR_START_FAILED
 */
export async function orderedSinksOf(
  { written, streams, commands, spec }: DescribedJob,
  i: number,
  facts: Facts,
  clock: Clock,
): Promise<string[]> {
  const stream = streams[i];
  if (stream === null) return [];
  const stage = written.stages[i].name;
  const feeds = sinkFeeds(spec, spec.stages.findIndex(({ part }) => part?.of === stage) + 1);
  const ordered: string[] = [];
  for (const { name, steps } of stream.sinks) {
    const { key, connectors } = feeds[name] ?? {};
    if (typeof key !== 'object' || key.length === 0) continue;
    if (endsWithAggregateOf(stream, steps, key)) continue;
    const mayBeProven =
      facts.readers === 'allowed'
        ? !connectors.includes('file')
        : facts.orderedSinks?.get(stage)?.includes(name) === false;
    if (mayBeProven && !hasQuery(stream)) {
      const { taskKey, hasOwnKeys } = await describeResultKeys(commands[i], clock, name);
      if (!hasOwnKeys && taskKey?.every((field) => key.includes(field))) continue;
    }
    ordered.push(name);
  }
  return ordered;
}

/** Whether the last of these steps, apart from filters, is an aggregate whose key is part of `key`. */
function endsWithAggregateOf(
  { steps }: InspectedStream,
  places: readonly number[],
  key: readonly FieldRef[],
): boolean {
  const last = places.map((place) => steps[place]).findLast(({ kind }) => kind !== 'filter');
  return last?.kind === 'aggregate' && last.names.every((field) => key.includes(field));
}
