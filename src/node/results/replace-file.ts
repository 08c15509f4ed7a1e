/**
 * Replaces a local output file atomically: the new one is written beside it, synced and renamed.
 * The file keeps its mode, and its owner where this process may set it.
 */
import { type FileHandle, open, realpath, rename, rm, stat } from 'node:fs/promises';
import { dirname, join } from 'node:path';
import { type Chunks, locateSink } from '../../connectors/index.ts';
import { isFault } from '../../core/index.ts';
import type { JobSink, SinkRef } from '../../job/index.ts';
import type { Disk } from '../../storage/index.ts';
import { destinationFault, writeFault } from './destination-fault.ts';

const MODE_BITS = 0o7777;

export interface Replacement {
  /** With all links resolved. */
  readonly path: string;
  readonly output: SinkRef;
  readonly content: Chunks;
  readonly disk: Pick<Disk, 'syncDir'>;
  /** Called when the new file is durable, before it replaces the old one. */
  readonly beforeRename: () => Promise<void> | void;
}

/** @throws DESTINATION_UNWRITABLE, DISK_FULL, DISK_FAILED */
export async function replaceFile(replacement: Replacement): Promise<void> {
  const { path, output, content, disk, beforeRename } = replacement;
  const temporary = temporaryName(path, output);
  try {
    const handle = await open(temporary, 'w');
    try {
      await copyOwnerAndMode(handle, path);
      for await (const chunk of content) await writeAll(handle, chunk);
      await handle.sync();
    } finally {
      await handle.close();
    }
    await beforeRename();
    await rename(temporary, path);
    await disk.syncDir(dirname(path));
  } catch (error) {
    await rm(temporary, { force: true });
    throw isFault(error) ? error : unwritable(path, error);
  }
}

/** Removes the temporary file that a crash left beside the output of an abandoned job. */
export async function removeTemporaryOutput(output: JobSink): Promise<void> {
  const location = locateSink(output);
  const mayReplace = output.sink.keep === 'last' || output.sink.header !== undefined;
  if (location.kind !== 'local' || !mayReplace) return;
  const path = await realpath(location.path).catch(() => location.path); // it may not be there yet
  await rm(temporaryName(path, output), { force: true });
}

/** One name per sink, so a crash leaves at most one file for each. */
function temporaryName(path: string, { id, name }: SinkRef): string {
  return join(dirname(path), name === null ? `.rainstorm-${id}` : `.rainstorm-${id}-${name}`);
}

async function copyOwnerAndMode(handle: FileHandle, path: string): Promise<void> {
  const before = await stat(path).catch((error: NodeJS.ErrnoException) => {
    if (error.code === 'ENOENT') return null;
    throw error;
  });
  if (before === null) return;
  const { uid, gid } = await handle.stat();
  if (before.uid !== uid || before.gid !== gid) {
    await handle.chown(before.uid, before.gid).catch((error: NodeJS.ErrnoException) => {
      if (error.code !== 'EPERM') throw error;
    });
  }
  await handle.chmod(before.mode & MODE_BITS);
}

/** A folder may refuse what a file in it allows. */
function unwritable(path: string, error: unknown): Error {
  const { code } = error as NodeJS.ErrnoException;
  if (code === 'ENOSPC' || code === 'EIO') return writeFault(path, error);
  return destinationFault(path, error);
}

async function writeAll(handle: FileHandle, bytes: Uint8Array): Promise<void> {
  for (let at = 0; at < bytes.length; ) {
    const { bytesWritten } = await handle.write(bytes, at);
    if (bytesWritten === 0) throw Object.assign(new Error('a short write'), { code: 'ENOSPC' });
    at += bytesWritten;
  }
}
