/**
 * Keeps the history of the code that a job has run, so that a later command can name the files that
 * the user has edited. A *version* maps each file of that code to its digest (`script-digests.ts`).
 *
 * Two files hold the history. Each line is a version, such as `{"job.py":"9f86...","util.py":"60e3..."}`.
 *
 *   jobs/<id>/scripts   the versions with which the job has started or resumed, oldest first
 *   jobs/<id>/loaded    modules that no `import` line shows, as reported by the job's processes
 *
 * Each line of a third, `jobs/<id>/unaddressed`, is a result of `unaddressedDigests`.
 *
 * V1  A version is added when a job resumes with scripts that differ from the last version.
 * V2  While the job has no output, a new version replaces the earlier ones. Users often fix a script
 *     that did not start, and that needs no warning.
 * V3  Jobs of older releases have no history, and get no warning.
 * V4  While an edited job awaits its rebuild, its last version matches no scripts, so the job always
 *     counts as edited.
 * V5  The first digest of a module in `loaded` counts as part of every version that lacks that module.
 * V6  An edit from now on replaces the earlier versions too, because the user has chosen to keep their results.
 * V7  Scripts that differ only in the addresses and credentials of their URLs give the same results, so they get no warning.
 */

import { normalize } from 'node:path';
import { hasMovableEndpoints } from '../../connectors/index.ts';
import { unlistedWarning, warningLine } from '../../core/index.ts';
import { type FileSystem, lengthOf } from '../../hydfs/index.ts';
import {
  canonicalJson,
  isUpsert,
  type JobPlan,
  jsonLines,
  scriptsFileName,
  sinkSpecs,
  walFileName,
} from '../../job/index.ts';
import { hasResults } from '../results/markers.ts';
import {
  digestsOf,
  type JobFiles,
  unaddressedDigests,
  type Version,
  versionOf,
} from './script-digests.ts';

/** Stands in for a digest, and matches no file (V4). */
const OUTDATED = 'outdated';
/** A key that is no path. It marks a version that replaces all earlier ones, in one atomic append (V2). */
const REPLACES_EARLIER = '';

/** Records the scripts with which the new job `job` starts. This is idempotent. */
export async function storeScripts(fs: FileSystem, job: string, files: JobFiles): Promise<void> {
  const version = await versionOf(files);
  if (Object.keys(version).length > 0) await writeVersion(fs, scriptsFileName(job), version, 1);
  await recordUnaddressed(fs, job, files);
}

/**
 * Records the scripts with which a job resumes.
 * @returns a warning if other scripts have produced some of its results, otherwise null
 */
export async function noteOnScripts(
  fs: FileSystem,
  plan: JobPlan,
  files: JobFiles,
): Promise<string | null> {
  const before = await readVersions(fs, plan.id);
  const version = await currentVersion(fs, plan.id, files);
  if (changedScripts(before, version).length === 0) return null;
  const unaddressed = await recordUnaddressed(fs, plan.id, files);
  if (await hasMadeNothing(fs, plan)) {
    await appendVersion(fs, scriptsFileName(plan.id), { ...version, [REPLACES_EARLIER]: 'first' });
    return null;
  }
  await recordScripts(fs, plan.id, files);
  const changed = changedScripts(before.map(unaddressed), unaddressed(version));
  if (changed.length === 0) return null;
  const have = changed.length === 1 ? 'has' : 'have';
  const names = changed.map(normalize).join(', ');
  const advice = restartAdvice(plan);
  return warningLine(
    unlistedWarning(
      `${names} ${have} changed since this job started, so the results so far come from the old version${advice}`,
    ),
  );
}

/** Records the present scripts without their addresses. Returns what gives any version such digests (V7). */
async function recordUnaddressed(
  fs: FileSystem,
  job: string,
  files: JobFiles,
): Promise<(version: Version) => Version> {
  if (!hasMovableEndpoints(files.spec)) return (version) => version;
  const name = `jobs/${job}/unaddressed`;
  const stored: Version = Object.assign({}, ...(await readVersionsIn(fs, name)));
  const present = await unaddressedDigests(fs, job, files);
  if (Object.keys(present).some((digest) => !(digest in stored)))
    await appendVersion(fs, name, present);
  const digests = { ...stored, ...present };
  return (version) =>
    Object.fromEntries(Object.entries(version).map(([file, own]) => [file, digests[own] ?? own]));
}

/** Recommends `--restart`, unless that would duplicate results. */
function restartAdvice(plan: JobPlan): string {
  const appendsExternally = sinkSpecs(plan.spec).some((sink) => sink.connector && !isUpsert(sink));
  if (appendsExternally) return '';
  const isFollowed = plan.spec.sources.some(({ follow }) => follow);
  return `; use --restart to recompute them${isFollowed ? ' from the input that is left' : ''}`;
}

/** The scripts that differ from those that the job last ran. */
export async function editedScripts(
  fs: FileSystem,
  job: string,
  files: JobFiles,
): Promise<string[]> {
  const last = (await readVersions(fs, job)).slice(-1);
  return changedScripts(last, await currentVersion(fs, job, files)).map(normalize);
}

