/**
 * Checks the rules of a job file that involve several fields, such as "a sink is not also a source".
 *
 * The rules take unvalidated values, so that they run even if the schema fails and the user sees all mistakes at
 * once. They ignore a value of the wrong type, which the schema reports. Each returns the problems that it finds.
 */

import { SINK_RULE } from './endpoint-schemas.ts';
import { graphProblems, sinkPaths } from './graph-rules.ts';
import { formatKeyPath, type KeyPath, listAt, type Problem, valueAt } from './job-problems.ts';
import { RESERVED_STAGE_NAMES } from './job-schema.ts';
import { isPipe, locationKey } from './location.ts';
import { secretVariables } from './secret-variables.ts';

/** The broken rules between fields of `job`. */
export function ruleProblems(job: unknown): Problem[] {
  const sources = listAt(job, 'sources');
  const stages = listAt(job, 'stages');
  const sinks = listAt(job, 'sinks');
  return [
    ...repeated(
      sources,
      'sources',
      'file',
      'list each file only once, because record IDs are derived from the file name',
    ),
    ...repeated(sources, 'sources', 'name', 'give each source a unique name'),
    ...sinkOrSinks(job),
    ...sinkPaths(job).flatMap((sink) => [
      ...sinkIsSource(job, sink, sources),
      ...followsNewFiles(job, sink, sources),
      ...spreadsheetWithoutCsv(job, sink),
      ...typesWithoutParquet(job, sink),
    ]),
    ...repeated(sinks, 'sinks', 'name', 'give each sink a unique name'),
    ...repeated(
      sinks,
      'sinks',
      'file',
      'only one sink can write to a file or to stdout; to merge stages into it, list them in its `from`',
    ),
    ...someNewFiles(sinks),
    ...graphProblems(job),
    ...reservedNames(stages),
    ...repeated(stages, 'stages', 'name', 'give each stage a unique name'),
    ...aggregateProcesses(stages),
    ...aggregateTasks(stages),
    ...fewerThanTasks(stages),
    ...protoVariables(stages),
    ...secretVariables(stages),
  ];
}

/** Refuses a variable named `__proto__`, which a JavaScript object would silently drop. */
function protoVariables(stages: readonly unknown[]): Problem[] {
  return stages.flatMap((stage, i) => {
    const path = ['stages', i, 'env'];
    if (valueAt(stage, ['env', '__proto__']) === undefined) return [];
    const says = `${formatKeyPath(path)} cannot set __proto__; choose a different variable name`;
    return [{ path, says, unknownKey: '__proto__' }];
  });
}

/** Reports each entry of the list at `key` whose `field` has the same value as an earlier entry's. */
function repeated(list: readonly unknown[], key: string, field: string, remedy: string): Problem[] {
  const first = new Map<string, number>();
  const problems: Problem[] = [];
  list.forEach((entry, i) => {
    const value = valueAt(entry, [field]);
    if (typeof value !== 'string') return;
    const same = field === 'file' ? locationKey(value) : value;
    const earlier = first.get(same);
    if (earlier === undefined) {
      first.set(same, i);
      return;
    }
    const path = [key, i, field];
    const other = formatKeyPath([key, earlier, field]);
    const says = `${formatKeyPath(path)} repeats '${value}' of ${other}; ${remedy}`;
    problems.push({ path, says });
  });
  return problems;
}

function sinkOrSinks(job: unknown): Problem[] {
  if (typeof job !== 'object' || job === null || Array.isArray(job)) return [];
  const given = ['sink', 'sinks'].filter((key) => valueAt(job, [key]) !== undefined);
  if (given.length === 1) return [];
  if (given.length === 0)
    return [{ path: ['sink'], says: `sink is missing; it must be ${SINK_RULE}` }];
  const says = 'sink and sinks cannot be combined; move the sink into the list, with a name';
  return [{ path: [], says, unknownKey: 'sink' }];
}

/** The sinks share their input, so a sink that starts over would lose the results of earlier files. */
function someNewFiles(sinks: readonly unknown[]): Problem[] {
  const at = sinks.findIndex((sink) => valueAt(sink, ['again']) === 'new-files');
  return sinks.flatMap((sink, i) => {
    if (at < 0 || valueAt(sink, ['again']) === 'new-files') return [];
    const path = ['sinks', i, 'again'];
    const says = `${formatKeyPath(path)} must be new-files like sinks[${at}].again, because all sinks get the same input files`;
    return [{ path, says }];
  });
}

