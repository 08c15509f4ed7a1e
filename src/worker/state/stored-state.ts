/** Reads the committed state of a task without opening its log, so the task may be running. */
import { type FileSystem, lengthOf } from '../../hydfs/index.ts';
import { type TaskRef, walFileName } from '../../job/index.ts';
import { decodeRecord } from '../../kernels/index.ts';
import { recordState, type StateSnapshot } from '../commits/recovered-task.ts';
import { appendsFrom, snapshotParts } from './state-snapshots.ts';

/**
 * What a new process of `task` would get in `restore` frames.
 * @throws FILE_TRIMMED if the task completes a snapshot meanwhile; read again from the start
 */
export async function* storedState(fs: FileSystem, task: TaskRef): AsyncGenerator<Uint8Array> {
  const name = walFileName(task);
  if ((await lengthOf(fs, name)) === null) return;
  let snapshot: StateSnapshot | null = null;
  // A busy task soon trims its log, so the changelog is read in one pass, whatever the caller's pace.
  const changelog: { offset: number; changes: Uint8Array[] }[] = [];
  for await (const { offset, data } of appendsFrom(fs, name, (await fs.stat(name)).trimmedTo)) {
    const record = decodeRecord(data);
    snapshot = recordState(record).full?.snapshot ?? snapshot;
    changelog.push({ offset, changes: (record.changes ?? []).map((each) => new Uint8Array(each)) });
  }
  if (snapshot !== null) yield* snapshotParts(fs, task, snapshot);
  for (const { offset, changes } of changelog)
    if (offset >= (snapshot?.offset ?? 0)) yield* changes;
}
