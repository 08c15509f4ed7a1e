/** Refuses to resume a job whose results were deleted and can no longer be produced. */
import { destinationFileName } from '../../connectors/index.ts';
import { type JobRecord, taskKey } from '../../control/index.ts';
import { fault } from '../../core/index.ts';
import { type FileSystem, lengthOf } from '../../hydfs/index.ts';
import { type JobPlan, senderTasks, sinksOf, stageOf, writersOf } from '../../job/index.ts';

/**
 * A running task notices that its consumer has lost records (`CHANNEL_FORGOTTEN`). A finished task
 * never starts again, so its consumer would create an empty file and wait for ever. A task finishes
 * only after its consumers have opened their sinks, so a missing file was deleted.
 * @throws OUTPUT_DELETED
 */
export async function refuseDeletedOutput(
  fs: FileSystem,
  plan: JobPlan,
  { tasks }: JobRecord,
): Promise<void> {
  for (const output of sinksOf(plan)) {
    const hasFinishedSender = senderTasks(plan, output.stage).some(
      ({ stage, index }) => (tasks.get(taskKey(stage, index))?.done ?? null) !== null,
    );
    if (!hasFinishedSender) continue;
    const writers = writersOf(output).slice(0, stageOf(plan, output.stage).tasks);
    for (const file of writers.map(destinationFileName)) {
      if ((await lengthOf(fs, file)) === null)
        throw fault('OUTPUT_DELETED', { name: plan.spec.name, file });
    }
  }
}
