/** Labels the outputs of a reader with their bundle, by which its consumers order them (`channels/bundle-order.ts`). */
import { consumerTasks, isRemovedStage, type JobPlan } from '../../job/index.ts';
import {
  type Bundle,
  decodeBinaryBlock,
  isBinaryBlock,
  markerBlock,
  withNotice,
} from '../../tuples/index.ts';
import type { StagedBatch, StagedDeath, StagedOutput } from '../commits/staged-batch.ts';

/** Ends a bundle for a consumer that gets nothing else from its last records. No operator sees it. */
const FILLER = markerBlock({}, { source: 0, line: 0 });

export class BundleOutputs {
  /** By port, the stage that it leads to. */
  readonly #stages: readonly number[];
  /** The ports of the stages that no edit has removed. */
  readonly #ports: readonly number[];

  constructor(plan: JobPlan, stage: number) {
    const stages = consumerTasks(plan, stage).map((task) => task.stage);
    this.#stages = stages;
    this.#ports = [...stages.keys()].filter((port) => !isRemovedStage(plan.spec, stages[port]));
  }

  /**
   * `staged`, whose inputs are from `bundle`, with labelled outputs. If those are its last inputs, each consumer gets
   * a block that says so. A stage that is newer than the bundle gets nothing.
   */
  labelled(staged: StagedBatch, bundle: Bundle): StagedBatch {
    const { number, lastSeq, isMidRound, isRetry } = bundle;
    const deaths = staged.deaths.map((death) => ranked(death, bundle));
    const [before, now] = bundle.stages;
    const isComplete = staged.inputs.some((input) => input.tuples > 0 && input.lastSeq === lastSeq);
    const isWanted = ({ port }: StagedOutput): boolean => this.#stages[port] <= now;
    const fillers = isComplete ? this.#fillersAfter(staged.outputs).filter(isWanted) : [];
    const dropped = staged.outputs.filter((output) => !isWanted(output));
    const blocks = [...staged.outputs.filter(isWanted), ...fillers];
    const lastOfPort = new Map(blocks.map((block) => [block.port, block]));
    const outputs = blocks.map((block) => {
      const ofBundle = {
        number,
        ...(this.#stages[block.port] > before && { isStart: true as const }),
        ...(isComplete && lastOfPort.get(block.port) === block && { isLast: true as const }),
        ...(isMidRound && { isMidRound }),
        ...(isRetry && { isRetry }),
      };
      return { ...block, bytes: withNotice(block.bytes, { ofBundle }) };
    });
    if (fillers.length + dropped.length === 0) return { ...staged, outputs, deaths };

    const tuplesOut = outputs.reduce((sum, { count }) => sum + count, 0);
    const answered = staged.tuplesIn - staged.deaths.length;
    const filtered = Math.max(staged.filtered, answered - tuplesOut);
    const marks = fillers.length - countControls(dropped);
    const counted = [...(staged.counted ?? []), ['sentMarks', marks] as const];
    return { ...staged, outputs, deaths, tuplesOut, filtered, counted };
  }

  #fillersAfter(outputs: readonly StagedOutput[]): StagedOutput[] {
    const served = new Set(outputs.map(({ port }) => port));
    const unserved = this.#ports.filter((port) => !served.has(port));
    return unserved.map((port) => ({ port, count: 1, bytes: FILLER, isOpaque: true }));
  }
}

/** A letter that fails again comes between two bundles. */
function ranked(death: StagedDeath, { number, isRetry }: Bundle): StagedDeath {
  const rank = 2 * number + (isRetry ? 0 : 1);
  return death.resend === undefined ? death : { ...death, resend: { ...death.resend, rank } };
}

/** Labels what a reader emits at the end of its input. */
export function asFinal(output: StagedOutput): StagedOutput {
  return { ...output, bytes: withNotice(output.bytes, { ofBundle: 'final' }) };
}

function countControls(outputs: readonly StagedOutput[]): number {
  const binary = outputs.filter(({ bytes }) => isBinaryBlock(bytes));
  const messages = binary.flatMap(({ bytes }) => decodeBinaryBlock(bytes).list);
  return messages.filter(({ isControl }) => isControl).length;
}
