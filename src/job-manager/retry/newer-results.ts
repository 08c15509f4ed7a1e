/**
 * Finds the sinks in which the result of a retried record could replace a newer one:
 *
 *   a=1, a=5 (fails), a=9  ->  transform  ->  keep=last        a retry would end with a=5
 *
 * That takes a sink that upserts, no step between the failure and that sink that adds records up, and a later record. The engine cannot
 * know the key of a record that has failed, so any later record counts.
 */
import type { FileSystem } from '../../hydfs/index.ts';
import {
  type DeadLetterLine,
  inputsOf,
  isUpsert,
  type JobPlan,
  type JobSink,
  type JobSpec,
  type PartStep,
  sinksOf,
  stageNamed,
  stepsOfFile,
  taskLetterId,
  walFileName,
} from '../../job/index.ts';
import { lastState } from '../runs/resume-points.ts';
import { isChanging } from '../runs/row-holders.ts';

/** The kinds of steps whose results each come from one record, unless the user's code keeps state. */
const PASSING_KINDS = ['filter', 'transform', 'batch', 'timed', 'union', 'output', 'lookup'];
/** The kinds that have state, but use it only to match or drop a record. */
const MATCHING_KINDS = ['join', 'unique'];

function isSumming({ name }: { readonly name: string }): boolean {
  return name === 'aggregate' || name === 'session';
}

/** The URL or path of a sink whose newer results a retry of `letters` could replace, or null. */
export async function sinkWithNewerResults(
  fs: FileSystem,
  plan: JobPlan,
  letters: readonly DeadLetterLine[],
): Promise<string | null> {
  const found = sinksOf(plan).find((output) => {
    if (!isUpsert(output.sink)) return false;
    const feeders = new Feeders(output);
    return letters.some((letter) => feeders.passOn(stageNamed(plan, letter.stage), letter));
  });
  if (found === undefined || (await areLastRecords(fs, plan, letters))) return null;
  return found.sink.file;
}

/** Whether the job has read nothing after `letters` or between them. Only a sole source of files shows that. */
async function areLastRecords(
  fs: FileSystem,
  { id, spec }: JobPlan,
  letters: readonly DeadLetterLine[],
): Promise<boolean> {
  if (spec.sources.length > 1 || spec.sources[0].connector !== undefined) return false;
  const state = await lastState(fs, walFileName({ job: id, stage: 0, index: 0 }));
  const read = state?.position.line ?? 0;
  const numbers = new Set(letters.map(recordNumberOf));
  return [...numbers].every(
    (number) => number !== null && number < read && number >= read - numbers.size,
  );
}

/** The number of the record that failed, from 0: 4 for `in.txt:4-0`. Null if the input was no source record. */
function recordNumberOf({ id, stage, task }: DeadLetterLine): number | null {
  const match = id.startsWith(taskLetterId(stage, task, [])) ? null : /:(\d+)[-\d]*$/.exec(id);
  return match && Number(match[1]);
}

/** The stages and Python steps whose input reaches a sink without being added to a total. */
class Feeders {
  readonly #spec: JobSpec;
  readonly #stages = new Set<number>();
  /** By the written stage of a Python file, the names of its steps and sources. */
  readonly #steps = new Map<string, Set<string>>();

  constructor({ spec, stage }: JobSink) {
    this.#spec = spec;
    this.#addStage(stage, null);
  }

  /** A letter with a payload re-enters at its step, and any other at the start of its `stage`. */
  passOn(stage: number, { step, resend }: DeadLetterLine): boolean {
    const part = this.#spec.stages[stage - 1]?.part;
    if (resend?.payload === undefined || step === undefined || !part?.steps.includes(step))
      return this.#stages.has(stage);
    return this.#steps.get(part.of)?.has(step) === true;
  }

  /** @param reader the name of the stage that reads this one; null if it writes the sink itself */
  #addStage(number: number, reader: string | null): void {
    const { stages } = this.#spec;
    const { name, part, type } = stages[number - 1];
    if (part !== undefined) {
      for (const { after, stages: readers } of part.outputs) {
        const isRead = reader === null || readers.includes(reader);
        if (isRead && after !== undefined) this.#addStep(part.of, after);
      }
    } else if (type !== 'aggregate' && !this.#stages.has(number)) {
      this.#stages.add(number);
      for (const input of inputsOf(stages, number)) if (input > 0) this.#addStage(input, name);
    }
  }

  #addStep(of: string, name: string): void {
    const names = this.#steps.get(of) ?? new Set();
    const step = stepsOfFile(this.#spec.stages, of).find((each) => each.name === name);
    if (names.has(name) || (step !== undefined && !this.#passesRecords(of, step))) return;
    this.#steps.set(of, names.add(name));
    if (step === undefined) this.#addSource(of, name);
    for (const input of step?.inputs ?? []) this.#addStep(of, input);
  }

  #addSource(of: string, source: string): void {
    const { stages } = this.#spec;
    for (const [i, { name, part }] of stages.entries()) {
      const input = part?.of === of && part.inputs.find((each) => each.source === source);
      if (!input) continue;
      this.#stages.add(i + 1);
      for (const earlier of input.stages)
        this.#addStage(stages.findIndex((stage) => stage.name === earlier) + 1, name);
    }
  }

  #passesRecords(of: string, { name, kind, stateful, overTable }: PartStep): boolean {
    if (overTable) return false; // a retry takes the present row
    const query = this.#spec.queries?.find((each) => each.of === of && each.step === name);
    if (query === undefined)
      return MATCHING_KINDS.includes(kind) || (PASSING_KINDS.includes(kind) && !stateful);
    if (query.plan === null) return true; // it may turn out to be only a join
    return !isChanging(query) && !query.plan.operators.some(isSumming);
  }
}
