/**
 * How a Python file reads its sources is found out when its job is accepted, and stored with it. Who corrects
 * such a setting, as `delimiter=` or `skip=`, and runs the same command again, means the new one.
 */
import {
  canonicalJson,
  isPipe,
  type JobPlan,
  type JobSpec,
  type SourceSpec,
  sinkSpecs,
} from '../../job/index.ts';
import { withFormerHeaders } from '../../old-formats/index.ts';
import { storedFacts } from '../streams/plan-streams.ts';
import { withCompleteFiles } from '../streams/query-sources.ts';
import { checkSources } from './checks.ts';
import { openJob, type ResolveJobOptions, resolveJob } from './resolve-job.ts';

export interface ChangedSetting {
  readonly source: string;
  readonly setting: string;
  readonly before: string;
  readonly now: string;
}

const SETTINGS = [
  'format',
  'encoding',
  'skip',
  'delimiter',
  'header',
  'decimal',
  'quote',
  'comment',
  'typed',
  'columns',
] as const;

/**
 * The first setting of a source or a sink by which `written` would differ from the job of `plan`; null
 * when there is none, or when it is the job file that has all of them.
 */
export async function changedSetting(
  { id, spec: stored }: JobPlan,
  written: JobSpec,
  options: ResolveJobOptions,
): Promise<ChangedSetting | null> {
  if (!stored.stages.some(({ protocol }) => protocol === 'batch')) return null;
  const { dataFormat, uploads } = stored;
  const opened = await openJob(
    id,
    { ...written, ...(dataFormat && { dataFormat }), ...(uploads && { uploads }) },
    options,
    stored,
  );
  const job = await withCompleteFiles(opened, options.fs, stored);
  const moved = changedFiles(stored, job.spec);
  // what is found out about a log that grows may be another thing tomorrow
  if (moved !== null || stored.savepoint !== undefined || stored.sources.some(mayChange))
    return moved;
  const sources = withFormerHeaders(stored, job.spec.sources, job.streams[0]?.source.header).map(
    (source, i) => {
      // Releases differ in what they take for a log, so the job keeps its own finding.
      const { pattern, isLog } = stored.sources[i];
      return { ...source, pattern, ...(isLog && { isLog }) };
    },
  );
  await checkSources(job.spec, options.fs);
  const { spec } = await resolveJob(
    id,
    { ...job, inherited: storedFacts(stored) },
    sources,
    options,
  );
  for (const [i, before] of stored.sources.entries()) {
    const now = spec.sources[i];
    const setting = SETTINGS.find((each) => shown(before[each]) !== shown(now[each]));
    if (setting === undefined) continue;
    const source = isPipe(before.file) ? 'stdin' : before.file;
    return { source, setting, before: shown(before[setting]), now: shown(now[setting]) };
  }
  return null;
}

/** Whether detecting the settings of a source again could give others without any edit of the job. */
export function mayChange({ follow, connector, reload }: SourceSpec): boolean {
  return follow || connector !== undefined || reload !== undefined;
}

/** A Python file may name other files than it did. */
export function changedFiles(stored: JobSpec, spec: JobSpec): ChangedSetting | null {
  const lists = {
    sources: ({ sources }: JobSpec) =>
      sources.map(({ file, follow }) => (follow ? `${file} (followed)` : file)),
    sinks: (of: JobSpec) => sinkSpecs(of).map(({ file, format }) => `${file} (${format})`),
  };
  for (const [setting, filesOf] of Object.entries(lists)) {
    const [before, now] = [stored, spec].map((each) => filesOf(each).join(', '));
    if (before !== now) return { source: 'its data', setting: `the ${setting}`, before, now };
  }
  return null;
}

function shown(value: unknown): string {
  return canonicalJson(value ?? null);
}