/** Adds a version when the job resumes with scripts that differ from the last version's (V1). */
export async function recordScripts(fs: FileSystem, job: string, files: JobFiles): Promise<void> {
  const before = await readVersions(fs, job);
  const version = await currentVersion(fs, job, files);
  if (before.length === 0) return; // a job of an older release gets no history (V3)
  if (canonicalJson(before.at(-1)) === canonicalJson(version)) return;
  await recordUnaddressed(fs, job, files);
  await appendVersion(fs, scriptsFileName(job), version);
}

/** Records the scripts of an edit from now on, after which earlier versions need no warning (V6). */
export async function replaceScripts(fs: FileSystem, job: string, files: JobFiles): Promise<void> {
  if ((await readVersions(fs, job)).length === 0) return; // a job of an older release gets no history (V3)
  const version = await currentVersion(fs, job, files);
  await recordUnaddressed(fs, job, files);
  await appendVersion(fs, scriptsFileName(job), { ...version, [REPLACES_EARLIER]: 'first' });
}

/** Makes any scripts count as edited, so that the job is rebuilt when it resumes (V4). */
export async function markOutdated(fs: FileSystem, { id, spec }: JobPlan): Promise<void> {
  const version = Object.fromEntries(spec.stages.map(({ run }) => [run, OUTDATED]));
  await appendVersion(fs, scriptsFileName(id), version);
}

/** Whether `markOutdated` wrote the last version. */
export async function isOutdated(fs: FileSystem, job: string): Promise<boolean> {
  return Object.values((await lastScripts(fs, job)) ?? {}).includes(OUTDATED);
}

export async function lastScripts(fs: FileSystem, job: string): Promise<Version | undefined> {
  return (await readVersions(fs, job)).at(-1);
}

/** The job's history, oldest first, without the versions that were replaced (V2). */
async function readVersions(fs: FileSystem, job: string): Promise<Version[]> {
  const loaded = await readLoaded(fs, job);
  let versions: Version[] = [];
  for (const line of await readVersionsIn(fs, scriptsFileName(job))) {
    const { [REPLACES_EARLIER]: replacesEarlier, ...version } = line;
    if (replacesEarlier !== undefined) versions = [];
    // A loaded module belongs to each version that does not name it (V5).
    versions.push({ ...loaded, ...version });
  }
  return versions;
}

/** Records modules that no `import` line shows. Each counts as it was first loaded (V5). */
export async function recordLoaded(fs: FileSystem, job: string, modules: Version): Promise<void> {
  await fs.create(loadedFileName(job), job);
  await fs.append(loadedFileName(job), Buffer.from(`${JSON.stringify(modules)}\n`));
}

/** The digests of the modules that `recordLoaded` has recorded. The earliest one of each module wins. */
export async function readLoaded(fs: FileSystem, job: string): Promise<Version> {
  const reports = await readVersionsIn(fs, loadedFileName(job));
  return Object.fromEntries(reports.reverse().flatMap((modules) => Object.entries(modules)));
}

function loadedFileName(job: string): string {
  return `jobs/${job}/loaded`;
}

/** The present digests of the job's files, including the further modules that it has loaded (V5). */
export async function currentVersion(
  fs: FileSystem,
  job: string,
  files: JobFiles,
): Promise<Version> {
  const loaded = await digestsOf(files, Object.keys(await readLoaded(fs, job)));
  return { ...loaded, ...(await versionOf(files)) };
}

/** The lines of the file `name`; none if it does not exist (V3). */
export async function readVersionsIn(fs: FileSystem, name: string): Promise<Version[]> {
  if ((await lengthOf(fs, name)) === null) return [];
  const versions: Version[] = [];
  for await (const version of jsonLines<Version>(fs.read(name))) versions.push(version);
  return versions;
}

/** The files of `version` that had another digest in any of the versions `before`. */
export function changedScripts(before: readonly Version[], version: Version): string[] {
  return Object.keys(version).filter((file) =>
    before.some((earlier) => earlier[file] !== undefined && earlier[file] !== version[file]),
  );
}

/** Whether the job has no results yet, and no stage after the source has logged anything. */
export async function hasMadeNothing(fs: FileSystem, plan: JobPlan): Promise<boolean> {
  if (await hasResults(fs, plan)) return false;
  for (const task of plan.tasks) {
    if (task.stage > 0 && (await lengthOf(fs, walFileName(task)))) return false;
  }
  return true;
}

/** Adds a line to the file `name`, which is created if necessary. */
export async function appendVersion(fs: FileSystem, name: string, version: Version): Promise<void> {
  const earlier = await readVersionsIn(fs, name);
  await writeVersion(fs, name, version, earlier.length + 1);
}

/** Does nothing if the file already has a line with this number. */
async function writeVersion(
  fs: FileSystem,
  name: string,
  version: Version,
  lineNumber: number,
): Promise<void> {
  const writer = await fs.openWriter(name, 'submit', 1, { create: true });
  await writer.append({ seq: lineNumber, parts: [Buffer.from(`${JSON.stringify(version)}\n`)] });
}
