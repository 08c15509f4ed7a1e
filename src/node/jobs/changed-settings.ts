/**
 * How a Python file reads its sources is found out when its job is accepted, and stored with it. Who corrects
 * such a setting, as `delimiter=` or `skip=`, and runs the same command again, means the new one.
 */
import { canonicalJson, isPipe, type JobPlan, type JobSpec } from '../../job/index.ts';
import { describeStream } from '../../operator/index.ts';
import { streamReader } from './graph-streams.ts';
import { type ResolveJobOptions, resolveJob } from './resolve-job.ts';

export interface ChangedSetting {
  readonly source: string;
  readonly setting: string;
  readonly before: string;
  readonly now: string;
}

const SETTINGS = ['format', 'encoding', 'skip', 'delimiter', 'header', 'decimal'] as const;

/**
 * The first setting of a source by which `written` would be read in another way than the job of `plan`; null
 * when there is none, or when it is the job file that has all of them.
 */
export async function changedSetting(
  { id, spec: stored }: JobPlan,
  written: JobSpec,
  options: ResolveJobOptions,
): Promise<ChangedSetting | null> {
  const isStream = streamReader(stored) !== undefined;
  // what is found out about a log that grows may be another thing tomorrow
  if (!isStream || stored.sources.some(({ follow }) => follow)) return null;
  // Data format 2 detected headers by another rule. Its decision holds unless the user overrides it.
  const keepsHeaders =
    stored.pythonApi === undefined && (await detectsHeader(id, written, options));
  const sources = written.sources.map((source, i) => {
    const { pattern, header } = stored.sources[i];
    return { ...source, pattern, ...(keepsHeaders && source.header === 'auto' ? { header } : {}) };
  });
  const { spec } = await resolveJob(id, { ...written, sources }, options);
  for (const [i, before] of stored.sources.entries()) {
    const now = spec.sources[i];
    const setting = SETTINGS.find((each) => shown(before[each]) !== shown(now[each]));
    if (setting === undefined) continue;
    const source = isPipe(before.file) ? 'stdin' : before.file;
    return { source, setting, before: shown(before[setting]), now: shown(now[setting]) };
  }
  return null;
}

async function detectsHeader(
  id: string,
  spec: JobSpec,
  { operators, clock }: ResolveJobOptions,
): Promise<boolean> {
  const { source } = await describeStream(await operators.of({ id, spec }, 1), clock);
  return source.header === 'auto';
}

function shown(value: unknown): string {
  return canonicalJson(value);
}
