/**
 * Keeps a process from running an edit that `decide/old-rows.ts` has not judged. A local job runs its scripts where they are,
 * so each new process loads whatever was last saved there.
 *
 *   jobs/<id>/admitted = *( version LF )     ; as in `runs/script-versions.ts`
 *
 * 1. The code must be that of the job's last recorded version, or the last that was admitted. An update records its
 *    version only after the tasks have begun to restart, and a retry may record none.
 * 2. A digest does not show what a process has loaded if the file was saved after that process started. A new job records
 *    such a file as edited, and an update or a task replaces its process.
 * 3. The process itself checks the modules that it imports later (`hosts/late_imports.py`).
 * 4. It reports those that the job does not know yet, which then count as its code. Installed packages, Python and
 *    RainStorm do not count, so that a job resumes after an upgrade.
 */
import { realpath, stat } from 'node:fs/promises';
import { normalize, relative, resolve } from 'node:path';
import { type Clock, fault } from '../../core/index.ts';
import type { FileSystem } from '../../hydfs/index.ts';
import { isQueryJob, type JobPlan, type JobSpec } from '../../job/index.ts';
import type { CodeCheck, CodeFile } from '../../operator/index.ts';
import { scriptOf } from '../package/package-files.ts';
import { keepsRows } from '../runs/row-holders.ts';
import {
  appendVersion,
  changedScripts,
  currentVersion,
  isOutdated,
  lastScripts,
  readVersionsIn,
  recordLoaded,
  type Version,
  versionOf,
} from '../runs/script-versions.ts';
import type { DescribedJob } from '../streams/describe-job.ts';

/** A digest that no file has. */
const UNKNOWN = 'unknown';

/** Lets the processes of a job run its scripts as they were judged. */
export async function admitCode(
  fs: FileSystem,
  { id, spec }: JobPlan,
  judged: Version | undefined,
): Promise<void> {
  if (!isGuarded(spec)) return;
  const name = admittedFileName(id);
  const number = (await readVersionsIn(fs, name)).length + 1;
  await appendVersion(fs, name, {
    version: await currentVersion(fs, id, { spec, judged }),
    number,
  });
}

/** The digests of what a new local job with queries has loaded (2); undefined for other jobs. */
export async function describedVersion(
  { spec, streams }: DescribedJob,
  clock: Clock,
): Promise<Version | undefined> {
  const hasQueries = streams.some((stream) => stream?.steps.some(({ kind }) => kind === 'sql'));
  if (spec.names !== 'local' || !hasQueries) return undefined;
  const startedAt = Math.min(...streams.flatMap((stream) => stream?.startedAt ?? []));
  const version = { ...(await versionOf({ spec })) };
  for (const { name, savedAt } of await codeFiles(spec, version))
    if (startedAt < savedAt && savedAt <= clock.wall()) version[name] = UNKNOWN;
  return version;
}

/** Whether `job` may describe an earlier text of its files (2). */
export async function isStale(job: DescribedJob, clock: Clock): Promise<boolean> {
  return Object.values((await describedVersion(job, clock)) ?? {}).includes(UNKNOWN);
}

/** What to await once a process has loaded its script, if the job needs that. It throws SCRIPT_EDITED. */
export function loadedCodeCheck(
  fs: FileSystem,
  plan: JobPlan,
  broken: (error: unknown) => void,
): CodeCheck | undefined {
  if (!isGuarded(plan.spec)) return undefined;
  return async () => ({
    files: await checkCode(fs, plan),
    report: (modules) => void addModules(fs, plan, modules).catch(broken),
  });
}

/**
 * Records newly reported modules, which count as the job's code from now on (4).
 * @throws SCRIPT_EDITED if another process has loaded another text
 */
async function addModules(fs: FileSystem, { id, spec }: JobPlan, byPath: Version): Promise<void> {
  const folder = await realpath(spec.baseDir);
  const nameOf = (path: string): string =>
    path.startsWith(`${folder}/`) ? relative(folder, path) : path;
  const modules = Object.fromEntries(
    Object.entries(byPath).map(([path, digest]) => [nameOf(path), digest]),
  );
  await recordLoaded(fs, id, modules);
  const edited = changedScripts([(await lastScripts(fs, id)) ?? {}], modules);
  if (edited.length > 0) throw fault('SCRIPT_EDITED', { scripts: edited.join(', ') });
}

async function checkCode(fs: FileSystem, { id, spec }: JobPlan): Promise<CodeFile[]> {
  const [now, recorded = {}] = await Promise.all([
    currentVersion(fs, id, { spec }),
    lastScripts(fs, id),
  ]);
  const editedSince = (version: Version): string[] =>
    changedScripts([version], now).filter((name) => isCode(spec, name));
  const edited = editedSince(recorded);
  if (edited.length > 0 && !(await isOutdated(fs, id))) {
    const admitted = (await readVersionsIn(fs, admittedFileName(id))).at(-1);
    if (admitted === undefined || editedSince(admitted).length > 0)
      throw fault('SCRIPT_EDITED', { scripts: edited.map(normalize).join(', ') });
  }
  return codeFiles(spec, now);
}

async function codeFiles(spec: JobSpec, version: Version): Promise<CodeFile[]> {
  const files: CodeFile[] = [];
  for (const name of Object.keys(version).filter((each) => isCode(spec, each))) {
    const script = isScript(spec, name) ? await scriptOf(spec, name) : null;
    const path = script ?? resolve(spec.baseDir, name);
    const found = await stat(path).catch(() => null); // Python reports a file that has gone
    const savedAt = Math.floor(found?.ctimeMs ?? 0);
    files.push({ name, path, sha256: version[name], savedAt });
  }
  return files;
}

/** Other files may be tables that the job reloads. */
function isCode(spec: JobSpec, name: string): boolean {
  return name.endsWith('.py') || isScript(spec, name);
}

function isScript({ stages }: JobSpec, name: string): boolean {
  return stages.some(({ run }) => run === name);
}

/** A Python file without steps counts too, because an edit may add the first. */
function isGuarded(spec: JobSpec): boolean {
  if (spec.names !== 'local' || spec.queries === undefined) return false;
  const hasPython = !isQueryJob(spec) || spec.queries.some((query) => query.callsFunctions);
  return hasPython && spec.queries.some(keepsRows);
}

function admittedFileName(job: string): string {
  return `jobs/${job}/admitted`;
}
