/** The table of a job with `keep: last`, made from its log of changes. */
import { isFault } from '../../core/index.ts';
import type { WritableFiles } from '../../hydfs/index.ts';
import { earlierTableFileName, type JobSink, type SinkRef } from '../../job/index.ts';
import { LatestLines } from '../../kernels/index.ts';
import { destinationFileName } from '../locations.ts';

type Files = Pick<WritableFiles, 'read'>;

/** The table that a job goes on with; an empty one when there is none. */
export async function earlierTable(
  fs: Files,
  output: SinkRef & Pick<JobSink, 'sink'>,
): Promise<LatestLines> {
  const lines = new LatestLines(output.sink.ofQuery ? output.sink.keyBy : []);
  await addAll(lines, fs, earlierTableFileName(output));
  return lines;
}

/** The whole table of a job: what it went on with, and all changes since. */
export async function tableOf(fs: Files, output: JobSink): Promise<LatestLines> {
  const lines = await earlierTable(fs, output);
  if (await addAll(lines, fs, destinationFileName(output))) {
    // whoever leads a cluster makes this table, and has to answer meanwhile
    await lines.sort(() => new Promise((resolve) => setImmediate(resolve)));
    return lines;
  }
  // Of an ended job the table is all that is kept, and it was made before the changes were removed.
  return earlierTable(fs, output);
}

/** False when the file is missing, or is removed meanwhile. */
async function addAll(lines: LatestLines, fs: Files, name: string): Promise<boolean> {
  try {
    for await (const bytes of fs.read(name)) lines.add(bytes);
    return true;
  } catch (error) {
    if (!isFault(error, 'FILE_MISSING')) throw error;
    return false;
  }
}
