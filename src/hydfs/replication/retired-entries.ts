/**
 * Lets a store that is being filled take entries from its own retired copy of a file, instead of from the primary.
 *
 * U1 A retired copy proves nothing: it may have entries that were never committed, or belong to an earlier file of
 *    that name. So the primary sends the SHA-256 of a run of its committed entries, and the store takes that run only
 *    if its own entries have the same digest.
 * U2 They are then appended as if they had been sent. All rules of a fill apply, and the retired copy stays whole.
 */
import { createHash } from 'node:crypto';
import { type Payload, payloadOf } from '../../storage/index.ts';
import { BATCH_ENTRIES_MAX } from './messages.ts';
import type { RawEntry } from './stored-files.ts';

/** Consecutive entries of a file. */
export interface EntryRun {
  readonly count: number;
  readonly bytes: number;
  readonly digest: string;
}

/** The first of `entries` that are below the index `until`. It ends with the one that reaches `bytesMax`. */
export async function readRun(
  entries: AsyncIterable<RawEntry>,
  { until, bytesMax }: { readonly until: number; readonly bytesMax: number },
): Promise<EntryRun & { readonly payloads: readonly Payload[] }> {
  const hash = createHash('sha256');
  const payloads: Payload[] = [];
  let bytes = 0;
  for await (const { index, payload } of entries) {
    if (index >= until) break;
    hash.update(`${index} ${payload.length}\n`).update(payload);
    payloads.push(payloadOf([payload]));
    bytes += payload.length;
    if (bytes >= bytesMax || payloads.length === BATCH_ENTRIES_MAX) break;
  }
  return { count: payloads.length, bytes, digest: hash.digest('base64'), payloads };
}
