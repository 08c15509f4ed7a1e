/** Decides when a stage task takes no more input, because its consumers or its sink are behind. */
import { feedsElastic } from '../channels/output-slots.ts';
import { QueuePace, sentTo } from '../channels/queue-pace.ts';
import { RoundPace } from '../channels/round-pace.ts';
import type { TaskSink } from '../delivery/external-sink.ts';
import type { TaskContext } from './task-context.ts';
import type { TaskOutputs } from './task-outputs.ts';

/** Unacknowledged output bytes at which the task stops taking input. */
const OUTPUT_BYTES_MAX = 6 * 1024 * 1024;

export class Backpressure {
  readonly #context: TaskContext;
  /** Null if no downstream stage can scale out. */
  readonly #pace: QueuePace | null;
  readonly #rounds: RoundPace | null;

  constructor(context: TaskContext) {
    this.#context = context;
    this.#rounds = RoundPace.of(context.plan, context.attempt.stage);
    this.#pace = this.#rounds === null && feedsElastic(context) ? new QueuePace() : null;
  }

  committed(outputs: TaskOutputs): void {
    this.#rounds?.committed(outputs.ports);
  }

  /** Whether the task must take no input now. */
  holds(outputs: TaskOutputs, external: TaskSink | null): boolean {
    let kept = 0;
    for (const port of outputs.ports) kept += port.keptBytes;
    const { outputBytesMax = OUTPUT_BYTES_MAX } = this.#context.services;
    if (kept > outputBytesMax || external?.isBacklogged === true) return true;
    if (this.#rounds?.isFull(outputs.ports) === true) return true;
    const now = this.#context.services.clock.now();
    return this.#pace !== null && this.#pace.room(sentTo(outputs.ports), now) === 0;
  }
}
