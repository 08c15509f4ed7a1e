/**
 * Lists the cluster's files, with one request per primary for all its points.
 *
 * A point's files are accepted from a node that reports being its primary, under a configuration at
 * least as new as the one known locally. Points that no node covered are retried.
 */
import { RING_POINTS, ringPointOf } from '../../control/index.ts';
import type { FileFacts } from '../peek-file.ts';
import type { Primary } from './lease.ts';
import { isPassing, notReady } from './passing.ts';
import type { Routes } from './routes.ts';

const WHAT = 'the list of files';

/** By name, as `PointListing`. @throws FILES_UNREACHABLE */
export async function listFiles(
  routes: Routes,
  prefix: string,
): Promise<ReadonlyMap<string, FileFacts | null>> {
  const { clock, limits } = routes;
  const deadline = clock.now() + limits.patienceMs;
  const missing = new Set(Array.from({ length: RING_POINTS }, (_, point) => point));
  const files = new Map<string, FileFacts | null>();
  for (let tries = 0; ; tries++) {
    const trouble = await askAll(routes, { prefix, missing, files, deadline });
    if (missing.size === 0) return files;
    if (clock.now() >= deadline) throw routes.unreachable(WHAT, limits.patienceMs, trouble);
    const [point] = missing;
    await routes.pause(point, tries, { deadline });
  }
}

interface Round {
  readonly prefix: string;
  readonly missing: Set<number>;
  readonly files: Map<string, FileFacts | null>;
  readonly deadline: number;
}

/** Requests the missing points; returns the reason why some may still be missing. */
async function askAll(routes: Routes, round: Round): Promise<unknown> {
  let trouble: unknown = notReady(WHAT, `${round.missing.size} ring points have moved`);
  const primaries = new Map<string, { readonly primary: Primary; readonly point: number }>();
  let absent: string | null = null;
  for (const point of round.missing) {
    const found = routes.findPrimary(point);
    if (typeof found === 'string') absent = found;
    else primaries.set(found.store, { primary: found, point });
  }
  if (absent !== null) trouble = notReady(WHAT, absent);
  const asked = [...primaries.values()].map(async ({ primary, point }) => {
    try {
      await askOne(routes, round, { address: primary.address, point });
    } catch (error) {
      if (!isPassing(error)) throw error;
      trouble = error;
    }
  });
  await Promise.all(asked);
  return trouble;
}

async function askOne(
  routes: Routes,
  { prefix, missing, files, deadline }: Round,
  { address, point }: { readonly address: string | null; readonly point: number },
): Promise<void> {
  const lease = routes.begin(WHAT, { deadline, point });
  try {
    const access = await lease.within(routes.accessTo(address, lease.signal));
    const found = await lease.within(access.listing(prefix, lease.signal));
    const answered = new Set<number>();
    for (const each of found.points) {
      const known = routes.newest(each.point);
      if (each.version >= known && missing.has(each.point)) answered.add(each.point);
    }
    for (const [name, facts] of found.files) {
      if (answered.has(ringPointOf(name))) files.set(name, facts);
    }
    for (const each of answered) missing.delete(each);
  } finally {
    lease.end();
  }
}
