/**
 * Records the code that a job has run with, so that a later command can tell which files have been edited.
 * Here a *version* is a set of digests: of the scripts, the modules that they import and the files that they name.
 *
 *   jobs/<id>/scripts = *( version LF )     ; JSON: the SHA-256 of each script by its `run:`, and of modules and files by their path
 *   jobs/<id>/loaded  = *( version LF )     ; further modules that processes have loaded
 *
 * V1  A version is added when a job resumes with scripts that differ from the last version.
 * V2  While the job has no output, a new version replaces the old one: users often fix a script that did not start.
 * V3  Jobs of older releases have no such file, and get no warning.
 * V4  While an edited job awaits its rebuild, its last version matches no scripts, so it always counts as edited.
 * V5  A module that is imported dynamically is recorded in `loaded` when a process first loads it. That digest
 *     applies to every version that has none of its own for the module.
 */
import { createHash } from 'node:crypto';
import { createReadStream } from 'node:fs';
import { stat } from 'node:fs/promises';
import { normalize, relative, resolve } from 'node:path';
import type { PackageManifest } from '../../api/index.ts';
import { type FileSystem, lengthOf } from '../../hydfs/index.ts';
import {
  canonicalJson,
  isUpsert,
  type JobPlan,
  type JobSpec,
  jsonLines,
  scriptsFileName,
  sinkSpecs,
  walFileName,
  writtenStage,
} from '../../job/index.ts';
import { importedModules, namedEntries } from '../../operator/index.ts';
import { scriptOf } from '../package/package-files.ts';
import { ARCHIVE } from '../package/project-archive.ts';
import { hasResults } from '../results/markers.ts';
import { goneInput } from './gone-input.ts';

/** A larger file that a script names is taken for data, and is not hashed. */
const LOOKED_UP_BYTES_MAX = 16 * 1024 * 1024;
const DATABASE_FILE = /\.(?:db|sqlite3?)$/;

/** Stands in for a digest, and matches no file (V4). */
const OUTDATED = 'outdated';
/** A key that is no path. It marks a version that replaces all earlier ones, in one atomic append (V2). */
const REPLACES_EARLIER = '';

export type Version = Readonly<Record<string, string>>;

interface JobFiles {
  readonly spec: JobSpec;
  /** The uploaded files of a cluster job. A local job has none, and its files are hashed where they are. */
  readonly manifest?: PackageManifest | undefined;
  /** Digests taken earlier in this command. They take precedence, so a file saved since counts as another edit. */
  readonly judged?: Version | undefined;
}

/** Records the scripts with which the new job `job` starts. This is idempotent. */
export async function storeScripts(fs: FileSystem, job: string, files: JobFiles): Promise<void> {
  const version = await versionOf(files);
  if (Object.keys(version).length > 0) await writeVersion(fs, scriptsFileName(job), version, 1);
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
  const changed = changedScripts(before, version);
  if (changed.length === 0) return null;
  if (await hasMadeNothing(fs, plan)) {
    await appendVersion(fs, scriptsFileName(plan.id), { ...version, [REPLACES_EARLIER]: 'first' });
    return null;
  }
  await recordScripts(fs, plan.id, files);
  const have = changed.length === 1 ? 'has' : 'have';
  return `${changed.map(normalize).join(', ')} ${have} changed since this job started, so the results so far come from the old version${await restartAdvice(fs, plan)}`;
}

/** Recommends `--restart` only where it gives the same results again, once. */
async function restartAdvice(fs: FileSystem, plan: JobPlan): Promise<string> {
  if (sinkSpecs(plan.spec).some((sink) => sink.connector && !isUpsert(sink))) return '';
  const gone = await goneInput(fs, plan);
  return gone === null
    ? '; use --restart to recompute them'
    : `; --restart would discard them, but ${gone}`;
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
  if (before.length === 0 || canonicalJson(before.at(-1)) === canonicalJson(version)) return;
  await appendVersion(fs, scriptsFileName(job), version);
}

/** Makes any scripts count as edited, so that the job is rebuilt when it resumes (V4). */
export async function markOutdated(fs: FileSystem, { id, spec }: JobPlan): Promise<void> {
  const version = Object.fromEntries(spec.stages.map(({ run }) => [run, OUTDATED]));
  await appendVersion(fs, scriptsFileName(id), version);
}

