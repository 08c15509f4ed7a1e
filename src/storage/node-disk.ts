/**
 * The machine's disk through `node:fs`.
 *
 * N1 One call is one system call of the thread pool, and a write in bulk up to three at once (libuv splits a
 *    `writev` of more than 1024 pieces itself); a short count is passed on, never completed here.
 * N2 `read` is repeated until the buffer is full or the file ends, because a short read is not an end.
 * N3 What is written in bulk passes the page cache. It is also read past the cache, once: whoever reads it
 *    again has it there.
 * N4 Files and directories are made for the owner alone (0600 and 0700): logs hold users' data.
 */
import fs from 'node:fs';
import { mkdir, readdir, rename, rmdir, unlink } from 'node:fs/promises';
import { dirname, join } from 'node:path';
import { UncachedFile } from '../core/index.ts';
import { type Disk, type DiskFile, errorCode, type OpenMode } from './disk.ts';
import { SharedSyncs } from './shared-syncs.ts';

const FLAGS = { read: 'r', write: 'r+', create: 'w+' } as const satisfies Record<OpenMode, string>;

/** Files that the page cache does not have (N3), as many as are worth remembering. */
const uncached = new Set<string>();
const UNCACHED_MAX = 4096;

/** The file system of this machine; see `Disk`. */
export const nodeDisk: Disk = {
  open: openFile,
  mkdir: makeDirectories,
  async list(path) {
    try {
      return await readdir(path);
    } catch (error) {
      if (errorCode(error) === 'ENOENT') return [];
      throw error;
    }
  },
  rename,
  unlink,
  rmdir: removeTree,
  syncDir: (path) => syncs.sync(path),
};

const syncs = new SharedSyncs(syncDir);

async function makeDirectories(path: string): Promise<boolean> {
  const first = await mkdir(path, { recursive: true, mode: 0o700 });
  if (first === undefined) return false;
  const above: string[] = [];
  for (let made = path; made.length >= first.length; made = dirname(made))
    above.push(dirname(made));
  await Promise.all(above.map((folder) => syncs.sync(folder)));
  return true;
}

/** As `rm` of `node:fs` does, with a third of the calls. */
async function removeTree(path: string): Promise<void> {
  try {
    const entries = await readdir(path, { withFileTypes: true });
    for (const entry of entries) {
      const inside = join(path, entry.name);
      await (entry.isDirectory() ? removeTree(inside) : unlink(inside));
    }
    await rmdir(path);
  } catch (error) {
    if (errorCode(error) !== 'ENOENT') throw error;
  }
}

async function syncDir(path: string): Promise<void> {
  const fd = await new Promise<number>((resolve, reject) => {
    fs.open(path, 'r', (error, opened) => (error ? reject(error) : resolve(opened)));
  });
  try {
    await fromCallback((done) => fs.fsync(fd, done));
  } finally {
    await fromCallback((done) => fs.close(fd, done));
  }
}

function openFile(path: string, mode: OpenMode): Promise<DiskFile> {
  if (mode !== 'read') uncached.delete(path); // it may grow: see `close`
  return new Promise((resolve, reject) => {
    fs.open(path, FLAGS[mode], 0o600, (error, fd) => {
      if (error) reject(error);
      else resolve(new NodeFile(path, fd, mode));
    });
  });
}

class NodeFile implements DiskFile {
  readonly path: string;
  readonly #fd: number;
  readonly #uncached: UncachedFile;
  readonly #readsPast: boolean;
  readonly #write = (parts: readonly Uint8Array[], position: number): Promise<number> => {
    return new Promise((resolve, reject) => {
      fs.writev(this.#fd, parts, position, (error, written) => {
        if (error) reject(error);
        else resolve(written);
      });
    });
  };

  constructor(path: string, fd: number, mode: OpenMode) {
    this.path = path;
    this.#fd = fd;
    this.#uncached = new UncachedFile(path, mode === 'read' ? 'read' : 'write');
    this.#readsPast = mode === 'read' && uncached.has(path);
  }

  writev(parts: readonly Uint8Array[], position: number, bulk = false): Promise<number> {
    return bulk ? this.#uncached.write(parts, position, this.#write) : this.#write(parts, position);
  }

  async read(into: Uint8Array, position: number): Promise<number> {
    let done = 0;
    while (done < into.length) {
      const rest = into.subarray(done);
      const past = this.#readsPast ? await this.#uncached.read(rest, position + done) : null;
      if (past !== null) uncached.delete(this.path);
      const count = past ?? (await this.#readSome(into, done, position + done));
      if (count === 0) break;
      done += count;
    }
    return done;
  }

  #readSome(into: Uint8Array, at: number, position: number): Promise<number> {
    return new Promise((resolve, reject) => {
      fs.read(this.#fd, into, at, into.length - at, position, (error, count) => {
        if (error) reject(error);
        else resolve(count);
      });
    });
  }

  datasync(): Promise<void> {
    return fromCallback((done) => fs.fdatasync(this.#fd, done));
  }

  truncate(length: number): Promise<void> {
    return fromCallback((done) => fs.ftruncate(this.#fd, length, done));
  }

  size(): Promise<number> {
    return new Promise((resolve, reject) => {
      fs.fstat(this.#fd, (error, stats) => {
        if (error) reject(error);
        else resolve(stats.size);
      });
    });
  }

  async close(rests = false): Promise<void> {
    // what is read ahead of a file that grows would be old when it is wanted
    if (this.#uncached.used && !rests) remember(this.path);
    await this.#uncached.close();
    await fromCallback((done) => fs.close(this.#fd, done));
  }
}

function remember(path: string): void {
  uncached.add(path);
  if (uncached.size <= UNCACHED_MAX) return;
  const [oldest] = uncached;
  uncached.delete(oldest);
}

function fromCallback(
  start: (done: (error: Error | null | undefined) => void) => void,
): Promise<void> {
  return new Promise((resolve, reject) => {
    start((error) => {
      if (error) reject(error);
      else resolve();
    });
  });
}
