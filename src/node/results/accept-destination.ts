/**
 * Decides, when a job is accepted, what becomes of the results that are at its destination; nothing is
 * changed before `prepareDestination`.
 */
import {
  currentEarlier,
  decideEarlier,
  destinationFileName,
  type EarlierResults,
  earlierTable,
  leftBy,
  locate,
  readEarlier,
  storeEarlier,
  tableOf,
} from '../../connectors/index.ts';
import { fault, isFault } from '../../core/index.ts';
import type { FileSystem } from '../../hydfs/index.ts';
import {
  earlierTableFileName,
  formatLocation,
  type JobPlan,
  type JobSpec,
  type SinkAgain,
  type SinkSpec,
} from '../../job/index.ts';
import type { LatestLines } from '../../kernels/index.ts';
import { checkWritable, findDestination } from '../jobs/checks.ts';
import { type LeftResults, storeLeft } from './left-results.ts';

export interface DestinationQuestion {
  readonly fs: FileSystem;
  readonly spec: JobSpec;
  /** What is to become of results of a finished run. */
  readonly again: SinkAgain;
  /** An unfinished run whose work is given up; null when there is none. */
  readonly dropped: JobPlan | null;
  /** The newest finished run of the same name; null when none is known. */
  readonly finished: JobPlan | null;
  /** What earlier runs have left at their destinations; null when the job keeps no list of it. */
  readonly left: readonly LeftResults[] | null;
}

export interface AcceptedDestination {
  readonly earlier: EarlierResults;
  /** The table that a job with `keep: last` goes on with. */
  readonly table: LatestLines | null;
  /** The sink that wrote `table`. */
  readonly tableSink?: SinkSpec | undefined;
  /** A HyDFS file that the job's tasks are to make anew. */
  readonly remove: string | null;
  readonly left: readonly LeftResults[] | null;
}

/** @throws DESTINATION_EXISTS, DESTINATION_UNKNOWN, DESTINATION_UNWRITABLE */
export async function acceptDestination(
  question: DestinationQuestion,
): Promise<AcceptedDestination> {
  const { fs, spec, again } = question;
  const found = await findDestination(spec, fs);
  const dropped = found === null ? null : await leftAtDestination(question);
  const earlier = decideEarlier(found, again, dropped);
  const location = locate(spec, spec.sink.file);
  if (earlier === null) {
    const destination = location.kind === 'local' ? location.path : spec.sink.file;
    throw fault('DESTINATION_EXISTS', { destination });
  }
  if (found === null) return { earlier, table: null, remove: null, left: question.left };
  await checkWritable(spec);
  const continued =
    earlier.kind === 'append' ? await tableToContinue(question, dropped !== null) : null;
  const isMadeByTasks =
    location.kind === 'hydfs' && destinationFileName({ id: '', spec }) === location.name;
  return {
    earlier,
    table: null,
    ...continued,
    remove: isMadeByTasks ? location.name : null,
    left: question.left,
  };
}

/** Carries out what was decided for the job `id`, which is about to be submitted. */
export async function prepareDestination(
  fs: FileSystem,
  id: string,
  { earlier, table, remove, left }: AcceptedDestination,
): Promise<void> {
  if (left !== null) await storeLeft(fs, id, left);
  if (remove !== null) {
    await fs.remove(remove).catch((error: unknown) => {
      if (!isFault(error, 'FILE_MISSING')) throw error;
    });
    return;
  }
  if (table !== null) {
    const writer = await fs.openWriter(earlierTableFileName(id), 'submit', 1, { create: true });
    let seq = 0;
    for (const piece of table.pieces({ keyed: true })) {
      seq += 1;
      await writer.append({ seq, parts: [piece] });
    }
  }
  await storeEarlier(fs, id, earlier);
}

/** What the run that is given up leaves at the destination; null when nothing there is known to it. */
async function leftAtDestination({
  fs,
  spec,
  dropped,
}: DestinationQuestion): Promise<EarlierResults | null> {
  if (dropped === null || !isSameDestination(spec, dropped.spec)) return null;
  const location = locate(dropped.spec, dropped.spec.sink.file);
  if (location.kind !== 'hydfs') {
    const left = await leftBy(fs, dropped.id);
    return left.kind === 'append' ? currentEarlier(fs, dropped) : left;
  }
  if (await isMadeBy(fs, location.name, dropped.id)) return { kind: 'none' };
  const earlier = await readEarlier(fs, dropped.id);
  return earlier.kind === 'none' ? null : earlier;
}

/** A creation that is repeated with its token succeeds, another one does not. */
async function isMadeBy(fs: FileSystem, name: string, job: string): Promise<boolean> {
  try {
    await fs.create(name, job);
    return true;
  } catch (error) {
    if (isFault(error, 'FILE_EXISTS')) return false;
    throw error;
  }
}

/** @throws DESTINATION_UNKNOWN */
async function tableToContinue(
  { fs, spec, dropped, finished }: DestinationQuestion,
  isLeft: boolean,
): Promise<Pick<AcceptedDestination, 'table' | 'tableSink'> | null> {
  if (spec.sink.keep !== 'last') return null;
  if (dropped !== null && isLeft) {
    return { table: await earlierTable(fs, dropped.id), tableSink: dropped.spec.sink };
  }
  const known =
    finished !== null &&
    finished.spec.sink.keep === 'last' &&
    finished.spec.sink.format === spec.sink.format &&
    isSameDestination(spec, finished.spec);
  if (!known) throw fault('DESTINATION_UNKNOWN', { destination: spec.sink.file });
  return { table: await tableOf(fs, finished), tableSink: finished.spec.sink };
}

function isSameDestination(a: JobSpec, b: JobSpec): boolean {
  return formatLocation(locate(a, a.sink.file)) === formatLocation(locate(b, b.sink.file));
}
