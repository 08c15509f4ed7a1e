/**
 * Decides whether a job can be rebuilt from a new snapshot of a table, or needs the table's *history*: the
 * changes that the job has already read, which the database cannot send again.
 *
 * A query that sums the current rows needs no history, and nor does a *mirror*, a sink that keeps a copy
 * of the table. A Python step that counts updates does. In the reasons that are returned here for an error
 * message, "them" means the earlier changes.
 */
import {
  isUpsert,
  type JobPlan,
  type JobSpec,
  originOf,
  sinksOf,
  sourcesReaching,
  stepsOfFile,
} from '../../job/index.ts';
import { downstreamOf } from './downstream.ts';

const STATELESS_KINDS = ['filter', 'transform', 'batch'];

/**
 * Whether a new snapshot of the table would leave all sinks as the history of its changes has left
 * them. Sinks that only append are not judged here.
 */
export function needsOnlyCurrentRows(job: Pick<JobPlan, 'id' | 'spec'>, source: number): boolean {
  const { mirrors, isQueryTable, statefulStep, hasInsertReader } = downstreamOf(job, source);
  if (hasInsertReader) return false;
  const isOnlyMirrored = mirrors === 'all' && statefulStep === null;
  if (!isQueryTable && !isOnlyMirrored) return false;
  return sinkWithHistory(job, source) === undefined;
}

/**
 * Says why an edited job cannot start from a new snapshot, because something needs the table's
 * earlier changes; null if nothing does. Unlike `needsOnlyCurrentRows`, it allows stateless steps
 * between the source and a query, and assumes that they treat a snapshot like the changes.
 */
export function needOfHistory(job: Pick<JobPlan, 'id' | 'spec'>, source: number): string | null {
  if (needsOnlyCurrentRows(job, source)) return null;
  if (downstreamOf(job, source).hasInsertReader) return 'the query takes only its inserts';
  const { spec } = job;
  const emitsChanges = spec.sources[source].connector?.options.envelope === true;
  if (!emitsChanges) return 'the job reads each of them as a row';
  const reached = spec.stages.filter(
    ({ protocol }, i) => protocol !== 'none' && sourcesReaching(spec, i + 1).includes(source),
  );
  // Only the steps of a single Python file can be examined.
  const file = reached[0].part?.of;
  const opaque = reached.find(({ part }) => part?.details === undefined || part.of !== file);
  if (file === undefined || opaque !== undefined)
    return `the stage ${(opaque ?? reached[0]).name} may depend on them`;
  const stepReason = stepWithHistory(spec, file, source);
  if (stepReason !== null) return stepReason;
  const sink = sinkWithHistory(job, source);
  return sink ? `${sink} keeps their results` : null;
}

/**
 * Follows the records through the stateless steps of a Python file, and describes the first
 * step that needs the earlier changes.
 */
function stepWithHistory(spec: JobSpec, file: string, source: number): string | null {
  const inputs = spec.stages.flatMap(({ part }) => (part?.of === file ? part.inputs : []));
  const sourceNames = inputs
    .filter(({ numbers }) => numbers.includes(source))
    .map((input) => input.source);
  const steps = stepsOfFile(spec.stages, file);
  // The loop also visits the names that it adds.
  const reached = new Set(sourceNames);
  for (const input of reached) {
    const readers = steps.filter((step) => step.inputs.includes(input));
    for (const { name, kind, stateful, overTable } of readers) {
      if (overTable || (STATELESS_KINDS.includes(kind) && !stateful)) {
        reached.add(name);
        continue;
      }
      const query = spec.queries?.find((stored) => stored.of === file && stored.step === name);
      if (query === undefined) return `the state of the step ${name} depends on them`;
      const readsChanges = sourceNames.includes(input) || query.changesOf?.includes(input);
      if (!readsChanges)
        return `the query ${name} reads the records of the step ${input} as rows, not as changes`;
    }
  }
  return null;
}

/** A sink that keeps the last result of each key, also of rows that the table no longer has. */
function sinkWithHistory(job: Pick<JobPlan, 'id' | 'spec'>, source: number): string | undefined {
  return sinksOf(job).find((output) => {
    const { ofQuery, apply, again } = output.sink;
    const isReplaced = (ofQuery || apply) && again !== 'append';
    return !isReplaced && isUpsert(output.sink) && originOf(output).sources.includes(source);
  })?.sink.file;
}
