/**
 * Decides where the state of a stream with an aggregate comes back from. It can tell the engine what changes in it
 * (`worker/state/state-snapshots.ts`): where there are as many keys as records, that costs a third more processor time. A
 * stream that has a short file to itself is rebuilt from that file instead, and pays nothing as long as nobody dies. Only
 * states that are told can go to other tasks.
 */
import { openInput, sourceLocation } from '../../connectors/index.ts';
import { replaysSource } from '../../format-2/index.ts';
import type { FileSystem } from '../../hydfs/index.ts';
import { isPipe, type JobPlan, type JobSpec, planJob } from '../../job/index.ts';

/** What a stream takes in again within seconds. */
const AGAIN_BYTES_MAX = 128 * 1024 * 1024;

/** `spec` with `logsState` decided for each stage. */
export async function resolveStates(id: string, spec: JobSpec, fs: FileSystem): Promise<JobSpec> {
  const plan = planJob(id, spec);
  const stages = spec.stages.map(async (stage, i) => {
    const isStream = stage.protocol === 'batch' && stage.type === 'aggregate';
    const mayReread = isStream && !stage.movesState && stage.times === 'own';
    const isReread = mayReread && replaysSource(plan, i + 1) && (await isShort(plan, fs));
    const logsState = isStream && !isReread;
    return { ...stage, logsState };
  });
  return { ...spec, stages: await Promise.all(stages) };
}

/** Whether the only source is soon read again. Nobody knows how much will come from a pipe or a file that grows. */
async function isShort(plan: JobPlan, fs: FileSystem): Promise<boolean> {
  const [{ file, follow }] = plan.spec.sources;
  if (follow || isPipe(file)) return false;
  const input = await openInput(sourceLocation(plan, 0), fs);
  try {
    return (await input.identity()).size <= AGAIN_BYTES_MAX;
  } finally {
    await input.close();
  }
}
