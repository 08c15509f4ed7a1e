/** What a command asks for: a definition of the job, and what it may do to earlier state and results. */
import type { SubmitRequest, UpdateRequest } from '../../api/index.ts';
import type { JobSpec } from '../../job/index.ts';
import type { Facts, Role } from './facts.ts';

/**
 * Users give the first three. The engine itself asks to `rebuild` a query that needs wider types or was restored onto
 * other rows, and to `rerun` a job whose dead letters cannot be retried by themselves.
 */
export type Verb = 'run' | 'update' | 'retry' | 'rebuild' | 'rerun';

export interface Permissions
  extends Partial<Pick<SubmitRequest, 'restart' | 'savepoint' | 'ownOnly'>>,
    Pick<UpdateRequest, 'replaceRows' | 'dropState' | 'keepState' | 'rebuild' | 'fromNow'> {
  readonly verb: Verb;
  readonly overwrite?: boolean | undefined;
  /** Why a `rerun` is needed. */
  readonly reason?: string;
  /** The job was allowed to empty its tables and has not done so yet, so its rebuild may. */
  readonly inheritsReplacing?: boolean;
}

export interface Command
  extends Permissions,
    Pick<
      SubmitRequest,
      | 'manifest'
      | 'uploads'
      | 'client'
      | 'requireColumns'
      | 'requireUnchanged'
      | 'loadChanged'
      | 'copies'
      | 'stateless'
      | 'dryRun'
    >,
    Pick<UpdateRequest, 'settings' | 'freshnessMs'>,
    Pick<JobSpec, 'undeclaredFormats'> {
  /** The id of the new job or the new code. The command's uploaded files are stored under it. */
  readonly id: string;
  /** The id or name of the job. A `run` finds it by `spec` instead. */
  readonly job?: string;
  /** As it is written. Without it, the job keeps the settings that it has. */
  readonly spec?: JobSpec | undefined;
  /** The job that has those files of `manifest` that are not stored under `id`, if that is not the earlier job. */
  readonly filesOf?: string;
}

/** A job that rebuilds a restored one reads all input, although the command still names the savepoint. */
export function isRestore({ savepoint }: Permissions, { rebuilt }: Role): boolean {
  return savepoint !== undefined && rebuilt === null;
}

/** Whether the files that earlier runs with `again: new-files` have read count as new again. */
export function resetsHistory({ overwrite, replaceRows }: Permissions, { rebuilt }: Role): boolean {
  return overwrite === true || (replaceRows === true && rebuilt === null);
}

/** A command, and what is known about it so far. */
export interface Context {
  readonly command: Command;
  readonly facts: Facts;
}
