/** Compares how the edited code opens each source with how the job has read it so far. Pure. */
import type { SourceSpec } from '../../job/index.ts';
import type { DescribedJob } from '../streams/describe-job.ts';
import { confirmsDetected } from './detected-parsing.ts';
import type { Origins } from './endpoint-origins.ts';
import { unappliedSetting, warningsOfUrl } from './unrecorded-url.ts';
import { differingSetting, type WrittenJob, writtenOf } from './written-job.ts';

export interface EditedParsing {
  /** The change with which the job cannot continue, as a clause; or null. */
  readonly misfit: string | null;
  readonly warnings: readonly string[];
}

export function editedParsing(
  sources: readonly SourceSpec[],
  job: DescribedJob,
  before: WrittenJob['parsing'],
  origins: Origins,
): EditedParsing {
  const now = writtenOf(job).parsing;
  const hasSchema = job.written.stages.some(({ schema }) => schema !== undefined);
  const warnings: string[] = [];
  for (const [i, source] of job.spec.sources.entries()) {
    const origin = origins.sources[i];
    if (origin < 0) continue;
    const stored = sources[origin];
    const old = before[origin];
    const edited = now[i] && { ...now[i], url: old?.url && now[i].url };
    const isConfirmed = hasSchema && old && edited && confirmsDetected(stored, old, edited);
    let setting = isConfirmed ? null : differingSetting(asRead(old), asRead(edited));
    if (old && !old.url) {
      const isListed = edited?.decimal === '.' || Array.isArray(edited?.decimal);
      const reading = { options: old, hasListedDecimals: hasSchema && isListed };
      setting = unappliedSetting(stored, source, reading) ?? setting;
      warnings.push(...warningsOfUrl(stored, source, reading));
    }
    if (setting !== null)
      return { misfit: `${source.file} would be parsed differently (${setting.trim()})`, warnings };
  }
  return { misfit: null, warnings };
}

/** The engine reads lines and JSON Lines in the same way. */
function asRead(options: WrittenJob['parsing'][number]): unknown {
  return options?.format === 'jsonl' ? { ...options, format: 'lines' } : options;
}
