/** Finds the files of a log: the live one at its path, and the rotated ones beside it. */
import { readdir, realpath, stat } from 'node:fs/promises';
import { basename, dirname, join } from 'node:path';
import {
  compareAge,
  isCompressedName,
  isDatedAlike,
  tagOf,
  withoutCompressionSuffix,
} from './rotated-names.ts';

/** A log that is missing for so long was deleted, not rotated. */
export const DELETED_MS = 5000;

export interface LogFile {
  readonly path: string;
  readonly inode: number;
  readonly size: number;
  readonly modifiedMs: number;
}

export interface LogFiles {
  /** oldest first */
  readonly rotated: readonly LogFile[];
  /** the file at the path; null while there is none */
  readonly live: LogFile | null;
}

/** What is known of the files beside a log. */
export interface LogNeighbours {
  /** Whether `path` is a log of its own, whatever its name. */
  isOther(path: string): boolean;
  /** Names in the folder of `log`, including all that may be its rotated files. */
  rotatedNames(log: string): Promise<readonly string[]>;
}

const unknown: LogNeighbours = {
  isOther: () => false,
  rotatedNames: (log) => namesIn(dirname(log)),
};

interface Candidate {
  readonly path: string;
  /** the key that orders it by age: the tag of a rotated name, or a dated name */
  readonly age: string;
}

/** The regular file at `path`, or null when there is none. */
export async function logFileAt(path: string): Promise<LogFile | null> {
  try {
    const found = await stat(path);
    if (!found.isFile()) return null;
    return { path, inode: found.ino, size: found.size, modifiedMs: found.mtimeMs };
  } catch (error) {
    if (isAbsent(error)) return null;
    throw error;
  }
}

/** A reader that is to start with `file` takes the files that were modified after this time. */
export function afterTime({ modifiedMs }: Pick<LogFile, 'modifiedMs'>): number {
  return modifiedMs - 1;
}

/** A fingerprint of inodes and paths; it changes when a file is added, removed or renamed. */
export function placesOf({ rotated, live }: LogFiles): string {
  return [...rotated, live].map((file) => `${file?.inode} ${file?.path}`).join('\n');
}

/**
 * A consistent listing of a log's files. It is repeated until stable, because a file renamed during
 * a listing may appear twice or not at all.
 */
export async function findLogFiles(
  path: string,
  neighbours: LogNeighbours = unknown,
): Promise<LogFiles> {
  let files = await lookForFiles(path, neighbours);
  for (;;) {
    const again = await lookForFiles(path, neighbours);
    if (placesOf(again) === placesOf(files)) return again;
    files = again;
  }
}

async function lookForFiles(path: string, neighbours: LogNeighbours): Promise<LogFiles> {
  const live = await logFileAt(path);
  const target = live === null ? path : await realpath(path).catch(() => path);
  const candidates = await taggedFiles(path, neighbours);
  if (target !== path)
    candidates.push(...(await taggedFiles(target, neighbours)), ...(await datedFiles(target)));
  const found = new Map<string, LogFile & Candidate>();
  for (const { path: at, age } of candidates) {
    if (neighbours.isOther(at)) continue;
    if (found.has(age) && isCompressedName(at)) continue; // it is being compressed
    const file = await logFileAt(at);
    if (file !== null && file.inode !== live?.inode) found.set(age, { ...file, age });
  }
  const rotated = [...found.values()].sort(
    (a, b) => compareAge(a.age, b.age) || a.modifiedMs - b.modifiedMs,
  );
  return { rotated, live };
}

async function taggedFiles(log: string, neighbours: LogNeighbours): Promise<Candidate[]> {
  const names = await neighbours.rotatedNames(log);
  return names.flatMap((name) => {
    const age = tagOf(name, basename(log));
    return age === null ? [] : [{ path: join(dirname(log), name), age }];
  });
}

/** The dated files that a symlink pointed to before `target`. */
async function datedFiles(target: string): Promise<Candidate[]> {
  const newest = basename(target);
  const names = await namesIn(dirname(target));
  return names
    .filter((name) => isDatedAlike(name, newest) && compareAge(name, newest) < 0)
    .map((name) => ({ path: join(dirname(target), name), age: withoutCompressionSuffix(name) }));
}

async function namesIn(folder: string): Promise<string[]> {
  try {
    return await readdir(folder);
  } catch (error) {
    if (isAbsent(error)) return [];
    throw error;
  }
}

/** The file does not exist, or its folder no longer does. */
export function isAbsent(error: unknown): boolean {
  const { code } = error as NodeJS.ErrnoException;
  return code === 'ENOENT' || code === 'ENOTDIR';
}
