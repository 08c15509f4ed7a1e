/**
 * Turns the stages and sinks of a job file into the graph that is stored (`job-graph.ts`).
 *
 * 1. Stages are sorted so that each comes after its inputs; otherwise they keep their order.
 * 2. Each sink gets a writing stage of its own. That is the stage which it names, if it names only
 *    one and nothing else reads that one. Otherwise a pass-through stage is added, with one task and
 *    no operator. So a task commits either to its consumers or to one sink, never to both.
 * 3. A job with one sink is stored as `sink`, and `from` is left out where it names the previous
 *    stage. So a chain has one fingerprint, however it is written.
 * 4. The names of sources become `source` in `from`, with their numbers in `sources`.
 */

import type { SinkSpec, SourceSpec } from './endpoint-specs.ts';
import { SOURCE_STAGE } from './job-graph.ts';
import { DEADLINE_MS_DEFAULT } from './job-schema.ts';
import type { JobSpec, StageSpec } from './job-spec.ts';
import { NAME_MAX } from './schema-fields.ts';
import { STORED } from './spec-defaults.ts';

export interface WrittenSink extends SinkSpec {
  readonly name: string;
  /** Absent: the last stage. */
  readonly from?: readonly string[] | undefined;
}

/** The graph of a job file in which `graph-rules.ts` has found no mistake. */
export function storedGraph(
  sources: readonly Pick<SourceSpec, 'name'>[],
  written: readonly StageSpec[],
  writtenSinks: readonly WrittenSink[],
): Pick<JobSpec, 'stages' | 'sink' | 'sinks'> {
  const previous = (stages: readonly StageSpec[], i: number): string =>
    i === 0 ? SOURCE_STAGE : stages[i - 1].name;
  const withInputs = written.map((stage, i) =>
    stage.from.length > 0 ? stage : { ...stage, from: [previous(written, i)] },
  );
  const stages = sorted(withInputs);

  // Give each sink a stage that writes only to it (2).
  const last = [previous(written, written.length)];
  const inputs = [...stages, ...writtenSinks].flatMap(({ from = last }) => from);
  const sinks = writtenSinks.map(({ from = last, ...sink }) => {
    const [first] = from;
    const readsOneStage = from.length === 1 && written.some(({ name }) => name === first);
    const isOnlyReader = inputs.indexOf(first) === inputs.lastIndexOf(first);
    if (readsOneStage && isOnlyReader) return { ...sink, stage: first };
    const stage = freeStageName(sink.name, '-sink', [...sources, ...stages]);
    stages.push(passThrough(stage, from));
    return { ...sink, stage };
  });

  // Leave out what the defaults imply (3).
  const stored = stages.map((named, i) => {
    const stage = withSourceNumbers(named, sources);
    const readsPrevious = stage.from.length === 1 && stage.from[0] === previous(stages, i);
    return readsPrevious ? { ...stage, from: [] } : stage;
  });
  if (sinks.length > 1) return { stages: stored, sinks };
  const [{ name: _, stage: __, ...sink }] = sinks;
  return { stages: stored, sink };
}

/** Puts each stage after its inputs, and otherwise keeps the written order (1). */
function sorted(stages: readonly StageSpec[]): StageSpec[] {
  const done = new Set<StageSpec>();
  const visit = (stage: StageSpec): void => {
    if (done.has(stage)) return;
    for (const input of stages) if (stage.from.includes(input.name)) visit(input);
    done.add(stage);
  };
  for (const stage of stages) visit(stage);
  return [...done];
}

/** Replaces the names of sources in `from` with `source`, and lists their numbers in `sources` (4). */
function withSourceNumbers(
  stage: StageSpec,
  sources: readonly Pick<SourceSpec, 'name'>[],
): StageSpec {
  const names = sources.map(({ name }) => name);
  const selected = names.flatMap((name, i) =>
    name !== undefined && stage.from.includes(name) ? [i] : [],
  );
  if (selected.length === 0) return stage;
  const from = [...new Set(stage.from.map((name) => (names.includes(name) ? SOURCE_STAGE : name)))];
  const isAll = selected.length === sources.length || stage.from.includes(SOURCE_STAGE);
  return isAll ? { ...stage, from } : { ...stage, from, sources: selected };
}

/** A stage without an operator, which writes its inputs to a sink. */
export function passThrough(name: string, from: readonly string[]): StageSpec {
  return {
    ...STORED.stage,
    name,
    from,
    type: 'filter',
    protocol: 'none',
    run: '(pass-through)',
    args: [],
    tasks: 1,
    tasksMax: 1,
    processes: 1,
    deadlineMs: DEADLINE_MS_DEFAULT,
    shim: false,
    env: {},
    files: [],
  };
}

/** `name` with `suffix`, and with a number if one of `stages` has that name. */
export function freeStageName(
  name: string,
  suffix: string,
  stages: readonly { readonly name?: string | undefined }[],
): string {
  for (let number = 1; ; number++) {
    const end = number === 1 ? suffix : `${suffix}${number}`;
    const free = `${name.slice(0, NAME_MAX - end.length)}${end}`;
    if (stages.every((stage) => stage.name !== free)) return free;
  }
}

/**
 * Maps the number of a stored stage to that of the stage which the user wrote. Both count from 1. They
 * differ because a Python file may be stored as several consecutive stages.
 */
export function writtenStage(
  stages: readonly Pick<StageSpec, 'times' | 'part'>[],
  stage: number,
): number {
  const isLastOfItsFile = ({ times, part }: (typeof stages)[number], i: number): boolean =>
    times !== 'given' && (part === undefined || part.of !== stages[i + 1].part?.of);
  // An edit adds the further parts of a file after all other stages.
  const file = stages[stage - 1]?.part?.of;
  const first = file === undefined ? stage - 1 : stages.findIndex(({ part }) => part?.of === file);
  return stages.slice(0, first).filter(isLastOfItsFile).length + 1;
}
