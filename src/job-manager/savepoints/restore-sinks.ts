/**
 * What a job that starts from a savepoint does with the results that its sinks already have.
 *
 * 1. A file that has the length that it had at the savepoint is continued. One of another length is refused.
 * 2. A file whose results are in the savepoint is written again as a whole. In HyDFS, it takes the place of what the
 *    saved job, or an unfinished one after it, has written.
 * 3. An external system is refused if the newest job of this name has sent it results since the savepoint.
 *    `continued-tables.ts` has the rules for the table of a changing query.
 */
import { destinationFileName, locateSink, readEarlier } from '../../connectors/index.ts';
import { fault } from '../../core/index.ts';
import type { FileSystem } from '../../hydfs/index.ts';
import {
  canonicalJson,
  isUpsert,
  type JobPlan,
  type JobSink,
  type SinkAgain,
  sinksOf,
} from '../../job/index.ts';
import { findDestination } from '../resolve/checks.ts';
import { publishedName } from '../results/hydfs-file.ts';
import { readLeft } from '../results/left-results.ts';
import { isExported } from '../results/markers.ts';
import {
  type AcceptedDestination,
  acceptDestination,
  isMadeBy,
  sinkWithFileOf,
} from '../runs/accept-destination.ts';
import { changingTables } from './continued-tables.ts';
import type { SavedSink, SavepointHeader } from './savepoint-file.ts';
import { hasSentSince } from './sink-changes.ts';

export interface SinkRestoreOptions {
  readonly fs: FileSystem;
  readonly header: SavepointHeader;
  readonly saved: JobPlan;
  /** The newest job of the new job's name. */
  readonly newest: JobPlan | null;
  readonly overwrite: boolean;
  readonly refused: (problem: string) => Error;
}

export interface RestoredSink {
  readonly destination: AcceptedDestination;
  /** The number of the saved job's sink that it continues; -1 for a new sink. */
  readonly continues: number;
  /** For a HyDFS file that the tasks keep appending to, the job that has created it. */
  readonly createdBy?: string;
}

/**
 * Pairs each sink with the saved one that has its path or else its name, and applies the rules. Changes
 * nothing.
 * @throws SAVEPOINT_MISMATCH, DESTINATION_OCCUPIED, DESTINATION_UNWRITABLE
 */
export async function acceptRestoredSinks(
  options: SinkRestoreOptions,
  job: Pick<JobPlan, 'id' | 'spec'>,
): Promise<RestoredSink[]> {
  const before = sinksOf(options.saved);
  const outputs = sinksOf(job);
  const restored: RestoredSink[] = [];
  for (const output of outputs) {
    let continues = before.findIndex(({ sink }) => sink.file === output.sink.file);
    if (continues < 0) continues = before.findIndex(({ name }) => name === output.name);
    await refuseRepeats(options, output);
    const saved = continues < 0 ? null : options.header.sinks[continues];
    restored.push({ ...(await acceptSink(options, output, saved)), continues });
  }
  const lost = before.find(
    (_, i) =>
      isCarried(options.header.sinks[i]) && restored.every(({ continues }) => continues !== i),
  );
  if (lost !== undefined) {
    throw options.refused(
      `it holds the results for ${lost.sink.file}, and the job has no sink with that path or name`,
    );
  }
  return restored;
}

/** Whether the savepoint itself contains the results of the sink (2). */
export function isCarried({ kind }: SavedSink): boolean {
  return kind === 'log' || kind === 'table';
}

/** Describes a changed setting with which new results would not fit the earlier ones. Null if there is none. */
export function formChange({ sink: before }: JobSink, { sink: now }: JobSink): string | null {
  const setting = (['format', 'keep', 'keyBy'] as const).find(
    (key) => canonicalJson(before[key]) !== canonicalJson(now[key]),
  );
  if (setting === undefined) return null;
  const was = canonicalJson(before[setting]);
  const is = canonicalJson(now[setting]);
  return `the ${setting} of ${now.file} was ${was}, and is now ${is}; keep it, so that earlier and later results fit together`;
}

/** Refuses an external sink to which the newest job has sent results since the savepoint (3). */
async function refuseRepeats(
  { fs, header, saved, newest, refused }: SinkRestoreOptions,
  { sink }: JobSink,
): Promise<void> {
  if (newest === null || sink.connector === undefined || isUpsert(sink) || sink.again === 'append')
    return;
  if (changingTables(saved).some(({ file }) => file === sink.file)) return;
  if (!(await hasSentSince(fs, header, newest, sink.file))) return;
  throw refused(
    `job ${newest.id.slice(0, 8)} has sent results to ${sink.file} that the savepoint does not cover, and they would be sent again; use a newer savepoint, or allow that with \`again: append\``,
  );
}

async function acceptSink(
  { fs, header, newest, overwrite, refused }: SinkRestoreOptions,
  output: JobSink,
  saved: SavedSink | null,
): Promise<Omit<RestoredSink, 'continues'>> {
  const left = (newest && (await readLeft(fs, newest.id))) ?? [];
  const accept = async (again: SinkAgain, dropped: JobPlan | null = null) => ({
    destination: await acceptDestination({ fs, output, again, dropped, finished: null, left }),
  });
  const found = await findDestination(output, fs);
  const { file, again } = output.sink;
  if (found === null) return accept(again);
  const location = locateSink(output);
  // The tasks append to such a file themselves, with no output log in between.
  const isDirect = location.kind === 'hydfs' && destinationFileName(output) === location.name;

  // The file is as it was at the savepoint, so it is continued (1).
  if (saved?.kind === 'file' && found.length === saved.bytes) {
    if (!isDirect) return accept('append');
    const { createdBy } = saved;
    if (createdBy !== undefined && (await isMadeBy(fs, location.name, createdBy))) {
      return {
        destination: { earlier: { kind: 'none' }, table: null, remove: null, left },
        createdBy,
      };
    }
  }

  // The savepoint has the results, so they may replace what the saved job or an unfinished one has written (2).
  const hasSavedResults = saved !== null && isCarried(saved);
  const isRewritten = hasSavedResults && location.kind === 'local' && newest?.id === header.job;
  if (overwrite || isRewritten) return accept('replace');
  const writer = hasSavedResults ? sinkWithFileOf(newest, output) : null;
  const name = writer === null ? null : publishedName(writer);
  if (writer !== null && name !== null && !isDirect) {
    const mayDiscard = writer.id === header.job || !(await isExported(fs, writer));
    const before = await readEarlier(fs, writer);
    if (mayDiscard && before.kind === 'append' && !isUpsert(output.sink))
      return accept('append', newest);
    if (mayDiscard && (await isMadeBy(fs, name, writer.id))) return accept('replace');
  }

  if (saved?.kind === 'file' && found.length !== saved.bytes) {
    const canTruncate = found.length > saved.bytes && location.kind === 'local';
    const orTruncate = canTruncate ? `cut it back with \`truncate -s ${saved.bytes}\`, or ` : '';
    throw refused(
      `${file} has ${found.length} bytes, but had ${saved.bytes} at the savepoint, so results would be repeated or missing; ${orTruncate}move it away so that a new file gets the later results`,
    );
  }
  if (again === 'append' && !isUpsert(output.sink) && saved?.kind !== 'file')
    return accept('append');
  throw fault('DESTINATION_OCCUPIED', { destination: file });
}
