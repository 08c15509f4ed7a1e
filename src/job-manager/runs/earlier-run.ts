/**
 * What a new run does to the results of the previous run of its name, where that is more than
 * computing them again.
 *
 * 1. Results whose input is gone cannot be recomputed. A local file that has such results is
 *    copied before the new run replaces it.
 * 2. A run that reads the same input again and appends adds the same results again. Nothing can be
 *    taken back from a URL, so `--restart` alone does not start such a run there.
 * 3. With `again: new-files`, state does not carry over from one run to the next.
 */
import { constants } from 'node:fs';
import { copyFile } from 'node:fs/promises';
import type { SubmitRequest } from '../../api/index.ts';
import { canRebuildFrom, locateSink, logFileAt, sourceLocation } from '../../connectors/index.ts';
import { fault, reasonOf } from '../../core/index.ts';
import type { FileSystem } from '../../hydfs/index.ts';
import {
  isPipe,
  isUpsert,
  type JobPlan,
  type JobSink,
  type JobSpec,
  readRebuilt,
  readsNewFiles,
  sinkSpecs,
  sinksOf,
  urlScheme,
  walFileName,
} from '../../job/index.ts';
import type { JobView } from '../../leader/index.ts';
import { errorCode } from '../../storage/index.ts';
import { deliveredUrls } from '../resolve/external-systems.ts';
import { outputLength } from '../results/markers.ts';
import type { DescribedJob } from '../streams/describe-job.ts';
import { sinkWithFileOf } from './accept-destination.ts';
import type { AcceptedSinks } from './accept-sinks.ts';
import { lastState } from './resume-points.ts';

export interface EarlierRun {
  readonly view: JobView;
  readonly plan: JobPlan;
}

interface NewRun {
  readonly id: string;
  readonly spec: JobSpec;
  readonly destinations: AcceptedSinks;
  readonly request: Pick<SubmitRequest, 'restart' | 'overwrite'>;
}

/**
 * Returns the warnings, and makes the copies (1).
 * @throws RESTART_SENDS_AGAIN, DESTINATION_UNWRITABLE
 */
export async function checkEarlierRun(
  fs: FileSystem,
  earlier: EarlierRun,
  { id, spec, destinations, request }: NewRun,
): Promise<string[]> {
  const { view, plan } = earlier;
  const hasEnded = view.state === 'finished' || view.state === 'stopped';
  const delivered = await deliveredUrls(fs, plan);
  const rebuilt = await readRebuilt(fs, id);
  const gone = rebuilt?.sources.length ? null : await goneInput(fs, plan); // a rebuild has found it all
  const reread = rereadSource(earlier, spec, request.restart);
  const lost: JobSink[] = [];
  const warnings: string[] = [];
  for (const [i, output] of sinksOf({ id, spec }).entries()) {
    const { file, connector, again } = output.sink;
    const before = isPipe(file) ? null : sinkWithFileOf(plan, output);
    if (before === null || output.sink.replacesRows !== undefined) continue;
    if (!(await outputLength(fs, before))) continue;
    const stays = connector
      ? delivered.includes(file)
      : hasEnded && destinations[i].earlier.kind === 'append';
    if (!stays && !connector && gone !== null) lost.push(before);
    if (stays && isUpsert(output.sink) && gone !== null) {
      warnings.push(
        `${gone}, so this run overwrites the results in ${file} with ones that lack those records`,
      );
    }
    if (!stays || isUpsert(output.sink) || reread === null) continue;
    const isUnasked = !hasEnded && view.state !== 'cancelled' && before.sink.again === again;
    if (isUnasked && !request.overwrite)
      throw fault('RESTART_SENDS_AGAIN', { name: spec.name, url: file });
    const remedy = connector ? '' : '; --overwrite replaces them instead';
    warnings.push(
      `this run reads ${reread} again, so results that the previous run wrote to ${file} are added a second time${remedy}`,
    );
  }
  for (const output of lost) {
    const copy = await keepCopy(output);
    const kept = copy === null ? '' : `; a copy is kept as ${copy}`;
    warnings.push(
      `${gone}, so this run replaces results in ${output.sink.file} that it may not recompute${kept}`,
    );
  }
  return warnings;
}