function sinkIsSource(job: unknown, sink: KeyPath, sources: readonly unknown[]): Problem[] {
  const path = [...sink, 'file'];
  const file = valueAt(job, path);
  if (typeof file !== 'string' || isPipe(file)) return [];
  const at = sources.findIndex((source) => {
    const other = valueAt(source, ['file']);
    return typeof other === 'string' && locationKey(other) === locationKey(file);
  });
  if (at < 0) return [];
  const source = formatKeyPath(['sources', at, 'file']);
  const says = `${formatKeyPath(path)} is the same file as ${source}, '${file}'; choose a different output file`;
  return [{ path, says }];
}

/** `again: new-files` is about the next run, which a job that follows its sources does not have. */
function followsNewFiles(job: unknown, sink: KeyPath, sources: readonly unknown[]): Problem[] {
  const path = [...sink, 'again'];
  const at = sources.findIndex((source) => valueAt(source, ['follow']) === true);
  if (valueAt(job, path) !== 'new-files' || at < 0) return [];
  const follow = formatKeyPath(['sources', at, 'follow']);
  const says = `${formatKeyPath(path)} cannot be new-files with ${follow}; remove it, because a job that follows its sources already reads new files`;
  return [{ path, says }];
}

function spreadsheetWithoutCsv(job: unknown, sink: KeyPath): Problem[] {
  const path = [...sink, 'spreadsheet'];
  if (valueAt(job, path) !== true || valueAt(job, [...sink, 'format']) === 'csv') return [];
  const says = `${formatKeyPath(path)} applies only to CSV; add \`format: csv\`, or remove it`;
  return [{ path, says }];
}

function typesWithoutParquet(job: unknown, sink: KeyPath): Problem[] {
  const path = [...sink, 'types'];
  const isParquet = valueAt(job, [...sink, 'format']) === 'parquet';
  if (valueAt(job, path) === undefined || isParquet) return [];
  const says = `${formatKeyPath(path)} applies only to Parquet; add \`format: parquet\`, or remove it`;
  return [{ path, says }];
}

function reservedNames(stages: readonly unknown[]): Problem[] {
  return stages.flatMap((stage, i) => {
    const name = valueAt(stage, ['name']);
    if (typeof name !== 'string' || !RESERVED_STAGE_NAMES.includes(name)) return [];
    const path = ['stages', i, 'name'];
    const says = `${formatKeyPath(path)} cannot be '${name}', which is reserved; choose a different name`;
    return [{ path, says }];
  });
}

/** An aggregate cannot gain tasks, unless it is a Python or SQL file, which may be able to move its state. */
function aggregateTasks(stages: readonly unknown[]): Problem[] {
  return stages.flatMap((stage, i) => {
    const tasksMax = valueAt(stage, ['tasksMax']);
    const tasks = valueAt(stage, ['tasks']) ?? 1;
    if (valueAt(stage, ['type']) !== 'aggregate' || typeof tasksMax !== 'number') return [];
    if (/\.(py|sql)$/.test(String(valueAt(stage, ['run'])))) return [];
    if (typeof tasks !== 'number' || tasksMax <= tasks) return [];
    const path = ['stages', i, 'tasksMax'];
    const says = `${formatKeyPath(path)} cannot exceed tasks for an aggregate that is not a Python stream, got the number ${tasksMax}; increase tasks instead`;
    return [{ path, says }];
  });
}

/** `tasksMax` must not be below `tasks`, except for its default of 0. */
function fewerThanTasks(stages: readonly unknown[]): Problem[] {
  return stages.flatMap((stage, i) => {
    const tasksMax = valueAt(stage, ['tasksMax']);
    const tasks = valueAt(stage, ['tasks']);
    if (typeof tasksMax !== 'number' || typeof tasks !== 'number') return [];
    if (tasksMax === 0 || tasksMax >= tasks) return [];
    const path = ['stages', i, 'tasksMax'];
    const says = `${formatKeyPath(path)} must be at least the value of tasks, ${tasks}, got the number ${tasksMax}`;
    return [{ path, says }];
  });
}

function aggregateProcesses(stages: readonly unknown[]): Problem[] {
  return stages.flatMap((stage, i) => {
    const processes = valueAt(stage, ['processes']);
    if (valueAt(stage, ['type']) !== 'aggregate' || typeof processes !== 'number') return [];
    if (processes <= 1) return [];
    const path = ['stages', i, 'processes'];
    const says = `${formatKeyPath(path)} must be 1 for an aggregate, got the number ${processes}; increase tasks instead`;
    return [{ path, says }];
  });
}
