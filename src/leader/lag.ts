/** How far the results of a followed job trail the commits of its sources. */
import { taskKey } from '../control/index.ts';
import { ageInStage } from './record-ages.ts';
import type { JobRun } from './state.ts';

export interface LagView {
  /**
   * The age of the oldest change whose results have not reached their sink; 0 if there is none.
   * Absent if that is not known: the job follows no source, or one of them is starting or
   * unreachable.
   */
  readonly lagMs?: number;
  /** The lag that its queries may have; absent without a query on followed input. */
  readonly freshnessMs?: number;
}

export function viewLag({ plan, attempts }: JobRun): LagView {
  const gauges = [...attempts.values()].map(({ gauge }) => gauge);
  const sources = plan.spec.sources.flatMap(({ follow, readBy }, index) =>
    follow ? [attempts.get(taskKey(0, readBy ?? index))?.gauge] : [],
  );
  const reading = sources.filter((gauge) => gauge !== undefined);
  let lagMs = 0;
  for (const gauge of gauges) {
    for (const view of gauge.views ?? []) lagMs = Math.max(lagMs, view.lagMs);
    const { waitingMs = 0 } = gauge.lag ?? {};
    const ageMs = reading.includes(gauge) ? waitingMs : ageInStage(gauge, waitingMs, reading);
    lagMs = Math.max(lagMs, ageMs);
  }
  const allSourcesReport = sources.every((gauge) => gauge?.lag && gauge.outage === null);
  const isKnown = sources.length > 0 && (allSourcesReport || lagMs > 0);
  const freshnessMs = gauges.find(({ lag }) => lag?.freshnessMs !== undefined)?.lag?.freshnessMs;
  return { ...(isKnown && { lagMs }), ...(freshnessMs !== undefined && { freshnessMs }) };
}
