/**
 * Which stage gets whose outputs. Stages have the numbers of a plan: 0 is the sources, `stages[i]` is i + 1.
 *
 * Edges go from lower to higher numbers, and each stage without consumers writes one sink:
 *
 *   source -> parse -> clicks --> join       parse has two consumers, join two producers
 *                  `-> views  -´
 */
import type { NamedSink, StageSpec } from './job-spec.ts';

/** The name that stage 0 goes by. */
export const SOURCE_STAGE = 'source';

type Stages = readonly Pick<StageSpec, 'name' | 'from'>[];

/** The stages that stage `stage` receives from, in ascending order; -1 for a name that no stage has. */
export function inputsOf(stages: Stages, stage: number): readonly number[] {
  const { from } = stages[stage - 1];
  if (from.length === 0) return [stage - 1];
  const numbers = from.map((name) => {
    return name === SOURCE_STAGE ? 0 : stages.findIndex((each) => each.name === name) + 1 || -1;
  });
  return numbers.sort((a, b) => a - b);
}

/**
 * True when stage `stage` gets tuples that nobody can follow to their source: a stream of the Python package,
 * somewhere in front, does not say what it has made each result of. Their ids count its results.
 */
export function isBehindStream(
  stages: readonly Pick<StageSpec, 'name' | 'from' | 'protocol'>[],
  stage: number,
): boolean {
  return inputsOf(stages, stage).some((input) => {
    return input > 0 && (stages[input - 1].protocol === 'batch' || isBehindStream(stages, input));
  });
}

/** True when the sources have one consumer, stage 1. */
export function isReadAlone(stages: Stages): boolean {
  return stages.every((_, i) => i === 0 || !inputsOf(stages, i + 1).includes(0));
}

/** The stages that read the sources. */
export function sourceReaders(stages: Stages): number[] {
  return stages.map((_, i) => i + 1).filter((stage) => inputsOf(stages, stage).includes(0));
}

/** The stages whose output reaches stage `stage`, in ascending order, without the sources. */
export function upstreamOf(stages: Stages, stage: number): number[] {
  const found = new Set(inputsOf(stages, stage));
  for (const each of found) {
    if (each > 0) for (const input of inputsOf(stages, each)) found.add(input);
  }
  return [...found].filter((each) => each > 0).sort((a, b) => a - b);
}

/** True for a graph as described above. */
export function isGraph({
  stages,
  sinks,
}: {
  readonly stages: Stages;
  readonly sinks?: readonly Pick<NamedSink, 'stage'>[] | undefined;
}): boolean {
  const read = new Set<number>();
  for (const [i] of stages.entries()) {
    const inputs = inputsOf(stages, i + 1);
    if (new Set(inputs).size < inputs.length) return false;
    if (inputs.some((input) => input < 0 || input > i)) return false;
    for (const input of inputs) read.add(input);
  }
  const ends = stages.filter((_, i) => !read.has(i + 1));
  if (sinks === undefined) return ends.length === 1;
  const hasSink = ({ name }: Stages[number]): boolean => sinks.some(({ stage }) => stage === name);
  return ends.length === sinks.length && ends.every(hasSink);
}
