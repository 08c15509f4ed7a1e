import { defineMessage, type MessageOf } from '../definition.ts';
import { anything, epoch, name, u16, u53 } from '../fields.ts';

/**
 * The leader intends to start an attempt on this node, which should load the task's state meanwhile. The node answers
 * with a report in the state `prepared`.
 *
 * ```cddl
 * task-prepare = {
 *   0: 45,
 *   1: u53,    ; term
 *   2: name,   ; job
 *   3: u16,    ; stage
 *   4: u16,    ; index
 *   5: epoch,  ; epoch; the one that the attempt will have
 *   6: plain,  ; spec
 * }
 * ```
 */
export const taskPrepare = defineMessage(45, 'task-prepare', {
  term: u53,
  job: name,
  stage: u16,
  index: u16,
  epoch,
  spec: anything,
});

export type TaskPrepare = MessageOf<typeof taskPrepare>;

/** The state in the report that answers `task-prepare`. */
export const PREPARED = 'prepared';
