/** Makes the operator of a stage task: its processes start with `start`. */
import { producersOf, stageOf, stageSpecOf } from '../../job/index.ts';
import { tableForStream } from '../../kernels/index.ts';
import {
  type Operator,
  type OperatorCommand,
  openOperator,
  type RecordsFormat,
} from '../../operator/index.ts';
import type { OperatorRecovery } from '../state/operator-recovery.ts';
import { LateOperator } from './late-operator.ts';
import type { TaskContext } from './task-context.ts';

export interface StageOperatorOptions {
  readonly command: OperatorCommand;
  /** no earlier attempt has taken anything in */
  readonly isFresh: boolean;
  /** gives a fresh process what it has to know; nothing for an operator without state */
  readonly memory: OperatorRecovery;
}

/** A task that gets keys only when its stage grows has no processes before. */
export function makeStageOperator(context: TaskContext, options: StageOperatorOptions): Operator {
  const { plan, attempt } = context;
  const operator = makeOperator(context, options);
  const hasKeys = attempt.index < stageOf(plan, attempt.stage).tasksAtFirst;
  return hasKeys || !options.isFresh ? operator : new LateOperator(operator);
}

function makeOperator(context: TaskContext, { command, memory }: StageOperatorOptions): Operator {
  const { plan, attempt, services, journal, log, changed } = context;
  const { processes, deadlineMs, times, anyOrder } = stageSpecOf(plan, attempt.stage);
  const { groupsFile, clock, random } = services;
  const followsStreams = producersOf(plan, attempt.stage).every(
    (from) => from > 0 && stageSpecOf(plan, from).protocol === 'batch',
  );
  return (services.openOperator ?? openOperator)({
    ...{ command, records: recordsFormat(context), processes, deadlineMs, times, anyOrder },
    ...{ followsStreams, log: journal, groupsFile, clock, random, logger: log },
    onEvent: (event) => {
      journal.operator(event);
      changed();
    },
    ...memory,
  });
}

/** A stream reads the rows of its own table; everything else comes as lines. */
function recordsFormat({ plan, attempt }: TaskContext): RecordsFormat {
  const table = attempt.stage === 1 ? tableForStream(plan.spec) : null;
  if (table === null) return { format: 'lines' };
  const { delimiter, names, decimals, repeated } = table;
  return { format: 'csv', delimiter, names, decimals, ...(repeated && { repeated }) };
}
