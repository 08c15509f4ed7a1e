/**
 * HyDFS cannot rename a file, so `fs create` uploads under the final name, and keeps an empty marker beside it until it
 * has finished. A marked file is no part of a folder or pattern, and a job refuses to read it by name.
 */
import { createHash } from 'node:crypto';

const MARKERS = '.uploading/';

/** The name is hashed, because it may be as long as any name can be. */
export function uploadMarkerOf(name: string): string {
  return MARKERS + createHash('sha256').update(name).digest('hex');
}

/** Those of `names` that are not marked. List them first, so that an upload which ends meanwhile is complete. */
export async function finishedUploads(
  files: { list(prefix: string): Promise<readonly string[]> },
  names: readonly string[],
): Promise<readonly string[]> {
  const markers = new Set(await files.list(MARKERS));
  return markers.size === 0 ? names : names.filter((name) => !markers.has(uploadMarkerOf(name)));
}
