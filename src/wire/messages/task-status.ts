import * as z from 'zod';
import { defineMessage, type MessageOf } from '../definition.ts';
import { anything } from '../fields.ts';
import { taskReport } from './task-report.ts';

/**
 * Replaces `task-report` from protocol version 7 on. A reader ignores the facts that it does not know.
 *
 * ```cddl
 * task-status = {
 *   0: 46,
 *   1: name,                  ; job
 *   2: u16,                   ; stage
 *   3: u16,                   ; index
 *   4: epoch,                 ; epoch
 *   5: name,                  ; state
 *   6: fault / null,          ; fault
 *   7: { * tstr => u53 },     ; counts
 *   8: [* u32],               ; pids; of its operators
 *   9: tstr,                  ; operator
 *   10: tstr,                 ; logFile
 *   11: number,               ; rate; tuples a second
 *   12: { * tstr => plain },  ; facts
 * }
 * ```
 */
export const taskStatus = defineMessage(46, 'task-status', {
  ...taskReport.schema.shape,
  facts: z.record(z.string(), anything),
});

export type TaskStatus = MessageOf<typeof taskStatus>;
