/**
 * Performs the reads of a source task. `source-task.ts` decides when to read.
 *
 * One step asks the source for as many records as the rate limit allows, and has one of four
 * results:
 *
 *   records      They are sent to the consumers.
 *   waiting      A followed source has nothing now. Wait until more arrives or a clock tick is due.
 *   unfinished   The last record is still being written, so the task ends the stream before it.
 *   (otherwise)  The source has ended.
 */
import type { Timer } from '../../core/index.ts';
import type { TaskContext } from '../tasks/task-context.ts';
import type { TaskLife } from '../tasks/task-life.ts';
import type { SourceMeter } from './source-meter.ts';
import type { SourceSide } from './source-side.ts';

interface ReadingTask {
  readonly life: TaskLife<SourceSide>;
  readonly meter: SourceMeter;
  /** Called when there may be something to read again. */
  readonly resume: () => void;
}

export class ReadSteps {
  /** Nothing more is read: the source has ended, or the task has logged a stop. */
  hasEnded = false;
  /** The source has been read to its end once, so earlier attempts cannot have read more. */
  sawEnd = false;
  /** What would be the last record is still being written. */
  isUnfinished = false;
  readonly #context: TaskContext;
  readonly #task: ReadingTask;
  /** The source has nothing to read now, and will call `arrived` when it has. */
  #isWaiting = false;
  /** More has arrived during `take`, so a result of `waiting` may be out of date. */
  #hasArrived = false;
  /** Runs until the rate limit allows the next record. */
  #pacingTimer: Timer | null = null;
  /** Asks a waiting source again, for a clock tick. */
  #tickTimer: Timer | null = null;

  constructor(context: TaskContext, task: ReadingTask) {
    this.#context = context;
    this.#task = task;
  }

  /** Whether the next record has yet to arrive, or is not due. */
  get mustWait(): boolean {
    return this.#isWaiting || this.#pacingTimer !== null;
  }

  /** Ties the timers to the life of the attempt. */
  start(): void {
    this.#task.life.own(() => this.#pacingTimer?.cancel());
    this.#task.life.own(() => this.#tickTimer?.cancel());
  }

  arrived(): void {
    this.#hasArrived = true;
    this.#isWaiting = false;
    this.#task.resume();
  }

  stopPacing(): void {
    this.#pacingTimer?.cancel();
    this.#pacingTimer = null;
  }

  /** Reads and sends at most `room` records, or starts to wait if there are none. */
  async step(live: SourceSide, room: number): Promise<void> {
    const { source, log, pacer } = live;
    const due = pacer.due();
    if (due === 0) return this.#wakeIn(pacer.wait());
    const recordsMax = Math.min(due, room, live.recordsAlike, await this.#reservedRecords(live));
    this.#tickTimer?.cancel();
    // The clocks note the time before the read: its result says nothing about what arrives later.
    for (const notices of live.marks.notices) notices.asking(this.#context.services.clock.wall());
    live.clock?.asking();
    this.#hasArrived = false;
    const unreadSince = live.lag?.unreadSince ?? 0;
    const step = await source.take(log.current.line, recordsMax);
    if (this.#task.life.phase.kind !== 'running') return;
    if (step.kind === 'records') live.send(step);
    live.sendClock(live.clock?.after(step));
    live.lag?.took(step, unreadSince);
    live.wasRead(step, unreadSince);
    if (step.kind === 'records') {
      this.#task.meter.countRead(live);
      return pacer.emitted(step.count);
    }
    if (step.kind === 'waiting') {
      live.sendMarkers();
      // A blocked source waits for its consumers' read hints, so it has not reached its end.
      if (source.splits?.isBlocked === true) return;
    }
    this.sawEnd = true;
    this.#task.meter.sawEnd();
    if (step.kind === 'waiting') this.#wait(live);
    else if (step.kind === 'unfinished') this.isUnfinished = true;
    else this.hasEnded = true;
  }

  /** Waits for more input, but only until the next clock tick is due. */
  #wait({ marks, clock }: SourceSide): void {
    this.#isWaiting = !this.#hasArrived;
    const delaysMs = [...marks.notices, clock].flatMap((ticker) => ticker?.tickInMs ?? []);
    if (delaysMs.length === 0) return;
    this.#tickTimer = this.#context.services.clock.timer(Math.min(...delaysMs), () =>
      this.arrived(),
    );
  }

  /** An at-least-once source may read only as far as it has logged (F5 of `source-task.ts`). */
  async #reservedRecords({ log }: SourceSide): Promise<number> {
    const { plan, services } = this.#context;
    return plan.spec.exactlyOnce ? Number.MAX_SAFE_INTEGER : log.reserved(services.clock.now());
  }

  #wakeIn(delayMs: number): void {
    this.#pacingTimer = this.#context.services.clock.timer(delayMs, () => {
      this.#pacingTimer = null;
      this.#task.resume();
    });
  }
}
