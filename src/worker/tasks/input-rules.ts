/** Derives from the plan how a task takes from its producers (`channels/input-queue.ts`). */
import {
  isElastic,
  isPipe,
  isRemovedStage,
  type JobPlan,
  producersOf,
  type SourceSpec,
  type StagePart,
  senderTasks,
  sourcesOfStage,
  stageSpecOf,
  type TaskRef,
  upstreamOf,
} from '../../job/index.ts';
import type { InputRules } from '../channels/input-queue.ts';
import { producerTasks, readersBefore, sharedProducers, unreadProducers } from './producers.ts';

export function inputRules(plan: JobPlan, stage: number): InputRules {
  const { part } = stageSpecOf(plan, stage);
  const sequences = sourceSequences(plan, stage, part);
  // A stage that an edit has removed may never get the rest of a bundle.
  const readers = isRemovedStage(plan.spec, stage) ? [] : readersBefore(plan, stage);
  if (part === undefined) return { sequences, readers };
  const unread = unreadProducers(plan, stage);
  const read = [...producerTasks(plan, stage).keys()].filter((each) => !unread.includes(each));
  return {
    sequences,
    separatesProducers: true,
    marked: part.mode === 'stateless' || part.bundled ? [] : read,
    components: producerComponents(plan, stage),
    shared: sharedProducers(plan, stage),
    readers,
  };
}

/**
 * The sources that are taken one after the other, as `python3 FILE.py a b c` reads them, because the results of a
 * stateful step depend on the order. Sources that may never end, or are merged by event time, are taken as they come.
 * So are all sources of a stage whose keys can move: a move needs input from each of them. Readers have no keys.
 */
function sourceSequences(plan: JobPlan, stage: number, part: StagePart | undefined): number[][] {
  if (part?.bundled) return [part.inputs.flatMap(({ numbers }) => numbers)];
  if (isElastic(plan, stage) || !reachesState(plan, stage)) return [];
  const { sources } = plan.spec;
  if (part !== undefined) {
    return part.inputs
      .filter((input) => input.stages.length === 0)
      .map(({ numbers }) => [...numbers])
      .filter((numbers) => numbers.every((source) => canWait(sources[source])));
  }
  const readsOnlySources = producersOf(plan, stage).every((from) => from === 0);
  return readsOnlySources && sources.every(canWait) ? [sourcesOfStage(plan.spec, stage)] : [];
}

function canWait({ file, follow, splits }: SourceSpec): boolean {
  return !follow && !isPipe(file) && (splits === undefined || splits.inOrder === true);
}

/** Whether the stage, or one downstream of it, runs stateful Python steps. */
function reachesState({ spec: { stages } }: JobPlan, stage: number): boolean {
  return stages.some(({ protocol, type, part }, i) => {
    const isReached = i + 1 === stage || upstreamOf(stages, i + 1).includes(stage);
    return isReached && protocol === 'batch' && (type === 'aggregate' || part?.mode === 'serial');
  });
}

/**
 * By producer, its connected component in the graph without `stage`. Backpressure travels against the edges and
 * starvation along them, so a paused producer can stall any other of its component, but none outside it.
 */
export function producerComponents(plan: JobPlan, stage: number): number[] {
  const nodeOf = (task: TaskRef): number => (task.stage === 0 ? -1 - task.index : task.stage);
  const parents = new Map<number, number>();
  const rootOf = (node: number): number => {
    const parent = parents.get(node);
    return parent === undefined ? node : rootOf(parent);
  };
  for (const { index: to } of plan.stages) {
    if (to === stage) continue;
    for (const from of senderTasks(plan, to)) {
      const [a, b] = [rootOf(nodeOf(from)), rootOf(to)];
      if (from.stage !== stage && a !== b) parents.set(a, b);
    }
  }
  return producerTasks(plan, stage).map((task) => rootOf(nodeOf(task)));
}