export async function isOutdated(fs: FileSystem, job: string): Promise<boolean> {
  return Object.values((await lastScripts(fs, job)) ?? {}).includes(OUTDATED);
}

export async function lastScripts(fs: FileSystem, job: string): Promise<Version | undefined> {
  return (await readVersions(fs, job)).at(-1);
}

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

/** The digests of the local files `names`. Files that cannot be read are left out. */
export async function digestsOf(
  { spec, judged }: JobFiles,
  names: readonly string[],
): Promise<Version> {
  const version: Record<string, string> = {};
  for (const name of names) {
    const sha =
      judged?.[name] ?? (await digestOfFile(resolve(spec.baseDir, name)).catch(() => null));
    if (sha !== null) version[name] = sha;
  }
  return version;
}

export async function readVersionsIn(fs: FileSystem, name: string): Promise<Version[]> {
  // jobs of older releases have no such file (V3)
  if ((await lengthOf(fs, name)) === null) return [];
  const versions: Version[] = [];
  for await (const version of jsonLines<Version>(fs.read(name))) versions.push(version);
  return versions;
}

/** The files of `version` that had another digest in any of the versions `before`. */
export function changedScripts(before: readonly Version[], version: Version): string[] {
  return Object.keys(version).filter((run) =>
    before.some((earlier) => earlier[run] !== undefined && earlier[run] !== version[run]),
  );
}

/** The present digests of the scripts, and of the files that they import or name. */
export async function versionOf({ spec, manifest, judged }: JobFiles): Promise<Version> {
  const version: Record<string, string> = {};
  for (const [i, { run }] of spec.stages.entries()) {
    const sha =
      manifest === undefined
        ? await digestOfLocalScript(spec, run)
        : digestOfUploadedScript(manifest, writtenStage(spec.stages, i + 1));
    if (sha !== null) version[run] = sha;
  }
  const now = { ...(await digestsOfDependencies({ spec, manifest })), ...version };
  if (judged === undefined || manifest !== undefined) return now;
  return Object.fromEntries(Object.entries(now).map(([path, sha]) => [path, judged[path] ?? sha]));
}

/** The SHA-256 of what the scripts import from beside them, and of files that they name, by their path. */
async function digestsOfDependencies({ spec, manifest }: JobFiles): Promise<Version> {
  const data = [...spec.sources, ...sinkSpecs(spec)].map(({ file }) => resolve(spec.baseDir, file));
  if (manifest !== undefined) {
    const scripts = new Set(Object.values(manifest.scripts));
    const others = manifest.files.filter(
      ({ path }) => !scripts.has(path) && !data.includes(resolve(spec.baseDir, path)),
    );
    return Object.fromEntries(
      others.map(({ path, sha256 }) => [path === ARCHIVE ? 'the project' : path, sha256]),
    );
  }
  if (spec.names !== 'local') return {};
  const version: Record<string, string> = {};
  for (const { run, args } of spec.stages) {
    const script = await scriptOf(spec, run);
    if (script === null) continue;
    const named = await namedEntries({ script, args, home: spec.baseDir });
    const paths = new Set([...(await importedModules(script)), ...named.map(({ path }) => path)]);
    for (const path of paths) {
      if (path === script || data.includes(path)) continue;
      const sha = await digestOfLookedUp(path).catch(() => null); // it may be named without being opened
      if (sha !== null) version[relative(spec.baseDir, path)] = sha;
    }
  }
  return version;
}

/** The digest of a small file that a script names. Databases are skipped, since the script may write to them. */
async function digestOfLookedUp(path: string): Promise<string | null> {
  if (DATABASE_FILE.test(path)) return null;
  const found = await stat(path);
  return found.isFile() && found.size <= LOOKED_UP_BYTES_MAX ? digestOfFile(path) : null;
}

function digestOfUploadedScript({ files, scripts }: PackageManifest, stage: number): string | null {
  const path = scripts[String(stage)];
  return files.find((file) => file.path === path)?.sha256 ?? null;
}

async function digestOfLocalScript(spec: JobSpec, run: string): Promise<string | null> {
  const script = spec.names === 'local' ? await scriptOf(spec, run) : null;
  return script === null ? null : digestOfFile(script);
}

async function digestOfFile(path: string): Promise<string> {
  const hash = createHash('sha256');
  for await (const piece of createReadStream(path)) hash.update(piece);
  return hash.digest('hex');
}

/** No stage has results or a state. */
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
