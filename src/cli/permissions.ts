import type { SubmitRequest } from '../api/index.ts';
import type { Flags } from './options.ts';

/** What the options of a run allow. One that is not given is left out, because an older node would reject its name. */
export function permissionsOf(flags: Flags): Omit<SubmitRequest, 'spec'> {
  const { overwrite, restart, to, dropState, keepState, replaceRows, dryRun } = flags;
  const { requireColumns, requireUnchanged } = flags;
  return {
    overwrite,
    restart,
    ...(dropState && { dropState }),
    ...(keepState && { keepState }),
    ...(replaceRows && { replaceRows }),
    ...(requireColumns && { requireColumns }),
    ...(requireUnchanged && { requireUnchanged }),
    ...(dryRun && { dryRun }),
    ...(to !== undefined && { ownOnly: true }),
  };
}
