/** Creates the operator of a stage task; its processes start with `start`. */

import {
  type InheritedOutliers,
  producersOf,
  readInheritedOutliers,
  stageOf,
  stageSpecOf,
} from '../../job/index.ts';
import {
  type Continuation,
  IN_FLIGHT_BYTES_MAX,
  type Operator,
  type OperatorCommand,
  openOperator,
} from '../../operator/index.ts';
import { formerOpening } from '../../upgrade/index.ts';
import { windowScale } from '../channels/window-scale.ts';
import type { OperatorRecovery } from '../state/operator-recovery.ts';
import { keepsProcess } from './continuations.ts';
import { LateOperator } from './late-operator.ts';
import { partOpening, recordsFormat } from './part-inputs.ts';
import type { TaskContext } from './task-context.ts';

export interface StageOperatorOptions {
  readonly command: OperatorCommand;
  /** no earlier attempt has consumed any input */
  readonly isFresh: boolean;
  /** restores the state of a new process; empty for a stateless operator */
  readonly memory: OperatorRecovery;
}

/** A task that gets keys only when its stage scales out starts no processes until then. */
export async function makeStageOperator(
  context: TaskContext,
  options: StageOperatorOptions,
): Promise<Operator> {
  const { plan, attempt, services } = context;
  const hasSteps = stageSpecOf(plan, attempt.stage).part !== undefined;
  const outliers = hasSteps ? await readInheritedOutliers(services.fs, plan.id) : {};
  const operator = makeOperator(context, options, outliers);
  const hasKeys = attempt.index < stageOf(plan, attempt.stage).tasksAtFirst;
  return hasKeys || !options.isFresh ? operator : new LateOperator(operator);
}

function makeOperator(
  context: TaskContext,
  { command, memory }: StageOperatorOptions,
  outliers: InheritedOutliers,
): Operator {
  const { plan, attempt, services, diagnostics, log, changed } = context;
  const stage = stageSpecOf(plan, attempt.stage);
  const { processes, deadlineMs, anyOrder } = stage;
  const opening = partOpening(plan, attempt.stage);
  const records =
    attempt.stage === 1 && opening === undefined ? { records: recordsFormat(plan, 0) } : {};
  const { groupsFile, clock, random, continuations } = services;
  const keep = (continuation: Continuation): void =>
    continuations?.keep(plan.id, { stage: attempt.stage, epoch: attempt.epoch, continuation });
  const followsStreams = producersOf(plan, attempt.stage).every(
    (from) => from > 0 && stageSpecOf(plan, from).protocol === 'batch',
  );
  return (services.openOperator ?? openOperator)({
    command,
    opening: opening && Object.keys(outliers).length > 0 ? { ...opening, outliers } : opening,
    ...records,
    ...formerOpening(stage),
    processes,
    maxInFlightBytes: windowScale(plan, attempt.stage) * IN_FLIGHT_BYTES_MAX,
    deadlineMs,
    anyOrder,
    followsStreams,
    keep: continuations && keepsProcess(plan, attempt) ? keep : undefined,
    log: diagnostics,
    groupsFile,
    clock,
    random,
    logger: log,
    waitsFor: context.waitsFor,
    onEvent: (event) => {
      diagnostics.operator(event);
      changed();
    },
    ...memory,
  });
}
