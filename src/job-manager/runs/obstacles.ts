/** Why a job cannot compute its results again. Each function is pure, and lists all obstacles that it finds. */
import {
  canRebuildFrom,
  knowsLosses,
  needOfHistory,
  startsWithSnapshot,
} from '../../connectors/index.ts';
import {
  isPipe,
  isReplaceable,
  type JobPlan,
  type JobSpec,
  namesTable,
  obstacleInLookups,
  ownsRows,
  type RebuiltJob,
  type SinkSpec,
  type SourceSpec,
  sinkSpecs,
} from '../../job/index.ts';
import { isFollowed } from '../results/open-results.ts';
import { isAppendedTo, sinksWithoutPlan, withSwitchedFiles } from './row-holders.ts';

type Job = Pick<JobPlan, 'id' | 'spec'>;

/** What has become of the input that a job has read, and whether it has results. */
export interface InputFacts {
  /** What a job needs to know that reads the same input again. */
  readonly rebuilt: RebuiltJob;
  /** The same for a new version, which must also fence this job and its discarded versions. */
  readonly rebuiltByVersion: RebuiltJob;
  /** The files that no longer have what was read from them. */
  readonly gone: readonly string[];
  /** By the URL of a topic or object store, which of its records are lost. */
  readonly lost: ReadonlyMap<string, string>;
  /** For each sink, whether the job itself has written results. */
  readonly written: readonly boolean[];
}

export function listed(obstacles: readonly string[]): string {
  return obstacles.join(', and ');
}

/**
 * To a new run that takes the job's place at once. It may repeat no result, and take none back from a reader.
 * @param rewritesFiles the user has agreed to other results, so the files of a followed job may be replaced
 */
export function obstaclesToNewRun(
  spec: JobSpec,
  { gone, written }: Pick<InputFacts, 'gone' | 'written'>,
  { rewritesFiles = false } = {},
): string[] {
  const obstacles = [obstacleInLookups(spec) ?? []].flat();
  for (const [index, { file }] of spec.sources.entries()) {
    if (!canRebuildFrom({ id: '', spec }, index))
      obstacles.push(`${file} may no longer have all that was read from it`);
  }
  const isRestored = spec.savepoint !== undefined; // the results before a savepoint count too
  for (const [index, sink] of sinkSpecs(spec).entries()) {
    const isRewritten = rewritesFiles && sink.connector === undefined && !isRestored;
    if (isRewritten || isReplaceable(spec, sink) || !(isRestored || written[index])) continue;
    const name = isPipe(sink.file) ? 'stdout' : sink.file;
    obstacles.push(`results have already been written to ${name}`);
  }
  return [...obstacles, ...gone.map(lostRows)];
}

/** To a rebuild with the plan that the job has. Without `input`, only those that its spec shows. */
export function obstaclesToRebuild(job: JobPlan, input: InputFacts | null): string[] {
  const reloaded = job.spec.sources.filter(({ reload }) => reload?.everyMs !== undefined);
  if (reloaded.length > 0)
    return reloaded.map(({ file }) => `the earlier versions of ${file} are gone`);
  if (!isFollowed(job)) return input === null ? [] : obstaclesToBoundedRebuild(job.spec, input);

  const spec = withSwitchedFiles(job.spec);
  // The job only upserts into these tables. They are no streams, but it cannot tell its rows from others.
  const shared = sinksWithoutPlan(spec).filter(({ file }) => namesTable(file));
  const others = sinkSpecs(spec).filter((sink) => !shared.some(({ file }) => file === sink.file));
  const obstacles = [
    ...obstaclesInPlan({ id: job.id, spec }, others),
    ...(input === null ? [] : obstaclesInInput(job, spec.sources, input)),
    ...shared.map(
      ({ file }) =>
        `an untyped query cannot replace the rows of ${file} (declare its input with types=, then use \`update --rebuild\` while it runs)`,
    ),
  ];
  return [...new Set(obstacles)];
}

function obstaclesToBoundedRebuild(spec: JobSpec, input: InputFacts): string[] {
  const { savepoint: _, ...unrestored } = spec;
  const own = obstaclesToNewRun(unrestored, input);
  if (own.length > 0 || obstaclesToNewRun(spec, input).length === 0) return own;
  return ['its sinks may hold results from before its savepoint'];
}

/** To a new version of `old` that reads `sources`. */
export function obstaclesInInput(
  old: Job,
  sources: readonly SourceSpec[],
  { gone, lost }: InputFacts,
): string[] {
  const obstacles = gone.map(lostRows);
  const piped = [...old.spec.sources, ...sources].find(({ file }) => isPipe(file));
  if (piped !== undefined) obstacles.unshift(cannotReadAgain(piped));
  for (const [index, source] of old.spec.sources.entries()) {
    if (!sources.some(({ file }) => file === source.file) || canRebuildFrom(old, index)) continue;
    if (startsWithSnapshot(source)) continue; // only the new plan shows whether that suffices
    const loss = lost.get(source.file);
    if (!knowsLosses(source)) obstacles.push(cannotReadAgain(source));
    else if (loss !== undefined) obstacles.push(`${source.file} cannot be read again: ${loss}`);
  }
  if (!sources.some(({ follow }) => follow)) obstacles.push('it would follow no source');
  return obstacles;
}

/** To a new version with this plan, which must replace the results in `sinks` at once. */
export function obstaclesInPlan(job: Job, sinks = sinkSpecs(job.spec)): string[] {
  const { spec } = job;
  if (spec.queries === undefined) return ['it would have no query'];
  const ofSources = spec.sources.map((_, index) => obstacleInSource(job, index));
  const found = [obstacleInLookups(spec), ...ofSources, ...sinks.map(obstacleInSink)];
  return found.filter((obstacle) => obstacle !== null);
}

function obstacleInSource(job: Job, index: number): string | null {
  const source = job.spec.sources[index];
  if (canRebuildFrom(job, index) || knowsLosses(source)) return null;
  if (!startsWithSnapshot(source)) return cannotReadAgain(source);
  const need = needOfHistory(job, index);
  return need && `a new snapshot of ${source.file} lacks its earlier changes, and ${need}`;
}

function obstacleInSink(sink: SinkSpec): string | null {
  const { file, connector, again } = sink;
  if (isPipe(file)) return 'results on stdout cannot be taken back';
  if (connector !== undefined && !namesTable(file))
    return `the results in ${file} cannot be replaced at once, as those in a table can`;
  if (ownsRows(sink) && again !== 'new-files') return null;
  if (namesTable(file) && !isAppendedTo(sink))
    return `results are only added to ${file}, unless you pass --replace-rows to replace all of its rows`;
  return `results are only added to ${file}, so the new ones cannot replace them`;
}

function cannotReadAgain({ file }: SourceSpec): string {
  return isPipe(file)
    ? 'stdin cannot be read again'
    : `${file} may no longer have all the records that the results depend on`;
}

function lostRows(file: string): string {
  return `rows that were read from ${file} have been deleted or changed`;
}
