/** A primary's listing as stream items: file names, and the numeric attributes of each. */
import type * as z from 'zod';
import type { FileFacts } from '../peek-file.ts';
import type { PointListing } from '../replication/index.ts';
import { FILE_NUMBERS, ITEM_ROWS, type listingItemSchema, PAGE_BYTES } from './messages.ts';

type ListingItem = z.infer<typeof listingItemSchema>;

export function* listingItems({ points, files }: PointListing): Generator<ListingItem> {
  yield { points: points.map(({ point, version }) => [point, version]), names: [] };
  let names: string[] = [];
  let numbers: number[] = [];
  let bytes = 0;
  for (const [name, facts] of files) {
    names.push(name);
    numbers.push(...(facts === null ? UNKNOWN : numbersOf(facts)));
    bytes += Buffer.byteLength(name);
    if (bytes < PAGE_BYTES && names.length < ITEM_ROWS) continue;
    yield { points: [], names, numbers };
    names = [];
    numbers = [];
    bytes = 0;
  }
  if (names.length > 0) yield { points: [], names, numbers };
}

export async function listingOf(items: AsyncIterable<ListingItem>): Promise<PointListing> {
  const points: { point: number; version: number }[] = [];
  const files = new Map<string, FileFacts | null>();
  for await (const { points: some, names, numbers = [] } of items) {
    for (const [point, version] of some) points.push({ point, version });
    for (const [i, name] of names.entries()) {
      files.set(name, factsOf(numbers.slice(i * FILE_NUMBERS, (i + 1) * FILE_NUMBERS)));
    }
  }
  return { points, files };
}

const UNKNOWN: readonly number[] = new Array(FILE_NUMBERS).fill(0);

function numbersOf({ length, trimmedTo, createdAt, writers }: FileFacts): readonly number[] {
  return [length, trimmedTo, createdAt, writers];
}

function factsOf([length, trimmedTo, createdAt = 0, writers]: readonly number[]): FileFacts | null {
  return createdAt === 0 ? null : { length, trimmedTo, createdAt, writers };
}
