/**
 * How old a record is that waits in a stage.
 *
 * A stage knows only how long its oldest record has waited there. A source knows how old its records
 * were when they left it. The age is the sum of the two, taken at the moment when the wait began:
 * records that left later have had their own wait at the source, which would count twice.
 */

import type { Gauge } from './gauge.ts';

/** Beyond this, every other departure is dropped. */
const DEPARTURES_MAX = 256;
/** A source has reported a departure after this long. Tasks report four times a second. */
const REPORTED_MS = 500;

/** Notes that a source's latest records left it at the age of `ageMs`. */
export function noteDeparture(gauge: Gauge, ageMs: number, at: number): void {
  if (gauge.departures.at(-1)?.ageMs === ageMs) return;
  if (gauge.departures.length >= DEPARTURES_MAX) {
    gauge.departures = gauge.departures.filter((_, i) => i % 2 === 1);
  }
  gauge.departures.push({ at, ageMs });
}

/** The age of the record that had waited in `stage` for `waitingMs` at its latest report. */
export function ageInStage(stage: Gauge, waitingMs: number, sources: readonly Gauge[]): number {
  if (waitingMs === 0) return 0;
  const reportedBy = (stage.reportedAt ?? 0) - waitingMs + REPORTED_MS;
  const latest = sources.flatMap(
    ({ departures }) => departures.findLast(({ at }) => at <= reportedBy) ?? [],
  );
  const newestAt = Math.max(...latest.map(({ at }) => at));
  // A source that was idle then says nothing about this record.
  const active = latest.filter(({ at }) => newestAt - at <= 2 * REPORTED_MS);
  return waitingMs + Math.max(0, ...active.map(({ ageMs }) => ageMs));
}
