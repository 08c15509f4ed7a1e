/**
 * Skips the files of the Hive partitions whose rows a query filters out.
 *
 * They stay in the source's list, marked as *seen*, as if the job had read them first. So recovery, savepoints and edits
 * need not know the filter, and a file that appears later is read as usual.
 */
import { type FileSystem, lengthOf } from '../../hydfs/index.ts';
import { inputsFileName, type JobPlan, skippedFoldersFileName } from '../../job/index.ts';
import { parentOf } from '../commit-logs/table-formats.ts';
import { isFollowedLog } from '../locations.ts';
import { readInputList } from './input-list.ts';
import { jsonLines, readJsonLines } from './json-lines.ts';

/** By the number of a source, folders that are spelled as in the names of its files, with a final slash. */
export type SkippedFolders = ReadonlyMap<number, readonly string[]>;

type Job = Pick<JobPlan, 'id' | 'spec'>;

/** The folders of the listed `files`. None for followed logs, which may grow after the filter has been edited. */
export function skippableFolders(job: Job, index: number, files: readonly string[]): string[] {
  return isFollowedLog(job, index) ? [] : [...new Set(files.map(parentOf))];
}

/** Call it before the job first runs. Returns notes for the user. */
export async function skipFolders(
  { id, spec }: Job,
  skipped: SkippedFolders,
  fs: FileSystem,
): Promise<string[]> {
  const notes: string[] = [];
  for (const [index, folders] of skipped) {
    const { file, connector } = spec.sources[index];
    if (connector === undefined) {
      const files = (await readInputList({ id }, index, fs)).map(({ number, ...listed }) => listed);
      await replaceLines(fs, inputsFileName(id, index), withSkipped(files, folders));
    } else {
      await replaceLines(
        fs,
        skippedFoldersFileName(id, index),
        folders.map((folder) => ({ folder })),
      );
    }
    const partitions = folders.length === 1 ? '1 partition' : `${folders.length} partitions`;
    notes.push(`${file}: skipping ${partitions} that the query filters out`);
  }
  return notes;
}

/** For a connector, whose first attempt makes the list. */
export async function readSkippedFolders(
  id: string,
  index: number,
  fs: FileSystem,
): Promise<string[]> {
  const name = skippedFoldersFileName(id, index);
  if ((await lengthOf(fs, name)) === null) return [];
  return (await readJsonLines<{ folder: string }>(fs, name)).map(({ folder }) => folder);
}

export function withSkipped<File extends { readonly name: string }>(
  files: readonly File[],
  folders: readonly string[],
): File[] {
  const skipped = new Set(folders);
  return files.map((file) => (skipped.has(parentOf(file.name)) ? { ...file, isSeen: true } : file));
}

async function replaceLines(fs: FileSystem, name: string, lines: readonly object[]): Promise<void> {
  if ((await lengthOf(fs, name)) !== null) await fs.remove(name);
  const writer = await fs.openWriter(name, 'list', 1, { create: true });
  await writer.append({ seq: 1, parts: [jsonLines(lines)] });
}
