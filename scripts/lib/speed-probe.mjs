/**
 * Measures the speed of this machine, so that processor times of different machines can be compared. A run repeats the
 * probe after each test file, under the same load as the tests.
 */
import { deflateSync } from 'node:zlib';

/** What the probe takes on the reference machine (test/README.md). */
export const REFERENCE_SECONDS = 0.004;

const ROWS = Array.from({ length: 3000 }, (_, id) => ({ id, key: `k${(id * 7919) % 1009}` }));

/** The processor time of a fixed piece of work. It is native code, and so needs no warm-up. */
export function probeSeconds() {
  const before = process.cpuUsage();
  deflateSync(JSON.stringify(structuredClone(ROWS)));
  const { user, system } = process.cpuUsage(before);
  return (user + system) / 1e6;
}

/** How many times slower than the reference machine a run with these events was. */
export function slownessOf(events) {
  const probes = events.flatMap((event) => event.probeSeconds ?? []).sort((a, b) => a - b);
  return probes.length === 0 ? 1 : probes[probes.length >> 1] / REFERENCE_SECONDS;
}
