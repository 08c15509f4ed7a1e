/**
 * Follows the records before one position of a source through the job, until their results have
 * reached every sink.
 *
 *   source placed 90 ─▶ a task notes "consumed 95, placed 40" ─▶ the last task notes "consumed 40"
 *                    ─▶ the output log is 7000 bytes long ─▶ the sink has taken 7000 bytes
 *
 * Each step fixes the goal of the next one, so a trace ends although the job never comes to rest. A
 * goal may cover later records too. That delays the answer, but never makes it wrong.
 */
import { destinationFileName, locateSink } from '../../connectors/index.ts';
import { lengthOf } from '../../hydfs/index.ts';
import {
  consumerTasks,
  exportedFileName,
  isRemovedStage,
  type JobPlan,
  type JobSink,
  outputFileName,
  passedFileName,
  sinksOf,
  type TaskRef,
  tasksOf,
  topologicalOrder,
  writersOf,
  writtenOutputFileName,
} from '../../job/index.ts';
import { readDelivery } from '../delivery/delivery-log.ts';
import { type NoteFiles, readNote } from './notes.ts';
import { noteKey, type Sequences, type StageNote, sequencesOf } from './stage-notes.ts';

/** The note of the process that writes an output file or stdout. */
export interface WrittenNote {
  /** The file durably holds the results up to this offset of the output log. */
  readonly written: number;
}

export class DeliveryTrace {
  readonly #fs: NoteFiles;
  readonly #plan: JobPlan;
  /** The tasks that have not passed the records on yet, producers first. */
  readonly #tasks: TaskRef[];
  /** By each task that has: the outputs that hold the results. */
  readonly #placed = new Map<string, Sequences>();
  /** The output logs that have undelivered results, with their lengths; null until all tasks have passed. */
  #sinks: { readonly output: JobSink; readonly length: number }[] | null = null;

  /**
   * @param placed by consumer, the last sequence number before the position. Without `exactlyOnce`,
   *   the consumers must have acknowledged them, which they do when the output logs have the results.
   */
  constructor(fs: NoteFiles, plan: JobPlan, source: TaskRef, placed: readonly number[]) {
    this.#fs = fs;
    this.#plan = plan;
    const stages = topologicalOrder(plan).filter(
      (stage) => stage > 0 && !isRemovedStage(plan.spec, stage),
    );
    this.#tasks = plan.spec.exactlyOnce ? stages.flatMap((stage) => tasksOf(plan, stage)) : [];
    this.#placed.set(noteKey(source), sequencesOf(consumerTasks(plan, source.stage), placed));
  }

  /** Follows the records as far as they have got. True if every sink has their results. */
  async advance(): Promise<boolean> {
    while (this.#tasks.length > 0) {
      if (!(await this.#hasPassed(this.#tasks[0]))) return false;
      this.#tasks.shift();
    }
    this.#sinks ??= await Promise.all(
      this.#reachedSinks()
        .flatMap(writersOf)
        .map(async (output) => {
          return { output, length: await loggedBytes(this.#fs, output) };
        }),
    );
    while (this.#sinks.length > 0) {
      const [{ output, length }] = this.#sinks;
      if (!(await hasTaken(this.#fs, output, length))) return false;
      this.#sinks.shift();
    }
    return true;
  }

  async #hasPassed(task: TaskRef): Promise<boolean> {
    const key = noteKey(task);
    const awaited = [...this.#placed].filter(([, placed]) => (placed[key] ?? 0) > 0);
    if (awaited.length === 0) return true;
    const note = await readNote<StageNote>(this.#fs, passedFileName(task));
    if (note === null) return false;
    if (awaited.some(([from, placed]) => (note.consumed[from] ?? 0) < placed[key])) return false;
    this.#placed.set(key, note.placed);
    return true;
  }

  /** The sinks that the records may have results for. */
  #reachedSinks(): JobSink[] {
    const plan = this.#plan;
    if (!plan.spec.exactlyOnce) return sinksOf(plan);
    return sinksOf(plan).filter(({ stage }) =>
      tasksOf(plan, stage).some((task) => this.#placed.has(noteKey(task))),
    );
  }
}

/** Whether a sink has taken all results that its output logs have now. */
export async function hasTakenAll(fs: NoteFiles, output: JobSink): Promise<boolean> {
  const taken = await Promise.all(writersOf(output).map((writer) => hasTakenLog(fs, writer)));
  return !taken.includes(false);
}

/** The same for the log of one of its writers. */
export async function hasTakenLog(fs: NoteFiles, output: JobSink): Promise<boolean> {
  return hasTaken(fs, output, await loggedBytes(fs, output));
}

async function loggedBytes(fs: NoteFiles, output: JobSink): Promise<number> {
  return (await lengthOf(fs, outputFileName(output))) ?? 0;
}

/** Whether a sink has the results in the first `length` bytes of its output log. */
async function hasTaken(fs: NoteFiles, output: JobSink, length: number): Promise<boolean> {
  if (length === 0 || isOwnLog(output)) return true;
  if (output.sink.connector !== undefined)
    return (await readDelivery(fs, output)).delivered >= length;
  const note = await readNote<WrittenNote>(fs, writtenOutputFileName(output));
  return (note?.written ?? 0) >= length || (await lengthOf(fs, exportedFileName(output))) !== null;
}

/** Tasks append to some HyDFS files themselves, and a cluster keeps the results for stdout for any client. */
function isOwnLog(output: JobSink): boolean {
  if (destinationFileName(output) !== outputFileName(output)) return true;
  return locateSink(output).kind === 'pipe' && output.spec.names === 'hydfs';
}
