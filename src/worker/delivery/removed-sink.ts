/**
 * Lets the task of a sink that an edit has removed deliver its last results, and then marks the sink as drained. Later
 * attempts leave the external system alone, so the user may drop the table or the topic.
 */
import { lengthOf } from '../../hydfs/index.ts';
import {
  drainedFileName,
  drainedShareFileName,
  hasOwnLogs,
  type JobSink,
  sinkAt,
  tasksOf,
  writesRemovedSink,
  writtenBy,
} from '../../job/index.ts';
import type { PortEvents } from '../channels/output-port.ts';
import type { TaskContext } from '../tasks/task-context.ts';
import { ExternalSink } from './external-sink.ts';
import { FormerLog } from './former-log.ts';
import type { TaskSink } from './task-sink.ts';

/** Null unless the task has to do more for a sink than append to its output log. @throws FENCED */
export async function openTaskSink(
  context: TaskContext,
  events: PortEvents,
): Promise<TaskSink | null> {
  const { plan, attempt, services } = context;
  if (!writesRemovedSink(plan.spec, attempt.stage))
    return (await ExternalSink.open(context, events)) ?? FormerLog.open(context, events);
  const output = writtenBy(sinkAt(plan, attempt.stage), attempt.index);
  if ((await lengthOf(services.fs, drainedFileName(output))) !== null) return null;
  const external = output.sink.removed?.isAbandoned
    ? null
    : await ExternalSink.open(context, events);
  return new DrainingSink(external, () => markDrained(context, output), events);
}

/** If tasks share the log, the last of them to end marks it. */
async function markDrained(
  { plan, attempt, services: { fs } }: TaskContext,
  output: JobSink,
): Promise<void> {
  const sharing = hasOwnLogs(output) ? [] : tasksOf(plan, attempt.stage);
  if (sharing.length > 1) {
    await fs.create(drainedShareFileName(output, attempt.index), plan.id);
    for (const { index } of sharing) {
      if ((await lengthOf(fs, drainedShareFileName(output, index))) === null) return;
    }
  }
  await fs.create(drainedFileName(output), plan.id);
}

class DrainingSink implements TaskSink {
  /** What is left for it is bounded, and must not hold up the other sinks. */
  readonly isBacklogged = false;
  readonly #external: TaskSink | null;
  readonly #mark: () => Promise<unknown>;
  readonly #events: PortEvents;
  #marking: Promise<void> | null = null;
  #isMarked = false;

  constructor(external: TaskSink | null, mark: () => Promise<unknown>, events: PortEvents) {
    this.#external = external;
    this.#mark = mark;
    this.#events = events;
  }

  get dueAt(): number | null {
    return this.#external?.dueAt ?? null;
  }

  get warnings(): number {
    return this.#external?.warnings ?? 0;
  }

  get counts(): TaskSink['counts'] {
    return this.#external?.counts ?? {};
  }

  committed(): void {
    this.#external?.committed();
  }

  end(counts: { readonly dead?: number }): boolean {
    if (this.#external?.end(counts) === false) return false;
    this.#marking ??= this.#mark().then(() => {
      this.#isMarked = true;
      this.#events.progressed();
    }, this.#events.broken);
    return this.#isMarked;
  }

  pause(): boolean {
    return this.#external?.pause() ?? true;
  }

  async close(): Promise<void> {
    await Promise.all([this.#external?.close(), this.#marking]);
  }
}
