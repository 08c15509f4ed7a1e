/**
 * Judges a source that reads the earlier parts of an archive in S3 to which its job adds. A local source leaves out such
 * parts (`connectors/sets/list-files.ts`).
 *
 * A history is refused, because its rows would be archived again. Any other source gets a warning, because a job may
 * read its archive to find the rows that are not in it yet.
 */
import { type ConnectorHost, ownPartIn } from '../../connectors/index.ts';
import { about, fault } from '../../core/index.ts';
import type { JobPlan } from '../../job/index.ts';
import { pathOf } from '../streams/declared-files.ts';
import type { DescribedJob } from '../streams/describe-job.ts';

/** For a job whose connectors have been checked. Returns the warnings. @throws SOURCE_IS_ARCHIVE */
export async function checkOwnArchives(
  job: Pick<JobPlan, 'id' | 'spec'>,
  streams: DescribedJob['streams'],
  host: ConnectorHost,
): Promise<string[]> {
  const described = streams.flatMap((stream) => stream?.sources ?? []);
  const histories = described
    .filter(({ isHistory }) => isHistory)
    .map((source) => pathOf(job.spec, source));
  const warnings: string[] = [];
  for (const [index, { file, declaredBy }] of job.spec.sources.entries()) {
    const part = await ownPartIn(job, index, host);
    if (part === null) continue;
    const isHistory = histories.some((path) =>
      path === null ? declaredBy === undefined : `${path}?`.startsWith(`${file}?`),
    );
    if (isHistory) throw about(file, fault('SOURCE_IS_ARCHIVE', { source: file }));
    warnings.push(
      `warning: ${file} includes earlier results in the job's output folder, such as ${part}, so their rows may be written again; to avoid that, write to a folder outside the source`,
    );
  }
  return warnings;
}
