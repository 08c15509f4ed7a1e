/**
 * Notes how far the input of a stage task has turned into output, for `delivery-trace.ts`.
 *
 * Invariants
 * N1  The results of the input up to `consumed` are among the outputs up to `placed`, and both are
 *     durable. Input that has only changed the state, such as that of an open window, has no results.
 * N2  Nothing is noted while a query has taken input whose results it has yet to emit.
 * N3  A last stage notes its input only when the output log of its sink has the results.
 */
import { acknowledgingSources } from '../../connectors/index.ts';
import { sleep } from '../../core/index.ts';
import {
  consumerTasks,
  isLastStage,
  type JobPlan,
  passedFileName,
  type TaskRef,
} from '../../job/index.ts';
import type { OutputPort, PortEvents } from '../channels/output-port.ts';
import type { ConsumedInput, StagedOutput } from '../commits/staged-batch.ts';
import { producerTasks } from '../tasks/producers.ts';
import type { TaskContext, TaskServices } from '../tasks/task-context.ts';
import { NOTE_MS, writeNote } from './notes.ts';

/** Sequence numbers by `noteKey` of the task at the other end, because an edit may renumber the channels. */
export type Sequences = Readonly<Record<string, number>>;

export interface StageNote {
  readonly consumed: Sequences;
  readonly placed: Sequences;
}

export function noteKey({ stage, index }: TaskRef): string {
  return `${stage}/${index}`;
}

/** Whether a source learns its delivered position while the job runs. A job that follows nothing may still start over. */
export function tracksDelivery(plan: Pick<JobPlan, 'id' | 'spec'>): boolean {
  return plan.spec.sources.some(({ follow }) => follow) && acknowledgingSources(plan).length > 0;
}

type Context = Pick<TaskContext, 'plan' | 'attempt'> & {
  readonly services: Pick<TaskServices, 'fs' | 'clock'>;
};

interface Recovered {
  readonly committedSeqs: readonly number[];
  readonly ports: readonly OutputPort[];
}

interface Numbers {
  readonly consumed: readonly number[];
  readonly placed: readonly number[];
}

export class StageNotes {
  readonly #context: Context;
  readonly #events: PortEvents;
  readonly #ports: readonly OutputPort[];
  /** What is durable, by producer and by port. */
  readonly #consumed: number[];
  readonly #placed: number[];
  readonly #closed = new AbortController();
  /** Ends the pause between two notes. */
  readonly #hurried = new AbortController();
  /** The newest numbers that may be noted, until they have been. */
  #due: Numbers | null = null;
  #writing: Promise<void> | null = null;
  /** Whether the operator has emitted the results of all committed input (N2). */
  #hasEmitted = false;

  /** Null if no source needs the notes. Without `exactlyOnce`, a source's own acknowledgements say as much. */
  static of(context: Context, recovered: Recovered, events: PortEvents): StageNotes | null {
    const { plan } = context;
    const isNeeded = plan.spec.exactlyOnce && tracksDelivery(plan);
    return isNeeded ? new StageNotes(context, recovered, events) : null;
  }

  private constructor(context: Context, recovered: Recovered, events: PortEvents) {
    this.#context = context;
    this.#events = events;
    this.#ports = recovered.ports;
    this.#consumed = [...recovered.committedSeqs];
    this.#placed = recovered.ports.map((port) => port.placedSeq);
  }

  /** @param hasEmitted null for a batch that the operator has not seen */
  committed(
    inputs: readonly ConsumedInput[],
    outputs: readonly StagedOutput[],
    hasEmitted: boolean | null,
  ): void {
    for (const { producer, lastSeq } of inputs) this.#consumed[producer] = lastSeq;
    for (const { port, count } of outputs) {
      if (port < this.#ports.length) this.#placed[port] += this.#ports[port].numbersFor(count);
    }
    this.#hasEmitted = hasEmitted ?? this.#hasEmitted;
    if (!this.#hasEmitted) return;
    this.#due = { consumed: [...this.#consumed], placed: [...this.#placed] };
    this.#writing ??= this.#writeWhileDue().catch(this.#events.broken);
  }

  /** For a task that comes to rest. True once the last note is written; `progressed` is called then. */
  flush(): boolean {
    this.#hurried.abort();
    return this.#due === null;
  }

  async close(): Promise<void> {
    this.#closed.abort();
    this.#hurried.abort();
    await this.#writing;
  }

  async #writeWhileDue(): Promise<void> {
    const { attempt, services } = this.#context;
    const { signal } = this.#closed;
    do {
      await sleep(services.clock, NOTE_MS, this.#hurried.signal);
      const due = this.#due;
      if (due === null) break;
      while (!signal.aborted && !this.#isInOutputLog(due))
        await sleep(services.clock, NOTE_MS, signal);
      if (signal.aborted) return;
      await writeNote(services.fs, passedFileName(attempt), this.#noteOf(due));
      if (this.#due === due) this.#due = null;
    } while (this.#due !== null);
    this.#writing = null;
    this.#events.progressed();
  }

  /** True for any stage but the last, whose only port is its sink (N3). */
  #isInOutputLog({ placed }: Numbers): boolean {
    const { plan, attempt } = this.#context;
    if (!isLastStage(plan, attempt.stage)) return true;
    return this.#ports.every((port, i) => port.ackedSeq >= placed[i]);
  }

  #noteOf({ consumed, placed }: Numbers): StageNote {
    const { plan, attempt } = this.#context;
    return {
      consumed: sequencesOf(producerTasks(plan, attempt.stage), consumed),
      placed: sequencesOf(consumerTasks(plan, attempt.stage), placed),
    };
  }
}

export function sequencesOf(tasks: readonly TaskRef[], seqs: readonly number[]): Sequences {
  return Object.fromEntries(tasks.map((task, i) => [noteKey(task), seqs[i] ?? 0]));
}