/** A source whose records the new run processes a second time. */
function rereadSource({ view, plan }: EarlierRun, spec: JobSpec, restart: boolean): string | null {
  const hasEnded = view.state === 'finished' || view.state === 'stopped';
  if (readsNewFiles(spec) && hasEnded) return null;
  // After a finished run, `again: append` is the user's statement that the files have new content.
  const files = plan.spec.sources.filter(
    ({ follow }) => view.state !== 'finished' || restart || follow,
  );
  const same = spec.sources.find(({ file }) => files.some((each) => each.file === file));
  return same === undefined || isPipe(same.file) || isListener(same.file) ? null : same.file;
}

export function isListener(file: string): boolean {
  return urlScheme(file)?.startsWith('http') === true;
}

/** Which input of a job a new run may not see, as the subject of a warning; null if it would see all. */
export async function goneInput(fs: FileSystem, plan: JobPlan): Promise<string | null> {
  for (const [index, { file, follow, connector, pattern }] of plan.spec.sources.entries()) {
    if (!follow) continue;
    if (connector !== undefined && canRebuildFrom(plan, index)) continue; // its current rows suffice
    if (connector !== undefined)
      return `${file} may no longer have the records that were read from it`;
    const location = sourceLocation(plan, index);
    if (location.kind !== 'local') continue;
    if (pattern === true)
      return `logs of ${file} that were rotated away or deleted are not read again`;
    if (await wasRotated(fs, plan, index, location.path)) {
      return `${file} was rotated, and rotated files are not read again`;
    }
  }
  return null;
}

async function wasRotated(
  fs: FileSystem,
  plan: JobPlan,
  index: number,
  path: string,
): Promise<boolean> {
  const state = await lastState(fs, walFileName({ job: plan.id, stage: 0, index }));
  if (state === null) return false;
  const { position } = state;
  const now = await logFileAt(path);
  const { began } = plan.spec.sources[index];
  const isReplaced = now === null || (began !== undefined && began.inode !== now.inode);
  return (
    isReplaced || now.size < position.offset || 'former' in position || 'bytesBefore' in position
  );
}

/** The name of the copy; null if the results are in no local file. */
async function keepCopy(output: JobSink): Promise<string | null> {
  const location = locateSink(output);
  if (location.kind !== 'local') return null;
  const suffix = `.discarded-${output.id.slice(0, 8)}`;
  try {
    await copyFile(location.path, location.path + suffix, constants.COPYFILE_FICLONE);
  } catch (error) {
    if (errorCode(error) === 'ENOENT') return null;
    const destination = location.path + suffix;
    throw fault('DESTINATION_UNWRITABLE', { destination, reason: reasonOf(error) }, error);
  }
  return output.sink.file + suffix;
}

/** 3. A total per run is what such a job is usually for, unless each replaces the one before. */
export function warningsOfNewFiles({ spec, streams }: DescribedJob): string[] {
  if (!readsNewFiles(spec)) return [];
  const windows = streams.flatMap((stream) => stream?.steps ?? []).find(({ window }) => window);
  const name = windows?.name ?? spec.stages.find(({ type }) => type === 'aggregate')?.name;
  const table = sinkSpecs(spec).find(isUpsert);
  if (name === undefined || (windows === undefined && table === undefined)) return [];
  const what = windows === undefined ? 'a key' : 'a window';
  const effect =
    table === undefined
      ? 'gets one partial result from each of them'
      : `is replaced in ${table.file} by the result of the latest run alone`;
  return [
    `warning: with \`again: new-files\`, ${name} starts empty in each run, so ${what} that has records in several runs ${effect}; to keep state between runs, use \`follow: true\` instead and suspend the job with Ctrl-C or SIGTERM`,
  ];
}
