import { machineMemory } from '../../core/index.ts';
import {
  isBundled,
  isScanningPart,
  type JobPlan,
  queriesOf,
  stageOf,
  stageSpecOf,
} from '../../job/index.ts';

/** A query absorbs up to 28 MiB at once (`hosts/combining.py`), and the next 28 must be waiting by then. */
const QUERY_SCALE = 9;
/** Each step of that scale holds about 40 MiB in the source, the inbox and the process, so a small machine has fewer. */
const MACHINE_BYTES_PER_STEP = 384 * 2 ** 20;

/** A scanning task runs a statement for each range and each of its receivers, so its ranges grow with that scale. */
const SCANNED_RANGE_BYTES = { base: 3 * 2 ** 20, perStep: 2 ** 20 };
/** The usual window of a source holds two ranges of this size for each reader. */
const USUAL_RANGE_BYTES = 2 * 2 ** 20;

function queryScale(): number {
  return Math.max(1, Math.min(QUERY_SCALE, Math.floor(machineMemory() / MACHINE_BYTES_PER_STEP)));
}

/** A small machine has no room for large ranges, nor for the buffers that a source discards while it scans them. */
export function hasRoomForRanges(): boolean {
  return queryScale() > 1;
}

export function scannedRangeBytes(): number {
  return SCANNED_RANGE_BYTES.base + queryScale() * SCANNED_RANGE_BYTES.perStep;
}

/** How many times the usual number of bytes may be on their way to the operator of `stage`. */
export function windowScale(plan: JobPlan, stage: number): number {
  const spec = stageSpecOf(plan, stage);
  if (spec.part?.mode === 'replicated') return spec.processes; // each works on one batch, and needs the next
  return queriesOf(plan.spec, spec).length > 0 ? queryScale() : 1;
}

/** The same for all that a source has on its way to `stage`. Each task of a bundled stage needs work of its own. */
export function sourceScale(plan: JobPlan, stage: number): number {
  if (!isBundled(plan, stage)) return windowScale(plan, stage);
  const isScanning = isScanningPart(stageSpecOf(plan, stage).part);
  const rangeScale = isScanning ? scannedRangeBytes() / USUAL_RANGE_BYTES : 1;
  return (rangeScale * stageOf(plan, stage).tasks) / 2;
}

/**
 * The same for the stage's inbox, whose producers share it equally. A query gets twice its window, so that the
 * larger table of a join can fill that window alone.
 */
export function inboxScale(plan: JobPlan, stage: number): number {
  const scale = windowScale(plan, stage);
  return queriesOf(plan.spec, stageSpecOf(plan, stage)).length > 0 ? 2 * scale : scale;
}
