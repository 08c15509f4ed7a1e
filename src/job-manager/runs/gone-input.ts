/** Compares what a followed job has read with what a run that starts over would read. Unlike a rebuild, that reads no rotated log. */
import {
  type ConnectorHost,
  canRebuildFrom,
  connectorPosition,
  fileLocation,
  findFiles,
  isFollowedLog,
  knowsLosses,
  lostRecords,
  needOfHistory,
  startsWithSnapshot,
} from '../../connectors/index.ts';
import { isFault } from '../../core/index.ts';
import { type FileSystem, lengthOf } from '../../hydfs/index.ts';
import {
  type ConsumedLog,
  cleanedFileName,
  type JobPlan,
  type SourceSpec,
} from '../../job/index.ts';
import { hasOtherContent, isListener, positionOf } from './consumed-input.ts';
import { inheritanceOf } from './rebuild.ts';

/** Describes input of `plan` that a new run would lack; null if it would see all. */
export async function goneInput(
  fs: FileSystem,
  plan: JobPlan,
  host: ConnectorHost,
): Promise<string | null> {
  const followed = [...plan.spec.sources.entries()].filter(
    ([, { follow, reload, isRemoved }]) => follow && reload === undefined && !isRemoved,
  );
  for (const [index, { connector }] of followed) {
    const gone = connector && (await goneRecords(fs, plan, index, host));
    if (gone) return gone;
  }
  const ofFiles = followed.flatMap(([, source]) => (source.connector ? [] : source));
  return ofFiles.length === 0 ? null : goneFiles(fs, plan, ofFiles);
}

async function goneRecords(
  fs: FileSystem,
  plan: JobPlan,
  index: number,
  host: ConnectorHost,
): Promise<string | null> {
  const source = plan.spec.sources[index];
  const { file } = source;
  if (canRebuildFrom(plan, index)) return null; // its current rows suffice
  if (startsWithSnapshot(source))
    return needOfHistory(plan, index) && `a new snapshot of ${file} lacks its earlier changes`;
  if (!knowsLosses(source)) return `${file} may no longer have the records that were read from it`;
  const position = connectorPosition(await positionOf(fs, plan, index));
  // Its server may be gone for good, which must not keep the user from starting over with another one.
  const loss = await lostRecords({ plan, index, fs, position }, host).catch((error: unknown) => {
    if (!isFault(error) || error.domain === 'internal') throw error;
    return `it cannot be examined (${error.code})`;
  });
  return loss && `${file} cannot be read again: ${loss}`;
}

async function goneFiles(
  fs: FileSystem,
  plan: JobPlan,
  followed: readonly SourceSpec[],
): Promise<string | null> {
  if ((await lengthOf(fs, cleanedFileName(plan.id))) !== null)
    return `the record of what was read from ${followed[0].file} has been removed`;
  const { rebuilt, gone } = await inheritanceOf(fs, plan, true);
  const bounded = plan.spec.sources.filter(({ follow }) => !follow).map(({ file }) => file);
  const lost = gone.find((name) => !bounded.includes(name));
  if (lost !== undefined) return `rows that were read from ${lost} have been deleted or changed`;
  for (const source of followed) {
    const logs = rebuilt.sources.find(({ file }) => file === source.file)?.logs ?? [];
    const rotated = await rotatedAway(fs, plan, source, logs);
    if (rotated !== undefined)
      return `${rotated.name} was rotated, and rotated files are not read again`;
  }
  return null;
}

/** A log whose first file is no longer among the files that the source names. */
async function rotatedAway(
  fs: FileSystem,
  { spec }: JobPlan,
  source: SourceSpec,
  logs: readonly ConsumedLog[],
): Promise<ConsumedLog | undefined> {
  if (logs.length === 0) return undefined;
  const names = (await findFiles(spec, source, fs)) ?? [source.file];
  const locations = names.map((name) => fileLocation(spec, name));
  const paths = new Set(locations.flatMap((place) => (place.kind === 'local' ? place.path : [])));
  return logs.find(({ first }) => first !== undefined && !paths.has(first.path));
}

/** Whether a new run gets none of the records that `plan` has read from its source `index`. */
export async function hasMovedOn(fs: FileSystem, plan: JobPlan, index: number): Promise<boolean> {
  const source = plan.spec.sources[index];
  if (isListener(source.file) || source.connector?.options.start === 'latest') return true;
  return isFollowedLog(plan, index) && source.pattern !== true && hasOtherContent(fs, plan, index);
}
