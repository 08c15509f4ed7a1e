/**
 * Sinks in one database that commit together, so that readers see whole source transactions across their tables.
 *
 * 1. Each sink keeps its own stage, output log and progress. The task of the first one, the lead, delivers them all.
 * 2. One Python process writes them all. Whenever their results are complete up to the same source transaction, it puts a
 *    commit mark into the log of each sink that has new results, and names those sinks in a mark in the lead's log.
 * 3. They are mirrors and tables of changing queries, which have no dead letters.
 * 4. A mark has the revision of the job's graph. After an edit, the first commit ends at the first marks of that revision.
 */
import { inputsOf, sourcesOfStage, sourcesReaching } from './job-graph.ts';
import { type JobSink, sinkSpecs, sinksOf, withSinks } from './job-sinks.ts';
import type { JobSpec } from './job-spec.ts';

interface Job {
  readonly id: string;
  readonly spec: JobSpec;
}

/** Its place among the sinks of its job. */
export function sinkNumber({ spec, name }: Pick<JobSink, 'spec' | 'name'>): number {
  return spec.sinks?.findIndex((sink) => sink.name === name) ?? 0;
}

/** Names the sink, or one of its writers, in its external system. */
export function sinkId(output: JobSink): string {
  const writer = output.writer === undefined ? '' : `w${output.writer}`;
  return `${output.id}_k${sinkNumber(output)}${writer}`;
}

/** The sinks that commit together with `output`, beginning with the lead. None if it commits by itself. */
export function commitGroupOf(output: JobSink): JobSink[] {
  const { committedBy } = output.sink;
  if (committedBy === undefined) return [];
  return sinksOf(output).filter(({ sink }) => sink.committedBy === committedBy);
}

/** The spec of `job` with its groups. @param databaseOf equal for the sinks that can share a transaction, or null */
export function withCommitGroups(
  job: Job,
  databaseOf: (output: JobSink) => string | null,
): JobSpec {
  const keys = sinksOf(job).map((output) => {
    const part = markingStage(output);
    const database = typeof part === 'string' ? null : databaseOf(output);
    return database === null ? null : `${part} ${database}`;
  });
  const numbers = sinksOf(job).map(sinkNumber);
  const sinks = sinkSpecs(job.spec).map(({ committedBy: _, ...sink }, i) => {
    const [first, last] = [keys.indexOf(keys[i]), keys.lastIndexOf(keys[i])];
    return keys[i] === null || first === last ? sink : { ...sink, committedBy: numbers[first] };
  });
  return withSinks(job.spec, sinks);
}

/** Why `output` does not commit together with all other sinks of its database. */
export function whyCommittedApart(output: JobSink): string {
  const stage = markingStage(output);
  return typeof stage === 'string'
    ? stage
    : `is written by the stage ${output.spec.stages[stage - 1].name}`;
}

/** The stage that can mark the commits of `output` (2), because it reads a database itself; or why there is none. */
function markingStage({ spec, sink, stage: writer }: JobSink): number | string {
  const { name, protocol } = spec.stages[writer - 1];
  const inputs = inputsOf(spec.stages, writer);
  const indirect = 'is not written by the Python process that reads the database';
  if (!(sink.apply || sink.isMaintained))
    return 'can have dead letters, unlike a mirror or a changing query';
  if (!spec.exactlyOnce) return 'is not written exactly once';
  if (protocol !== 'none' || inputs.length !== 1 || inputs[0] === 0) return indirect;
  const { part, tasksMax, processes } = spec.stages[inputs[0] - 1];
  const output = part?.outputs.find(({ stages }) => stages.includes(name));
  if (tasksMax > 1 || processes > 1) return 'is written by a partitioned stage';
  if (output?.stages.length !== 1) return indirect;
  if (spec.replaces !== undefined) return inputs[0]; // a new version switches its tables at once
  // The last part of a query with exchanges flushes only between transactions.
  const hasRounds = part?.plan.queryParts !== undefined;
  const read = (hasRounds ? sourcesReaching : sourcesOfStage)(spec, inputs[0]);
  return read.some((source) => spec.sources[source].readBy !== undefined) ? inputs[0] : indirect;
}
