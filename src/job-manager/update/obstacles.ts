/** Why a new version could not give the results of its query, or could not switch to them at once. */
import {
  type ConnectorHost,
  canRebuildFrom,
  connectorPosition,
  knowsLosses,
  lostRecords,
  needOfHistory,
  startsWithSnapshot,
} from '../../connectors/index.ts';
import type { FileSystem } from '../../hydfs/index.ts';
import {
  isPipe,
  type JobPlan,
  type JobSpec,
  namesTable,
  obstacleInLookups,
  ownsRows,
  type SinkSpec,
  type SourceSpec,
  sinkSpecs,
} from '../../job/index.ts';
import { positionOf } from '../runs/consumed-input.ts';

/** What is known once the new files have described themselves, and before any of their sources is opened. */
export async function obstacleInSources(
  { fs, host }: { readonly fs: FileSystem; readonly host: ConnectorHost },
  old: JobPlan,
  { sources }: JobSpec,
): Promise<string | null> {
  const piped = sources.find(({ file }) => isPipe(file));
  if (piped !== undefined) return cannotReadAgain(piped);
  for (const [index, source] of old.spec.sources.entries()) {
    if (!sources.some(({ file }) => file === source.file) || canRebuildFrom(old, index)) continue;
    if (startsWithSnapshot(source)) continue; // only the new plan shows whether that suffices
    if (!knowsLosses(source)) return cannotReadAgain(source);
    const position = connectorPosition(await positionOf(fs, old, index));
    const lost = await lostRecords({ plan: old, index, fs, position }, host);
    if (lost !== null) return `${source.file} cannot be read again: ${lost}`;
  }
  return sources.some(({ follow }) => follow) ? null : 'it would follow no source';
}

export function obstacleInPlan(job: Pick<JobPlan, 'id' | 'spec'>): string | null {
  const { spec } = job;
  if (spec.queries === undefined) return 'it would have no query';
  return obstacleInReading(job) ?? sinkSpecs(spec).map(obstacleInSink).find(Boolean) ?? null;
}

/** The obstacle in how the job reads its sources, which no flag removes. */
function obstacleInReading(job: Pick<JobPlan, 'id' | 'spec'>): string | null {
  const ofSources = job.spec.sources.map((_, index) => obstacleInSource(job, index));
  return [obstacleInLookups(job.spec), ...ofSources].find(Boolean) ?? null;
}

function obstacleInSource(job: Pick<JobPlan, 'id' | 'spec'>, index: number): string | null {
  const source = job.spec.sources[index];
  if (canRebuildFrom(job, index) || knowsLosses(source)) return null;
  if (!startsWithSnapshot(source)) return cannotReadAgain(source);
  const need = needOfHistory(job, index);
  return need && `a new snapshot of ${source.file} lacks its earlier changes, and ${need}`;
}

export function cannotReadAgain({ file }: Pick<SourceSpec, 'file'>): string {
  return isPipe(file)
    ? 'stdin cannot be read again'
    : `${file} may no longer have all the records that the results depend on`;
}

function obstacleInSink(sink: SinkSpec): string | null {
  const { file, connector, again } = sink;
  if (isPipe(file)) return 'results on stdout cannot be taken back';
  if (connector !== undefined && !namesTable(file))
    return `the results in ${file} cannot be replaced at once, as those in a table can`;
  if (ownsRows(sink) && again !== 'new-files') return null;
  const isDeclared = again === 'append' || again === 'new-files';
  if (namesTable(file) && !isDeclared)
    return `results are only added to ${file}, unless you pass --overwrite to replace all of its rows`;
  return `results are only added to ${file}, so the new ones cannot replace them`;
}
