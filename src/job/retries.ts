/**
 * Dead letters that are taken in again, and what that means to each task of the job. Pure.
 *
 *   retries = *( entry LF )                         ; JSON, one for each `rainstorm dlq retry`
 *   entry   = { "letters": [+ [first, last]],       ; by their numbers in the dead letter file, from 1
 *               "of": n,                            ; dead letters that there were
 *               "stages": [+ stage],
 *               ? "resent": { + "stage": n },                   ; results that the sink of the stage rejected
 *               "tasks": { * "stage/index": [epoch, n] } }      ; newest attempt, letters for the task
 *
 * Invariants
 *   R1  An entry is written while the job rests, and takes effect when the control log says so (`job-reopen`).
 *       Until then no attempt begins. So an entry concerns exactly the attempts with a higher epoch than it
 *       has, and all tasks of the job agree about it.
 *   R2  To a task its letters are one more producer, behind those that the plan has. They are numbered in the
 *       order of the entries, and within one in that of the file. Both only grow, so a letter keeps its number.
 *       The log of the task says how far it has consumed them, as for any other producer: that makes it once.
 *   R3  The stages of an entry are those at which its letters died, and all behind them. Their tasks had
 *       perhaps ended. To each of them those of its producers that are of these stages have not ended any
 *       more, nor has its own operator. Other producers have.
 *   R4  An attempt from before the entry, which may still live somewhere, is fenced by the consumers of its
 *       task: it would say once more that the task has ended.
 *   R5  A letter is in one entry at most. What fails again is another letter.
 *   R6  A result that a sink rejected goes to no operator. The leader appends it to the sink's output log
 *       before the entry takes effect, and the tasks of that stage start again to deliver it.
 */
import { type DeadLetterLine, jsonLines } from './dead-letter.ts';
import { type Attempt, consumersOf, type JobPlan, type TaskRef } from './job-plan.ts';
import { type JobSink, sinksOf } from './job-sinks.ts';

/** Numbers of dead letters, rising. */
export type LetterRanges = readonly (readonly [first: number, last: number])[];

export interface RetryEntry {
  readonly letters: LetterRanges;
  readonly of: number;
  readonly stages: readonly number[];
  readonly resent?: Readonly<Record<string, number>>;
  readonly tasks: Readonly<Record<string, readonly [epoch: number, letters: number]>>;
}

/** A dead letter and its number. */
export interface NumberedLetter {
  readonly number: number;
  readonly letter: DeadLetterLine;
}

/** The entries in the bytes of a file `retries`, oldest first. */
export async function readRetries(pieces: AsyncIterable<Uint8Array>): Promise<RetryEntry[]> {
  const entries: RetryEntry[] = [];
  for await (const entry of jsonLines<RetryEntry>(pieces)) entries.push(entry);
  return entries;
}

/** True when letter `number` is in one of `entries`. */
export function isRetried(
  entries: readonly Pick<RetryEntry, 'letters'>[],
  number: number,
): boolean {
  return entries.some(({ letters }) =>
    letters.some(([first, last]) => first <= number && number <= last),
  );
}

export interface RetryQuestion {
  readonly plan: JobPlan;
  /** by rising numbers */
  readonly letters: readonly Pick<NumberedLetter, 'number' | 'letter'>[];
  /** dead letters that there are */
  readonly of: number;
  /** the newest attempt of a task; 0 when there was none */
  readonly epochOf: (task: TaskRef) => number;
}

/** The entry by which `letters` are taken in again. */
export function makeRetry({ plan, letters, of, epochOf }: RetryQuestion): RetryEntry {
  const ranges: [number, number][] = [];
  const counts = new Map<string, number>();
  const died = new Set<number>();
  const resent: Record<string, number> = {};
  for (const { number, letter } of letters) {
    addToRanges(ranges, number);
    const sink = rejectingSink(plan, letter);
    if (sink !== undefined) {
      resent[sink.stage] = (resent[sink.stage] ?? 0) + 1;
      continue;
    }
    const stage = stageNamed(plan, letter.stage);
    died.add(stage);
    const key = keyOf({ stage, index: letter.task });
    counts.set(key, (counts.get(key) ?? 0) + 1);
  }
  const stages = stagesBehind(plan, died);
  const tasks = plan.tasks
    .filter(({ stage }) => stages.includes(stage))
    .map((task): [string, readonly [number, number]] => {
      return [keyOf(task), [epochOf(task), counts.get(keyOf(task)) ?? 0]];
    });
  const entry = { letters: ranges, of, stages, tasks: Object.fromEntries(tasks) };
  return Object.keys(resent).length === 0 ? entry : { ...entry, resent };
}

