/** Reads a source one step at a time, and sends what it finds. `source-task.ts` decides when, and states the invariants. */
import type { Timer } from '../../core/index.ts';
import type { TaskContext } from '../tasks/task-context.ts';
import type { TaskLife } from '../tasks/task-life.ts';
import type { SourceMeter } from './source-meter.ts';
import type { SourceSide } from './source-side.ts';

interface ReadingTask {
  readonly life: TaskLife<SourceSide>;
  readonly meter: SourceMeter;
  /** There may be something to read again. */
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
  /** More has arrived since `take` was called, so its `waiting` may be out of date. */
  #hasArrived = false;
  /** Runs until the next record is due. */
  #timer: Timer | null = null;
  /** Asks a waiting source again, for a clock tick. */
  #tick: Timer | null = null;

  constructor(context: TaskContext, task: ReadingTask) {
    this.#context = context;
    this.#task = task;
  }

  /** Whether the next record has yet to arrive, or is not due. */
  get mustWait(): boolean {
    return this.#isWaiting || this.#timer !== null;
  }

  /** Ties the timers to the life of the attempt. */
  start(): void {
    this.#task.life.own(() => this.#timer?.cancel());
    this.#task.life.own(() => this.#tick?.cancel());
  }

  arrived(): void {
    this.#hasArrived = true;
    this.#isWaiting = false;
    this.#task.resume();
  }

  stopPacing(): void {
    this.#timer?.cancel();
    this.#timer = null;
  }

  /** One step: wait until a record is due, or send some, or learn that there is none. */
  async step(live: SourceSide, room: number): Promise<void> {
    const { source, log, pacer } = live;
    const due = pacer.due();
    if (due === 0) return this.#wakeIn(pacer.wait());
    const most = Math.min(due, room, live.recordsAlike, await this.#allowed(live));
    this.#tick?.cancel();
    for (const notices of live.marks.notices) notices.asking(this.#context.services.clock.wall());
    live.clock?.asking();
    this.#hasArrived = false;
    const since = live.lag?.unreadSince ?? 0;
    const step = await source.take(log.current.line, most);
    if (this.#task.life.phase.kind !== 'running') return;
    if (step.kind === 'records') live.send(step);
    live.sendClock(live.clock?.after(step));
    live.lag?.took(step, since);
    live.wasRead(step, since);
    if (step.kind === 'records') {
      this.#task.meter.countRead(live);
      return pacer.emitted(step.count);
    }
    if (step.kind === 'waiting') live.sendMarkers();
    if (step.kind === 'waiting' && source.splits?.isBlocked === true) return;
    this.sawEnd = true;
    this.#task.meter.sawEnd();
    if (step.kind === 'waiting') this.#wait(live);
    else if (step.kind === 'unfinished') this.isUnfinished = true;
    else this.hasEnded = true;
  }

  #wait({ marks, clock }: SourceSide): void {
    this.#isWaiting = !this.#hasArrived;
    const delaysMs = [...marks.notices, clock].flatMap((ticker) => ticker?.tickInMs ?? []);
    if (delaysMs.length === 0) return;
    this.#tick = this.#context.services.clock.timer(Math.min(...delaysMs), () => this.arrived());
  }

  /** How many records may be sent now; at-least-once sources need a logged reservation (F5). */
  async #allowed({ log }: SourceSide): Promise<number> {
    const { plan, services } = this.#context;
    return plan.spec.exactlyOnce ? Number.MAX_SAFE_INTEGER : log.reserved(services.clock.now());
  }

  #wakeIn(delayMs: number): void {
    this.#timer = this.#context.services.clock.timer(delayMs, () => {
      this.#timer = null;
      this.#task.resume();
    });
  }
}
