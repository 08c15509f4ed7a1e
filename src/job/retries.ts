/**
 * The record of a job's retries of *dead letters* (its failed records), and what each means for a task. Pure.
 *
 *   retries = *( entry LF )                         ; JSON, one for each `rainstorm dlq retry`
 *   entry   = { "letters": [+ [first, last]],       ; by their numbers in the dead letter file, from 1
 *               "of": n,                            ; the number of all dead letters at that time
 *               "stages": [+ stage],
 *               ? "resent": { + "stage": n },                   ; results that the sink of the stage rejected
 *               ? "places": { + "stage": place },               ; for stages with several readers
 *               "tasks": { * "stage/index": [epoch, n] } }      ; newest attempt, letters for the task
 *
 * Invariants
 *   R1  An entry is written while no task runs, and takes effect with `job-reopen` in the control log. No attempt
 *       (one start of a task) begins in between. So an entry applies to exactly the attempts with a higher epoch
 *       than it records, and all tasks agree on that.
 *   R2  A task treats its letters as one more producer, after those of the plan. They are numbered by entry, and
 *       then in file order. Both only grow, so a letter keeps its number. The task logs how far it has consumed
 *       them, as for any producer, so each is processed exactly once.
 *   R3  The stages of an entry are those in which its letters failed, and all downstream ones. If their tasks had
 *       ended, they are reopened, and so are the channels between them. Their other inputs stay ended.
 *   R4  An attempt from before the entry may still be alive, and could report again that its task has ended. The
 *       consumers of that task fence it.
 *   R5  A letter is in at most one entry. A record that fails again becomes a new letter.
 *   R6  A result that a sink rejected goes to no operator. The leader appends it to the sink's output log
 *       before the entry takes effect, and the tasks of that stage start again to deliver it.
 *   R7  The first of several readers gets the letters of all, in the order of their source. Their results follow
 *       those of the bundles that were made before the entry, and precede all others, as in a single task.
 */

import { type DeadLetterLine, jsonLines } from './dead-letter.ts';
import { hasHadUrl } from './endpoint-specs.ts';
import { type Attempt, consumersOf, type JobPlan, type TaskRef } from './job-plan.ts';
import { type JobSink, sinksOf } from './job-sinks.ts';

/** Numbers of dead letters, rising. */
export type LetterRanges = readonly (readonly [first: number, last: number])[];

/** Where retried letters join the bundles of a stage (R7). */
export interface RetryPlace {
  /** The number of the first bundle after them. */
  readonly bundle: number;
  /** How many stages the job had for the bundle before them. */
  readonly stages: number;
  /** By source, the sequence number that they follow in its channel to the first reader. */
  readonly after: Readonly<Record<number, number>>;
}

export interface RetryEntry {
  readonly letters: LetterRanges;
  readonly of: number;
  readonly stages: readonly number[];
  readonly resent?: Readonly<Record<string, number>>;
  readonly places?: Readonly<Record<number, RetryPlace>>;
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
  /** The number of all dead letters, retried or not. */
  readonly of: number;
  /** the newest attempt of a task; 0 when there was none */
  readonly epochOf: (task: TaskRef) => number;
  /** For each stage with several readers. */
  readonly places?: RetryEntry['places'];
}

/** Builds the entry that retries `letters`. */
export function makeRetry({ plan, letters, of, epochOf, places = {} }: RetryQuestion): RetryEntry {
  const ranges: [number, number][] = [];
  const counts = new Map<string, number>();
  const failedStages = new Set<number>();
  const resent: Record<string, number> = {};
  for (const { number, letter } of letters) {
    addToRanges(ranges, number);
    const sink = rejectingSink(plan, letter);
    if (sink !== undefined) {
      resent[sink.stage] = (resent[sink.stage] ?? 0) + 1;
      continue;
    }
    const stage = stageNamed(plan, letter.stage);
    failedStages.add(stage);
    const key = keyOf({ stage, index: stage in places ? 0 : letter.task });
    counts.set(key, (counts.get(key) ?? 0) + 1);
  }
  const stages = withDownstream(plan, failedStages);
  const tasks = plan.tasks
    .filter(({ stage }) => stages.includes(stage))
    .map((task): [string, readonly [number, number]] => {
      return [keyOf(task), [epochOf(task), counts.get(keyOf(task)) ?? 0]];
    });
  return {
    letters: ranges,
    of,
    stages,
    tasks: Object.fromEntries(tasks),
    ...(Object.keys(resent).length > 0 && { resent }),
    ...(Object.keys(places).length > 0 && { places }),
  };
}

/** The sink that rejected `letter`, whose id is a URL and a number; undefined if two sinks have that URL. */
export function rejectingSink(
  plan: JobPlan,
  { stage, id }: Pick<DeadLetterLine, 'stage' | 'id'>,
): JobSink | undefined {
  if (stage !== 'sink') return undefined;
  const url = id.slice(0, id.lastIndexOf(':'));
  const found = sinksOf(plan).filter(({ sink }) => hasHadUrl(sink, url));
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

/** `stages` and all stages downstream of them, in ascending order. */
function withDownstream(plan: JobPlan, stages: Iterable<number>): number[] {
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
  readonly #stage: number;

  /** @param entries all of the job */
  constructor(entries: readonly RetryEntry[], attempt: Omit<Attempt, 'job'>) {
    this.#key = keyOf(attempt);
    this.#stage = attempt.stage;
    this.#own = entries
      .map((entry, i) => ({ number: i + 1, entry }))
      .filter(({ entry }) => {
        const [epoch] = entry.tasks[this.#key] ?? [0];
        return epoch > 0 && attempt.epoch > epoch; // a task that never started needs no reopening (R1)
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

  /** Where the letters that the task has yet to consume join its bundles; only for a first reader (R7). */
  get place(): RetryPlace | undefined {
    return this.shares.at(-1)?.entry.places?.[this.#stage];
  }

  /** Whether an entry after number `since` reopens `stage` (R3). */
  reopens(stage: number, since: number): boolean {
    return this.#own.some(({ number, entry }) => number > since && entry.stages.includes(stage));
  }

  /** The lowest epoch of `task` that is not fenced (R4). */
  leastEpoch(task: Pick<TaskRef, 'stage' | 'index'>): number {
    const epochs = this.#own.map(({ entry }) => entry.tasks[keyOf(task)]?.[0] ?? -1);
    return Math.max(-1, ...epochs) + 1;
  }
}
