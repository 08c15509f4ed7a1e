/**
 * Whether the results of a query fit a table that exists already.
 *
 * A job that replaces the rows also changes the key and the columns of a table that RainStorm created. Any other table
 * must fit the results. The job is refused if a view uses a column that has to go or change its type.
 */
import { type Fault, fault } from '../../core/index.ts';
import { isUpsert, type JobSpec, ownsRows, sinkSpecs, withSinks } from '../../job/index.ts';
import { findingsOf, isAppendedTo } from '../runs/row-holders.ts';

/** `spec`, whose sinks say how their tables change. */
export function fitTables(spec: JobSpec): { spec: JobSpec; obstacles: Fault[] } {
  const obstacles: Fault[] = [];
  const sinks = sinkSpecs(spec).map((sink) => {
    const url = sink.file;
    const { misfit, viewProblems = [], obstacles: found = [], deletionProblem } = findingsOf(sink);
    const isReplaced = ownsRows(sink) && spec.savepoint === undefined;
    const refusals =
      isReplaced && deletionProblem !== undefined ? [...found, deletionProblem] : found;
    for (const problem of refusals) obstacles.push(fault('CONNECTOR_FAILED', { url, problem }));
    for (const problem of isReplaced ? viewProblems : [])
      obstacles.push(fault('TABLE_MISFIT', { url, problem }));
    if (isReplaced && misfit?.reshapedTo) return { ...sink, reshapedTo: misfit.reshapedTo };
    const problem = misfit?.ofKey ?? (isReplaced ? misfit?.ofColumns : undefined);
    const mayReshape = misfit?.reshapedTo && spec.savepoint === undefined && !isAppendedTo(sink);
    const remedy = mayReshape
      ? ', or pass --replace-rows to delete its rows and change its key'
      : '';
    if (problem !== undefined)
      obstacles.push(fault('TABLE_MISFIT', { url, problem: problem + remedy }));
    return sink;
  });
  return { spec: withSinks(spec, sinks), obstacles };
}

/** A rebuild that only upserts finds the rows of `old` by their keys. Only an integer is sure to stay the same key in a wider type. */
export function obstaclesInRetypedKeys(spec: JobSpec, old: JobSpec = spec): Fault[] {
  const obstacles: Fault[] = [];
  for (const sink of sinkSpecs(spec)) {
    const before = sinkSpecs(old).find(({ file }) => file === sink.file);
    if (!before || !isUpsert(sink) || ownsRows(sink) || !findingsOf(sink).hasRows) continue;
    const oldTypes = new Map(findingsOf(before).declared);
    const newTypes = new Map(findingsOf(sink).declared);
    for (const key of sink.keyBy.map(String)) {
      const was = oldTypes.get(key);
      const is = newTypes.get(key);
      if (was === undefined || was === is || /^u?int\d/.test(was)) continue;
      const problem = `the key ${key} would change from ${was} to ${is}, so the earlier rows could stay beside the new ones; empty the table, and run the same command again`;
      obstacles.push(fault('TABLE_MISFIT', { url: sink.file, problem }));
    }
  }
  return obstacles;
}
