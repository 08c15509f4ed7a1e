/** Which objects the URL of a source names. Keys are matched like the paths of local files. */
import { isFault } from '../../core/index.ts';
import type { SourceSpec } from '../../job/index.ts';
import { isPattern, matcherOf } from '../sets/file-pattern.ts';
import type { Bucket } from './bucket.ts';
import type { S3Object } from './responses.ts';

export type Selection =
  | { readonly kind: 'object'; readonly object: S3Object }
  | { readonly kind: 'folder'; readonly prefix: string }
  | { readonly kind: 'pattern'; readonly pattern: string };

/** An object with exactly that key comes first, unless `pattern` is true. */
export async function selectionOf(
  bucket: Bucket,
  key: string,
  pattern: SourceSpec['pattern'],
): Promise<Selection> {
  const isFolder = key === '' || key.endsWith('/');
  const hasWildcards = pattern !== false && isPattern(key.replace(/\/$/, ''));
  if (!isFolder && !(hasWildcards && pattern === true)) {
    const object = await bucket.stat(key).catch((error: unknown) => {
      // A policy may cover only the keys that the pattern matches; the listing reports other causes.
      if (hasWildcards && isFault(error, 'CONNECTOR_FAILED')) return null;
      throw error;
    });
    // Some servers and tools show a folder as an empty object.
    if (object !== null && (object.size > 0 || !(await hasObjects(bucket, `${key}/`)))) {
      return { kind: 'object', object };
    }
  }
  if (hasWildcards) return { kind: 'pattern', pattern: key };
  return { kind: 'folder', prefix: isFolder ? key : `${key}/` };
}

/** The selected objects, a page at a time in the server's order. Empty ones are included. */
export async function* selectedObjects(
  bucket: Bucket,
  selection: Selection,
): AsyncGenerator<readonly S3Object[]> {
  if (selection.kind === 'object') {
    yield [selection.object];
    return;
  }
  const isFolder = selection.kind === 'folder';
  const prefix = isFolder ? selection.prefix : selection.pattern.split(/[*?[]/, 1)[0];
  const folder = prefix.slice(0, prefix.lastIndexOf('/') + 1);
  const rest = isFolder ? '*' : selection.pattern.slice(folder.length);
  const matches = matcherOf(rest);
  for await (const { objects } of bucket.list({ prefix, isDeep: /\/|\*\*/.test(rest) })) {
    yield objects.filter(
      ({ key }) =>
        key.startsWith(folder) && !key.endsWith('/') && matches(key.slice(folder.length)),
    );
  }
}

async function hasObjects(bucket: Bucket, prefix: string): Promise<boolean> {
  for await (const { objects } of bucket.list({ prefix, isDeep: true })) {
    if (objects.length > 0) return true;
  }
  return false;
}
