/**
 * Keeps a process from running an edit that `old-rows.ts` has not judged. A local job runs its scripts where they are,
 * so each new process loads whatever was last saved there.
 *
 *   jobs/<id>/admitted = *( version LF )     ; as in `runs/script-versions.ts`
 *
 * The code must be that of the job's last recorded version, or the last that was admitted. An update records its
 * version only after the tasks have begun to restart, and a retry may record none.
 */
import { normalize } from 'node:path';
import { fault } from '../../core/index.ts';
import type { FileSystem } from '../../hydfs/index.ts';
import type { JobPlan, JobSpec } from '../../job/index.ts';
import { queriesAfterSteps, sinksAfterSteps } from '../runs/row-holders.ts';
import {
  appendVersion,
  changedScripts,
  isOutdated,
  lastScripts,
  readVersionsIn,
  versionOf,
} from '../runs/script-versions.ts';

/** Lets the processes of a job run its scripts as they are now. */
export async function admitCode(fs: FileSystem, { id, spec }: JobPlan): Promise<void> {
  if (!isGuarded(spec)) return;
  const name = admittedFileName(id);
  const number = (await readVersionsIn(fs, name)).length + 1;
  await appendVersion(fs, name, { version: await versionOf({ spec }), number });
}

/** What to await once a process has loaded its script, if the job needs that. It throws SCRIPT_EDITED. */
export function loadedCodeCheck(fs: FileSystem, plan: JobPlan): (() => Promise<void>) | undefined {
  return isGuarded(plan.spec) ? () => checkCode(fs, plan) : undefined;
}

async function checkCode(fs: FileSystem, { id, spec }: JobPlan): Promise<void> {
  const [now, recorded] = await Promise.all([versionOf({ spec }), lastScripts(fs, id)]);
  // Other files may be tables that the job reloads.
  const isCode = (path: string): boolean =>
    path.endsWith('.py') || spec.stages.some(({ run }) => run === path);
  const edited = changedScripts([recorded ?? {}], now).filter(isCode);
  if (edited.length === 0 || (await isOutdated(fs, id))) return;
  const admitted = (await readVersionsIn(fs, admittedFileName(id))).at(-1);
  if (admitted !== undefined && !changedScripts([admitted], now).some(isCode)) return;
  throw fault('SCRIPT_EDITED', { scripts: edited.map(normalize).join(', ') });
}

function isGuarded(spec: JobSpec): boolean {
  if (spec.names !== 'local' || spec.queries === undefined) return false;
  return queriesAfterSteps(spec).length > 0 || sinksAfterSteps(spec).length > 0;
}

function admittedFileName(job: string): string {
  return `jobs/${job}/admitted`;
}
