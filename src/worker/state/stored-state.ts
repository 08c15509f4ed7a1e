/** Reads the committed state of a task without opening its log, so the task may be running. */
import { type FileSystem, lengthOf } from '../../hydfs/index.ts';
import { type TaskRef, walFileName } from '../../job/index.ts';
import { decodeRecord } from '../../kernels/index.ts';
import { recordState, type StateSnapshot } from '../commits/recovered-task.ts';
import { appendsFrom, stateSince } from './state-snapshots.ts';

/**
 * What a new process of `task` would get in `restore` frames.
 * @throws FILE_TRIMMED if the task completes a snapshot meanwhile; read again from the start
 */
export async function* storedState(fs: FileSystem, task: TaskRef): AsyncGenerator<Uint8Array> {
  const name = walFileName(task);
  if ((await lengthOf(fs, name)) === null) return;
  let snapshot: StateSnapshot | null = null;
  for await (const { data } of appendsFrom(fs, name, (await fs.stat(name)).trimmedTo)) {
    snapshot = recordState(decodeRecord(data)).full?.snapshot ?? snapshot;
  }
  yield* stateSince(fs, task, snapshot);
}