/** The sink that rejected `letter`, whose id is a URL and a number; undefined if two sinks have that URL. */
export function rejectingSink(
  plan: JobPlan,
  { stage, id }: Pick<DeadLetterLine, 'stage' | 'id'>,
): JobSink | undefined {
  if (stage !== 'sink') return undefined;
  const found = sinksOf(plan).filter(({ sink }) => sink.file === id.slice(0, id.lastIndexOf(':')));
  return found.length === 1 ? found[0] : undefined;
}

/** Adds a number that is higher than all of `ranges`. */
export function addToRanges(ranges: [number, number][], number: number): void {
  const last = ranges.at(-1);
  if (last !== undefined && last[1] === number - 1) last[1] = number;
  else ranges.push([number, number]);
}

/** The number of the stage called `name`; -1 when there is none. */
export function stageNamed({ stages }: Pick<JobPlan, 'stages'>, name: string): number {
  return stages.findIndex((stage) => stage.index > 0 && stage.name === name);
}

/** `stages` and all that get anything of theirs, rising. */
function stagesBehind(plan: JobPlan, stages: Iterable<number>): number[] {
  const found = new Set(stages);
  for (const stage of found) for (const consumer of consumersOf(plan, stage)) found.add(consumer);
  return [...found].sort((a, b) => a - b);
}

function keyOf({ stage, index }: Pick<TaskRef, 'stage' | 'index'>): string {
  return `${stage}/${index}`;
}

/** The letters of an entry that one task is given. */
export interface RetryShare {
  readonly first: number;
  readonly count: number;
  readonly entry: RetryEntry;
}

/** What the retries of a job mean to one attempt of a task. */
export class TaskRetries {
  readonly #own: readonly { readonly number: number; readonly entry: RetryEntry }[];
  readonly #key: string;

  /** @param entries all of the job */
  constructor(entries: readonly RetryEntry[], attempt: Omit<Attempt, 'job'>) {
    this.#key = keyOf(attempt);
    this.#own = entries
      .map((entry, i) => ({ number: i + 1, entry }))
      .filter(({ entry }) => {
        const [epoch] = entry.tasks[this.#key] ?? [0];
        return epoch > 0 && attempt.epoch > epoch; // R1; what never began has nothing to begin again
      });
  }

  /** The number of the newest entry that concerns the stage; 0 when there is none. */
  get newest(): number {
    return this.#own.at(-1)?.number ?? 0;
  }

  /** How many letters the task is given, by all entries together. */
  get letters(): number {
    return this.#own.reduce((sum, { entry }) => sum + entry.tasks[this.#key][1], 0);
  }

  /** The entries that have letters for the task: how many, and the number of the first one (R2). */
  get shares(): readonly RetryShare[] {
    let first = 1;
    return this.#own.flatMap(({ entry }) => {
      const [, count] = entry.tasks[this.#key];
      const share = { first, count, entry };
      first += count;
      return count === 0 ? [] : [share];
    });
  }

  /** True when `stage` takes inputs in again by an entry behind number `since` (R3). */
  reopens(stage: number, since: number): boolean {
    return this.#own.some(({ number, entry }) => number > since && entry.stages.includes(stage));
  }

  /** The least epoch of an attempt of `task` that may be heard (R4). */
  leastEpoch(task: Pick<TaskRef, 'stage' | 'index'>): number {
    const epochs = this.#own.map(({ entry }) => entry.tasks[keyOf(task)]?.[0] ?? -1);
    return Math.max(-1, ...epochs) + 1;
  }
}
