/** Finds the Hive partitions of a folder level by level, without listing their objects. */
import { Readable } from 'node:stream';
import { mapConcurrent } from '../../core/index.ts';
import { isPartitionFolder } from '../paths/partitions.ts';
import { Bucket } from './bucket.ts';
import type { SourceContext } from './object-list.ts';

const LISTINGS_AT_ONCE = 16;
/** The folders of one level that are entered, so that a submission takes seconds. The others are never skipped. */
const LISTINGS_MAX = 2000;

/** The URLs of the innermost partitions. */
export async function partitionFolders(context: SourceContext): Promise<string[]> {
  const { server, selection, partitions = [] } = context.checked;
  if (selection.kind !== 'folder') return [];
  const bucket = new Bucket(context, server);
  let level = [selection.prefix];
  for (const _ of partitions) {
    const parents = Readable.from(level.slice(0, LISTINGS_MAX));
    const listings = mapConcurrent(parents, LISTINGS_AT_ONCE, (prefix: string) =>
      partitionsIn(bucket, prefix),
    );
    level = [];
    for await (const folders of listings) level = level.concat(folders);
  }
  return level.map((prefix) => bucket.urlOf(prefix));
}

async function partitionsIn(bucket: Bucket, prefix: string): Promise<string[]> {
  const found: string[] = [];
  for await (const { folders } of bucket.list({ prefix, isDeep: false }))
    found.push(...folders.filter((folder) => isPartitionFolder(folder.slice(prefix.length))));
  return found;
}
