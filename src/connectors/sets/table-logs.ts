/** What the logs of Delta Lake and of Spark's streaming file sink say about the data files beside them. */
import { basename } from 'node:path';
import { unescape as percentDecode } from 'node:querystring';

export interface LogFolder {
  readonly names: readonly string[];
  read(name: string): Promise<string>;
}

/** Whether a log vouches for a file, given its path within the table. */
export type Vouches = (path: string) => boolean;

interface DeltaAction {
  readonly add?: { readonly path: string; readonly deletionVector?: object | null };
  readonly remove?: { readonly path: string };
}

/**
 * The files that were added and have not lost a row since. Checkpoints are not read, so a log whose first commits have
 * been cleaned up vouches only for later files.
 * @throws SyntaxError
 */
export async function intactDeltaFiles(log: LogFolder): Promise<Vouches> {
  const [added, changed] = [new Set<string>(), new Set<string>()];
  for (const name of log.names.filter((each) => /^\d+\.json$/.test(each))) {
    for (const { add, remove } of jsonLinesIn<DeltaAction>(await log.read(name))) {
      if (add) (add.deletionVector ? changed : added).add(percentDecode(add.path));
      if (remove) changed.add(percentDecode(remove.path));
    }
  }
  return (path) => added.has(path) && !changed.has(path);
}

/**
 * The files of committed batches. The log has a file for each batch, and `N.compact` holds all batches up to N. Its
 * paths are absolute and the folder may have moved, so files are matched by their names, which are unique.
 * @throws SyntaxError
 */
export async function committedSparkFiles(log: LogFolder): Promise<Vouches> {
  const batches = log.names.filter((name) => /^\d+(?:\.compact)?$/.test(name));
  const numberOf = (name: string): number => Number.parseInt(name, 10);
  const compacted = Math.max(0, ...batches.filter((name) => name.includes('.')).map(numberOf));
  const committed = new Set<string>();
  for (const name of batches.filter((each) => numberOf(each) >= compacted)) {
    const entries = (await log.read(name)).replace(/^v\d+/, '');
    for (const { path } of jsonLinesIn<{ readonly path: string }>(entries)) {
      committed.add(percentDecode(basename(path)));
    }
  }
  return (path) => committed.has(basename(path));
}

function jsonLinesIn<T>(text: string): T[] {
  return text
    .split('\n')
    .filter((line) => line.trim() !== '')
    .map((line) => JSON.parse(line));
}
