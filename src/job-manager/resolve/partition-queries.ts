/**
 * Decides which SQL queries run in several tasks, once they are compiled. On one machine threads are faster than
 * tasks, so a local job gets tasks only if it can be rescaled.
 */
import type { Clock } from '../../core/index.ts';
import { type JobSpec, resolveKeys, type StageSpec, type StoredQuery } from '../../job/index.ts';
import { bundledOf, type DescribedJob } from '../streams/describe-job.ts';
import { ownStateOf } from '../streams/limit-tasks.ts';
import { type InputFacts, planStreams } from '../streams/plan-streams.ts';

/** `spec` with the stages of its partitioned queries, and a note for each query that cannot have the tasks it asks for. */
export async function withPartitionedQueries(
  spec: JobSpec,
  job: DescribedJob,
  facts: InputFacts,
  clock: Clock,
): Promise<{ readonly spec: JobSpec; readonly notes: readonly string[] }> {
  const notes: string[] = [];
  const partitioned: string[] = [];
  const queries = (spec.queries ?? []).map((compiled): StoredQuery => {
    const index = job.written.stages.findIndex(({ name }) => name === compiled.of);
    const stage = job.written.stages[index];
    const stream = job.streams[index];
    const hasTasks = wantsTasks(stage, job.written);
    const obstacle = (stream && ownStateOf(stream)) || obstacleOfEdits(compiled, facts, hasTasks);
    const query = obstacle ? { ...compiled, partitioning: { obstacle } } : compiled;
    if (!hasTasks) return query;
    if ('obstacle' in query.partitioning) {
      notes.push(`${stage.name} runs as one task, because ${query.partitioning.obstacle}`);
      return query;
    }
    partitioned.push(stage.name);
    return { ...query, threads: stage.processes };
  });
  if (queries.length === 0) return { spec, notes };
  if (partitioned.length === 0) return { spec: { ...spec, queries }, notes: [...new Set(notes)] };
  const { spec: planned } = await planStreams(job, { ...facts, partitioned }, clock);
  const { stages } = resolveKeys(planned, bundledOf(planned, job.commands));
  const sinks = planned.sinks && { sinks: planned.sinks };
  return { spec: { ...spec, stages, ...sinks, queries }, notes: [...new Set(notes)] };
}

/** Only a partitioned query keeps track of the slots of its rows through an edit. */
function obstacleOfEdits(
  query: StoredQuery,
  { queries }: InputFacts,
  hasTasks: boolean,
): string | null {
  const stored = queries?.find(({ of, step }) => of === query.of && step === query.step);
  const staysPartitioned = hasTasks && stored !== undefined && 'key' in stored.partitioning;
  return query.isEdited && !staysPartitioned ? 'it has been edited with --from-now' : null;
}

export function wantsTasks({ tasks, tasksMax }: StageSpec, { autoscale, names }: JobSpec): boolean {
  const canScale = tasksMax > 1 || (tasksMax === 0 && autoscale !== false);
  return canScale || (tasks > 1 && names === 'hydfs');
}
