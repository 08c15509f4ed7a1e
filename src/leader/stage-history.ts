/** The recent load samples of a stage, from which `stage-watch.ts` decides how many tasks it needs. */
import type { ScaleMemory } from './autoscale.ts';

export interface Look {
  readonly at: number;
  readonly rate: number;
  /** For each task, the milliseconds in which its operator had something to do since the attempt began. */
  readonly busy: readonly number[];
}

/** What the leader has seen of a stage. */
export interface StageWatch {
  /** Oldest first. */
  readonly looks: readonly Look[];
  readonly memory: ScaleMemory;
  /** The time of the last look, and the sum of the epochs of the job's tasks then. */
  readonly at: number;
  readonly epochs: number;
  /** The last time that the job was disturbed. */
  readonly pause: Pause | null;
}

export interface Pause {
  readonly from: number;
  readonly to: number;
}
