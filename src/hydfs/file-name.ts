import { join } from 'node:path';
import { ringHash, ringPointOf } from '../control/index.ts';
import { fault } from '../core/index.ts';
import { validateFileName } from '../job/index.ts';

/** A file's location. Neither field reveals its name to a reader of the disk. */
export interface FilePlace {
  /** The ring point. */
  readonly fileId: number;
  /** `<point, 4 hex>/<SHA-256 of the name, first 32 hex>`. */
  readonly path: string;
}

/** Cached locations, so that opening a file hashes its name only once. */
const REMEMBERED_MAX = 256;
const remembered = new Map<string, FilePlace>();

/** The location of the file `name`. */
export function placeOf(name: string): FilePlace {
  const known = remembered.get(name);
  if (known !== undefined) return known;
  const fileId = ringPointOf(name);
  const path = join(pointDir(fileId), ringHash(name).toString('hex').slice(0, 32));
  if (remembered.size >= REMEMBERED_MAX) remembered.clear();
  remembered.set(name, { fileId, path });
  return { fileId, path };
}

/** The directory of the files of a ring point. */
export function pointDir(point: number): string {
  return point.toString(16).padStart(4, '0');
}

/** @throws INVALID_NAME unless `name` is 1 to 255 bytes in parts that are neither empty nor dots */
export function checkName(name: string): void {
  const problem = validateFileName(name);
  if (problem !== null) throw fault('INVALID_NAME', { name: JSON.stringify(name), problem });
}
