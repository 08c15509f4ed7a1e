import type { ControlLog, ControlState } from '../../control/index.ts';
import { Fault, fault } from '../../core/index.ts';
import type { FileSystem } from '../../hydfs/index.ts';
import type { JobOperators } from '../package/operators.ts';
import { removeFile } from '../stored/job-disk.ts';

interface Options {
  readonly control: ControlLog;
  readonly fs: FileSystem;
  readonly operators: JobOperators;
}

/** The current state, once this node has confirmed that it leads. @throws CONTROL_UNAVAILABLE */
export async function confirmLeadership({
  control,
}: Pick<Options, 'control'>): Promise<ControlState> {
  const state = await control.read();
  const { kind } = control.role;
  if (kind !== 'leader') throw fault('CONTROL_UNAVAILABLE', { reason: kind });
  return state;
}

/** Does what leads to the job `id`; if it is refused, nothing stays of it. */
export async function unlessRefused<T>(
  options: Options,
  id: string,
  work: () => Promise<T>,
): Promise<T> {
  try {
    return await work();
  } catch (error) {
    // What was brought stays when the same request may come again, and is swept away otherwise.
    if (error instanceof Fault && error.domain !== 'user') throw error;
    // Another leader may have accepted the same request meanwhile, and then these are its job's files.
    if ((await confirmLeadership(options)).jobs.has(id)) {
      throw fault('CONTROL_UNAVAILABLE', { reason: 'the job has already started' }, error);
    }
    await removeUnused(options, id);
    throw error;
  }
}

/** Removes the files and processes of a job that has not started. */
export async function removeUnused({ fs, operators }: Options, id: string): Promise<void> {
  for (const file of await fs.list(`jobs/${id}/`)) await removeFile(fs, file);
  await operators.forget(id);
}
