/** The two steps in which a stage task pauses (T7 of `stage-task.ts`). */
import type { Clock } from '../../core/index.ts';
import type { Live } from './live-stage.ts';
import type { TaskLife } from './task-life.ts';

/** How long a paused task keeps processing queued input, and then awaits its operator (T7). */
const DRAIN_MS = 500;
const GIVEN_MS = 1000;

export class StagePause {
  #step: 'none' | 'draining' | 'waiting' = 'none';

  get hasBegun(): boolean {
    return this.#step !== 'none';
  }

  get allowsInput(): boolean {
    return this.#step !== 'waiting';
  }

  /** Processes queued input briefly, then awaits only the submitted batches (T7). */
  begin(clock: Clock, life: TaskLife<Live>, resume: () => void): void {
    if (this.hasBegun) return;
    this.#step = 'draining';
    const timer = clock.timer(DRAIN_MS, () => {
      this.#step = 'waiting';
      resume();
    });
    life.own(() => timer.cancel());
    life.drainWithin(clock, DRAIN_MS + GIVEN_MS);
  }
}
