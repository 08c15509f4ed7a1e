/** The resources of a running attempt of a stage task, and what they are doing. */
import type { Operator } from '../../operator/index.ts';
import type { Inbox } from '../channels/inbox.ts';
import type { Doing } from '../counts.ts';
import type { Pipeline } from './pipeline.ts';
import type { StageSlots } from './stage-slots.ts';
import type { TaskOutputs } from './task-outputs.ts';

export interface Live {
  readonly inbox: Inbox;
  readonly outputs: TaskOutputs;
  readonly operator: Operator | null;
  readonly pipeline: Pipeline | null;
  readonly slots: StageSlots;
}

export function doingOf({ inbox, pipeline }: Live, isBackpressured: () => boolean): Doing {
  if (pipeline?.isOperating) return 'working';
  if (!inbox.empty && isBackpressured()) return 'heldBack';
  return pipeline?.idle === false ? 'syncing' : 'waiting';
}
