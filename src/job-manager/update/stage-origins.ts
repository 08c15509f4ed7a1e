/**
 * Pairs the stages of an edited job with those of the stored one, and finds what a stage cannot take. Pure.
 *
 * Pass-through stages are left out, because they follow from the sinks. A stage that continues keeps its tasks and the
 * stages that it reads, since its log and its state number those.
 */
import {
  allSinksOf,
  canonicalJson,
  inputsOf,
  type JobSink,
  type JobSpec,
  partStages,
  type StageSpec,
  sinksOf,
  sourcesOfStage,
  sourcesReaching,
} from '../../job/index.ts';
import type { Origins } from './endpoint-origins.ts';

export interface GraphEdit {
  readonly stored: JobSpec;
  /** The edited job, as if it were new. */
  readonly planned: JobSpec;
  readonly origins: Origins;
}

/** By the number of each planned stage that continues a stored one, the number of that. */
export function pairStages(edit: GraphEdit): Map<number, number> {
  const pairs = new Map<number, number>();
  for (const [i, { name, part, protocol }] of edit.planned.stages.entries()) {
    if (protocol === 'none') continue;
    const origin = part
      ? originOfPart(edit, part.of, i + 1)
      : edit.stored.stages.findIndex((stage) => stage.name === name) + 1;
    if (origin && ![...pairs.values()].includes(origin)) pairs.set(i + 1, origin);
  }
  return pairs;
}

function originOfPart(
  { stored, planned, origins }: GraphEdit,
  file: string,
  stage: number,
): number | undefined {
  const before = partStages(stored, file);
  const now = partStages(planned, file);
  const sources = sourcesOfStage(planned, stage).map((source) => origins.sources[source]);
  const same =
    before.find((old) => sourcesOfStage(stored, old).some((source) => sources.includes(source))) ??
    before.find((old) => headOf(stored.stages[old - 1]) === headOf(planned.stages[stage - 1]));
  // If no branch has come or gone, its step has been renamed.
  const hasSameBranches = now.length === 1 || !(origins.hasAdded || origins.hasRemoved);
  return (
    same ??
    (hasSameBranches && before.length === now.length ? before[now.indexOf(stage)] : undefined)
  );
}

/** The step for which a part was cut. The stored name of a part does not follow a renamed step. */
function headOf({ part }: StageSpec): string | undefined {
  return part?.details?.find(({ stateful }) => stateful)?.name ?? part?.name;
}

/** The stages with an operator whose results a sink gets. */
function feedersOf({ spec: { stages }, stage }: JobSink): readonly number[] {
  return stages[stage - 1].protocol === 'none' ? inputsOf(stages, stage) : [stage];
}

/** Why the stored graph cannot become the planned one, as a clause; null if it can. */
export function changedLinks(edit: GraphEdit): string | null {
  const { stored, planned, origins } = edit;
  const pairs = pairStages(edit);
  const areSame = (now: readonly number[], before: readonly number[]): boolean =>
    now.length === before.length &&
    now.every((stage) => before.includes(stage === 0 ? 0 : (pairs.get(stage) ?? -1)));
  for (const [i, output] of sinksOf({ id: '', spec: planned }).entries()) {
    const before = allSinksOf({ id: '', spec: stored })[origins.sinks[i]];
    if (before !== undefined && !areSame(feedersOf(output), feedersOf(before)))
      return `${output.sink.file} would get its results from another stage`;
  }
  for (const [i, next] of planned.stages.entries()) {
    const origin = pairs.get(i + 1);
    const read = origin === undefined ? [] : sourcesOfStage(stored, origin);
    const kept = sourcesOfStage(planned, i + 1).map((source) => origins.sources[source]);
    const moved = kept.find((source) => source >= 0 && !read.includes(source));
    if (moved !== undefined) return `${stored.sources[moved].file} would be read by another stage`;
    if (origin === undefined) continue;
    const hasSameInputs = areSame(inputsOf(planned.stages, i + 1), inputsOf(stored.stages, origin));
    const misfit =
      changedTasks(stored.stages[origin - 1], next, hasSameInputs) ??
      changedWork(edit, origin, next);
    if (misfit !== null) return misfit;
  }
  return null;
}

export function changedTasks(
  stage: StageSpec,
  next: StageSpec,
  doEdgesFit: boolean,
): string | null {
  // A stage that has lost its last stateful step can run as it is.
  const isEmptied = stage.part?.mode === 'serial' && next.part?.mode === 'stateless';
  const isFilled = stage.part?.mode === 'stateless' && gainsState(stage, next);
  const hasSameMode = isFilled || stage.part?.mode === next.part?.mode;
  const isSame = doEdgesFit && (isEmptied || (hasSameMode && scalingOf(stage) === scalingOf(next)));
  return isSame ? null : `the stage ${stage.name} would get other inputs, outputs or tasks`;
}

export function gainsState(stage: StageSpec, next: StageSpec): boolean {
  return next.logsState && !stage.logsState;
}

function scalingOf({ protocol, tasks, tasksMax, processes, keyBy }: StageSpec): string {
  return canonicalJson([protocol, tasks, tasksMax, processes, keyBy]);
}

function changedWork(
  { stored, origins }: GraphEdit,
  origin: number,
  next: StageSpec,
): string | null {
  const stage = stored.stages[origin - 1];
  const inputs = inputsOf(stored.stages, origin);
  const getsChannel = origins.sources.includes(-1) && inputs.includes(0);
  if (getsChannel && (inputs.length > 1 || stage.part === undefined))
    return `a new source would renumber the inputs of the stage ${stage.name}`;
  // Without state, it has not noted which of its inputs have ended.
  const sources = sourcesReaching(stored, origin).map((source) => stored.sources[source]);
  const bounded = sources.find(({ follow }) => !follow);
  if (gainsState(stage, next) && bounded !== undefined)
    return `the stage ${stage.name} had no state while it read ${bounded.file}`;
  // The records on their way to it lack the ranks by which a later stage merges its tasks.
  const becomesInner = stage.part?.mode === 'keyed' && feedsPart(next) && !feedsPart(stage);
  return becomesInner ? `the stage ${stage.name} would feed a further stateful stage` : null;
}

function feedsPart({ part }: StageSpec): boolean {
  return part?.outputs.some(({ kind }) => kind === 'part') === true;
}
