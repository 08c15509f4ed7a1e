/**
 * Disk space that is kept back in a data directory, so that whoever removes files can open it when
 * nothing else is free: even a look needs a lock and a line in a log.
 *
 * R1 It is a file of random bytes, which no file system stores as a hole or smaller than it is.
 * R2 It is lent in small parts: a program that goes on writing does not use it up at once.
 * R3 It is made whole again by whoever opens the directory when there is space in plenty.
 */
import { stat, truncate, writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import type { Random } from '../core/index.ts';
import { type Disk, errorCode } from './disk.ts';
import { diskFailureOf } from './disk-failure.ts';
import { diskFault } from './disk-fault.ts';
import { freeBytes } from './free-bytes.ts';
import { interceptedDisk } from './intercepted-disk.ts';

const NAME = 'reserve';
const RESERVE_BYTES = 1024 * 1024;
/** Several blocks of any file system. */
const PART_BYTES = 64 * 1024;
/** The reserve is a small part of this much free space. */
const PLENTY_BYTES = 16 * RESERVE_BYTES;

/**
 * Makes the reserve of the data directory `dir` whole, if there is space in plenty (R3).
 * @throws DISK_FAILED
 */
export async function keepReserve(dir: string, random: Random): Promise<void> {
  const path = join(dir, NAME);
  try {
    if ((await sizeOf(path)) === RESERVE_BYTES) return;
    if ((await freeBytes(dir)) < PLENTY_BYTES) return;
    await writeFile(path, random.bytes(RESERVE_BYTES), { mode: 0o600 });
  } catch (error) {
    const problem = diskFault(error, 'writing', path);
    // others were faster, or this user may use no more
    if (problem.code !== 'DISK_FULL') throw problem;
  }
}

/** Frees a part of the reserve of `dir` (R2); false when nothing is left of it. */
export async function lendReserve(dir: string): Promise<boolean> {
  const path = join(dir, NAME);
  const size = await sizeOf(path);
  if (size === 0) return false;
  await truncate(path, Math.max(0, size - PART_BYTES));
  return true;
}

/** Runs `write`, and again with each further part of the reserve of `dir` while the disk is full. */
export async function withReserve<T>(dir: string, write: () => Promise<T>): Promise<T> {
  for (;;) {
    try {
      return await write();
    } catch (error) {
      if (diskFailureOf(error) !== 'full' || !(await lendReserve(dir))) throw error;
    }
  }
}

/** `disk`, whose changes draw on the reserve of `dir`. A failed sync has lost data, and is never retried. */
export function reserveBackedDisk(disk: Disk, dir: string): Disk {
  return interceptedDisk(disk, (kind, operation) =>
    kind === 'sync' ? operation() : withReserve(dir, operation),
  );
}

async function sizeOf(path: string): Promise<number> {
  try {
    return (await stat(path)).size;
  } catch (error) {
    if (errorCode(error) === 'ENOENT') return 0;
    throw error;
  }
}
