/** The tables of a mirror for its card, with the figures of `rainstorm status JOB`. */
import { lagText } from '../core/index.ts';
import { tablesByUrgency } from '../health/index.ts';
import { describeCopiedRows, type JobView } from '../leader/index.ts';
import type { MirrorRow } from './view.ts';

export function mirrorRows({ tables = [] }: JobView): MirrorRow[] {
  return tablesByUrgency(tables).map(({ name, state, lagMs, copy, reason = '' }) => ({
    name,
    state,
    lag: lagMs === undefined ? '' : measuredLagText(lagMs),
    copied: copy === undefined ? '' : describeCopiedRows(copy),
    reason: reason.split('\n', 1)[0],
  }));
}

function measuredLagText(lagMs: number): string {
  return lagMs === 0 ? '0 s' : lagText(lagMs);
}
