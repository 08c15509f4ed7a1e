import { placeOf } from './file-name.ts';
import type { FileInfo } from './file-system.ts';

/** The listing entry for an unreadable file. */
export function damagedFile(name: string, damaged: string): FileInfo {
  const unknown = { length: 0, trimmedTo: 0, createdAt: 0, writers: 0, replicas: [] };
  return { name, fileId: placeOf(name).fileId, ...unknown, damaged };
}
