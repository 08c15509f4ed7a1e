/**
 * Collects the files that a cluster job uploads, on the machine that submits it.
 *
 * 1. The script of a stage, if it is a file here. Every node has its own bundled operators and commands.
 * 2. Files inside the job's folder keep their places relative to it. A script from elsewhere gets a folder of its own.
 * 3. Everything under `files:`, and the file of `requirements:`.
 * 4. A stream in a Python project brings that project (`project-files.ts`).
 * 5. Any other Python script brings the modules beside it that it imports, and their packages whole.
 * 6. Outside a project, what a script or its arguments name comes too, if it is small and there is room: a script may
 *    name a file without opening it. Hidden files stay, since they often hold secrets.
 * 7. The secret files of connectors never come along.
 * 8. If an undeclared project (4) or whole packages (5) cannot be uploaded, the job gets a warning and goes without.
 */

import { access, constants, readdir, readFile, stat } from 'node:fs/promises';
import { basename, dirname, isAbsolute, join, relative, resolve, sep } from 'node:path';
import {
  PACKAGE_BYTES_MAX,
  PACKAGE_FILES_MAX,
  type PackagedFile,
  type PackageManifest,
  VARIABLES_MAX,
} from '../../api/index.ts';
import { secretFiles } from '../../connectors/index.ts';
import { fault, isFault, reasonOf } from '../../core/index.ts';
import { isQuery, type JobSpec, operatorCandidates, writtenStage } from '../../job/index.ts';
import {
  declaredDependencies,
  followImports,
  type HostEnvironment,
  importedModules,
  importFolders,
  isDeclaredProject,
  isInside,
  namedEntries,
  ownEnvironment,
  projectRoot,
  pythonEntries,
  runsPythonStream,
} from '../../operator/index.ts';
import { digestOf, type LocalPackage, sha256Of } from './job-package.ts';
import { filesInArguments, fitting } from './omitted-files.ts';
import { ARCHIVE, type ArchivedFile, packArchive } from './project-archive.ts';
import { type ProjectFiles, projectFiles, projectPath } from './project-files.ts';
import { sourceTree } from './source-tree.ts';

/** What Python makes by itself. */
const SKIPPED = '__pycache__';
const EXECUTABLE = 0o111;
/** Larger files and folders have to be listed under `files:` (6). */
const NAMED_BYTES_MAX = 16 * 1024 * 1024;
const NAMED_FILES_MAX = 200;
const DOTENV_NAME = /^[ \t]*(?:export[ \t]+)?(\w+)[ \t]*=/gm;

export interface Submitter {
  readonly env: HostEnvironment;
  /** Files and folders of the command itself, such as its data directory and cluster key. */
  readonly withheld: readonly string[];
}

/**
 * Collects the package of `spec`.
 * @param submitter absent for a job that an earlier release started, which has no project and only imported modules
 * @throws PACKAGE_FILE_UNUSABLE, PACKAGE_TOO_LARGE, and what `projectFiles` throws
 */
export async function collectPackage(spec: JobSpec, submitter?: Submitter): Promise<LocalPackage> {
  const streams = submitter === undefined ? [] : await streamsOf(spec);
  const root = streams.map(projectRoot).find((each) => each !== null) ?? null;
  const warnings: string[] = [];
  const without = (error: unknown, warning: string): null => {
    if (!isFault(error)) throw error;
    warnings.push(`${warning}: ${reasonOf(error)}`);
    return null;
  };
  const scope = { streams, root: null, hasWholePackages: submitter !== undefined };
  if (root !== null) {
    const whole = await collect(spec, submitter, { ...scope, root }).catch((error: unknown) => {
      if (isDeclaredProject(root)) throw error;
      return without(
        error,
        'the job runs without the other files and the dependencies of its project',
      );
    });
    if (whole !== null) return whole;
  }
  const found = await collect(spec, submitter, scope).catch((error: unknown) => {
    without(error, 'of its packages, the job gets only the modules that it imports by name');
    return collect(spec, submitter, { ...scope, hasWholePackages: false });
  });
  return { ...found, warnings };
}

interface Scope {
  readonly streams: readonly string[];
  readonly root: string | null;
  readonly hasWholePackages: boolean;
}

async function collect(
  spec: JobSpec,
  submitter: Submitter | undefined,
  { streams, root, hasWholePackages }: Scope,
): Promise<LocalPackage> {
  const members = streams.filter((script) => root !== null && projectRoot(script) === root);
  const collected = new Collection(spec.baseDir, root, secretFiles(spec));
  const scripts: Record<string, string> = {};
  for (const [i, stage] of spec.stages.entries()) {
    const script = await scriptOf(spec, stage.run);
    if (script !== null) {
      scripts[String(writtenStage(spec.stages, i + 1))] = await collected.add(script);
      if (!members.includes(script)) await collected.addImports(script, hasWholePackages);
    }
    for (const listed of stage.files) await collected.addListed(listed, `stage ${stage.name}`);
  }
  for (const listed of spec.files) await collected.addListed(listed, 'the job');
  const { requirements } = spec;
  if (requirements !== '') await collected.addListed(requirements, 'the job');
  for (const script of requirements === '' ? streams : []) {
    if (!members.includes(script)) await collected.addWheels(script);
  }
  const withheld = [...secretFiles(spec), ...(submitter?.withheld ?? [])];
  const project =
    root === null ? null : await projectFiles({ spec, root, scripts: members, withheld });
  for (const { run, args } of spec.stages) {
    const script = await scriptOf(spec, run);
    // The files that a query names are sources, unlike those that its functions name.
    if (isQuery(run) && (script === null || !streams.includes(script))) continue;
    await collected.addNamed(
      script,
      isQuery(run) ? [] : args,
      script !== null && members.includes(script) ? project : null,
    );
  }
  const places = project === null ? null : await collected.addProject(project, members);
  const python = submitter !== undefined &&
    streams.length > 0 && {
      variables: await variableNames(submitter.env, [spec.baseDir, root ?? spec.baseDir]),
      omitted: fitting([...collected.omitted]),
      ...(places && { project: places }),
    };
  const { files, contents, left } = collected;
  const manifest = { files: [...files.values()], scripts, ...(python && { python }) };
  return { manifest, contents, left: [...left] };
}

/** The scripts of `spec` on this machine that use the package `rainstorm`. */
export async function streamsOf(spec: JobSpec): Promise<string[]> {
  const streams = await Promise.all(spec.stages.map((stage) => streamOf(spec, stage)));
  return [...new Set(streams.filter((script) => script !== null))];
}

export async function streamOf(
  spec: JobSpec,
  { run, protocol }: JobSpec['stages'][number],
): Promise<string | null> {
  const script = protocol === 'text' || protocol === 'none' ? null : await scriptOf(spec, run);
  return script !== null && (await runsPythonStream(script)) ? script : null;
}

/** The variables that a local run would see, including those that it may load from a `.env` file. */
async function variableNames(env: HostEnvironment, folders: readonly string[]): Promise<string[]> {
  const names = Object.keys(ownEnvironment(env));
  for (const path of folders.map((folder) => join(folder, '.env'))) {
    const text = await readFile(path, 'utf8').catch(() => ''); // then the job cannot read it either
    names.push(...[...text.matchAll(DOTENV_NAME)].map(([, name]) => name));
  }
  const valid = [...new Set(names)].filter((name) => /^\w{1,255}$/.test(name));
  return valid.sort().slice(0, VARIABLES_MAX);
}

/** A digest of what `spec` has beside it, to tell whether packages have to be installed again. */
export async function digestBeside(spec: JobSpec): Promise<string> {
  const { manifest } = await collectPackage(spec);
  return digestOf(manifest, await modulesOf(manifest, spec.baseDir));
}

/** The places of all modules that the scripts in `folder` import, and of the files that they name. */
export async function modulesOf(
  { scripts }: PackageManifest,
  folder: string,
): Promise<ReadonlySet<string>> {
  const each = Object.values(scripts).map(async (place) => {
    const script = join(folder, place);
    const named = await namedEntries({ script, args: [], home: folder });
    const files = await Promise.all(named.map(({ path }) => smallEntry(path)));
    return [
      ...(await importedModules(script, [])),
      ...files.flatMap((entry) => entry?.files ?? []),
    ];
  });
  return new Set((await Promise.all(each)).flat().map((path) => relative(folder, path)));
}

/** The file here that `run` names; null for a bundled operator or a command. */
export async function scriptOf(spec: JobSpec, run: string): Promise<string | null> {
  for (const candidate of operatorCandidates(spec, run)) {
    if (candidate.kind !== 'file') return null;
    const found = await stat(candidate.path).catch(() => null); // not here: the next place
    if (found?.isFile() === true) return candidate.path;
  }
  return null;
}

interface SmallEntry {
  readonly files: readonly string[];
  readonly bytes: number;
}

/** The files of the file or folder at `path`; null when they are too many or too large, or cannot be read (6). */
async function smallEntry(path: string): Promise<SmallEntry | null> {
  try {
    await access(path, constants.R_OK);
    return await readableEntry(path);
  } catch {
    return null; // a script may name it without opening it
  }
}

async function readableEntry(path: string): Promise<SmallEntry | null> {
  const found = await stat(path);
  if (found.isFile()) {
    return found.size <= NAMED_BYTES_MAX ? { files: [path], bytes: found.size } : null;
  }
  const files: string[] = [];
  let bytes = 0;
  for (const entry of found.isDirectory() ? await readdir(path, { withFileTypes: true }) : []) {
    const each = join(path, entry.name);
    // a link to a folder may lead back to this one
    if (entry.name === SKIPPED || isHidden(entry.name)) continue;
    if (!(entry.isDirectory() || (await isFile(each)))) continue;
    const inside = await smallEntry(each);
    files.push(...(inside?.files ?? []));
    bytes += inside?.bytes ?? 0;
    if (inside === null || files.length > NAMED_FILES_MAX || bytes > NAMED_BYTES_MAX) return null;
  }
  return { files, bytes };
}

function isHidden(name: string): boolean {
  return name.split(sep).some((part) => part.startsWith('.'));
}

async function isFile(path: string): Promise<boolean> {
  const found = await stat(path).catch(() => null); // a link to nothing
  return found?.isFile() === true;
}

class Collection {
  readonly files = new Map<string, PackagedFile>();
  readonly contents = new Map<string, Uint8Array>();
  /** what the scripts may need, but is not uploaded */
  readonly left = new Set<string>();
  /** the places of files that exist here, but are not uploaded */
  readonly omitted = new Set<string>();
  readonly #baseDir: string;
  readonly #root: string | null;
  /** the folder that the top of the package stands for */
  readonly #top: string;
  readonly #secrets: readonly string[];
  #bytes = 0;

  constructor(baseDir: string, root: string | null, secrets: readonly string[]) {
    this.#secrets = secrets;
    this.#baseDir = baseDir;
    this.#root = root;
    this.#top = root !== null && isInside(root, baseDir) ? root : baseDir;
  }

  /** Adds the file at `path`; gives its path in the package. */
  async add(path: string, place = this.#placeOf(path)): Promise<string> {
    if (this.files.has(place) || this.#secrets.includes(path)) return place;
    this.#put(await readAs(path, place));
    return place;
  }

  /** Adds what `script` imports. A package may load any of its modules, which may import further ones (5). */
  async addImports(script: string, hasWholePackages: boolean): Promise<void> {
    const whole = new Set<string>();
    const [sources, resources]: string[][] = [pythonEntries(script), []];
    const folders = [...new Set(sources.map((source) => dirname(source)))];
    for (let known = 0; known < sources.length; ) {
      known = sources.length;
      const { modules, packages } = await followImports(sources, folders);
      sources.push(...modules);
      for (const folder of hasWholePackages ? packages.filter((each) => !whole.has(each)) : []) {
        whole.add(folder);
        const paths = (await sourceTree(folder)).map(({ path }) => path);
        sources.push(...paths.filter((path) => path.endsWith('.py') && !sources.includes(path)));
        resources.push(...paths.filter((path) => !path.endsWith('.py')));
      }
      if (!hasWholePackages) break;
    }
    for (const path of sources) await this.add(path, this.#placeBeside(script, path));
    for (const path of resources) {
      await this.#addIfSmall(
        path,
        this.#placeBeside(script, path),
        relative(dirname(script), path),
      );
    }
  }

  /** Adds the local packages that the PEP 723 block of `script` installs. */
  async addWheels(script: string): Promise<void> {
    const { paths = [], folder = '' } = (await declaredDependencies(script, null)) ?? {};
    for (const name of paths) {
      const top = projectPath(dirname(script), folder, name);
      for (const { path } of await sourceTree(top, { usesGitignore: false })) {
        await this.add(path, this.#placeBeside(script, path));
      }
    }
  }

  /** Adds what `script` and its arguments name (6). Inside its project, it only notes what is missing. */
  async addNamed(
    script: string | null,
    args: readonly string[],
    project: ProjectFiles | null,
  ): Promise<void> {
    const beside = script === null ? '' : dirname(this.#placeOf(script));
    const around = { script, args, home: this.#baseDir };
    for (const { name, path } of await namedEntries(around)) {
      if (project !== null && this.#root !== null && isInside(path, this.#root)) continue;
      if (project !== null && this.#root !== null && isInside(this.#root, path)) {
        const isTaken =
          this.files.has(this.#placeOf(path)) ||
          project.files.some((file) => file.path === path || file.path.startsWith(path + sep)) ||
          project.readable.includes(path + sep);
        if (!isTaken && !project.isWithheld(path)) this.left.add(name);
        continue;
      }
      const place = this.#insidePath(path) ?? join(beside, name);
      if (isHidden(name)) this.left.add(name);
      else await this.#addIfSmall(path, place, name);
      if (this.left.has(name) && (await isFile(path))) this.omitted.add(place);
    }
    for (const name of await filesInArguments(args, this.#baseDir)) {
      const path = resolve(this.#baseDir, name);
      if (isAbsolute(name)) this.omitted.add(path);
      else if (!isInside(this.#top, path)) this.omitted.add(relative(this.#top, path));
    }
  }

  /** Adds the files of the project that have no place yet, as one archive (4). */
  async addProject(
    { files, readable }: ProjectFiles,
    scripts: readonly string[],
  ): Promise<{ root: string; home: string }> {
    const root = this.#root ?? this.#baseDir;
    const archived: ArchivedFile[] = [];
    for (const { path } of files) {
      const place = this.#placeOf(path);
      if (!this.files.has(place)) archived.push(await readAs(path, place));
    }
    this.#put({ path: ARCHIVE, executable: false, contents: packArchive(archived) });
    // A package that loads its modules by itself would silently lack those that git ignores.
    const taken = new Set(files.map(({ path }) => path));
    for (const path of readable.filter((each) => !taken.has(each))) {
      this.omitted.add(this.#placeOf(path) + (path.endsWith(sep) ? sep : ''));
    }
    const folders = [...scripts.map(dirname), ...(await importFolders(root))];
    for (const folder of (await followImports(scripts, folders)).packages) {
      for (const { path } of await sourceTree(folder, { usesGitignore: false })) {
        if (path.endsWith('.py') && !taken.has(path)) this.left.add(relative(root, path));
      }
    }
    return { root: this.#placeOf(root), home: relative(this.#top, this.#baseDir) };
  }

  async #addIfSmall(path: string, place: string, name: string): Promise<void> {
    const entry = await smallEntry(path);
    const hasRoom =
      entry !== null &&
      this.#bytes + entry.bytes <= PACKAGE_BYTES_MAX &&
      this.files.size + entry.files.length <= PACKAGE_FILES_MAX;
    if (!hasRoom) this.left.add(name);
    else for (const file of entry.files) await this.add(file, join(place, relative(path, file)));
  }

  #put({ path, executable, contents }: ArchivedFile): void {
    this.#bytes += contents.length;
    if (this.#bytes > PACKAGE_BYTES_MAX || this.files.size >= PACKAGE_FILES_MAX) {
      throw fault('PACKAGE_TOO_LARGE', {
        file: path === ARCHIVE ? 'the project' : path,
        files: PACKAGE_FILES_MAX,
        mebibytes: PACKAGE_BYTES_MAX / 1024 / 1024,
      });
    }
    const sha256 = sha256Of(contents);
    this.files.set(path, { path, sha256, bytes: contents.length, executable });
    this.contents.set(sha256, contents);
  }

  /** Adds a file or folder that `where` lists under `files:`. */
  async addListed(listed: string, where: string): Promise<void> {
    const path = resolve(this.#baseDir, listed);
    const unusable = (reason: string): Error =>
      fault('PACKAGE_FILE_UNUSABLE', { file: listed, where, reason });
    if (this.#insidePath(path) === null) throw unusable('it is outside the folder of the job file');
    const found = await stat(path).catch((error: unknown) => {
      throw unusable(reasonOf(error));
    });
    if (found.isFile()) return void (await this.add(path));
    if (!found.isDirectory()) throw unusable('it is neither a file nor a folder');
    for (const entry of await readdir(path, { recursive: true, withFileTypes: true })) {
      const each = join(entry.parentPath, entry.name);
      if (entry.isFile() && !each.split(sep).includes(SKIPPED)) await this.add(each);
    }
  }

  #placeBeside(script: string, path: string): string {
    return join(dirname(this.#placeOf(script)), relative(dirname(script), path));
  }

  #placeOf(path: string): string {
    if (isInside(this.#top, path)) return relative(this.#top, path);
    const inProject = this.#root !== null && isInside(this.#root, path) ? this.#root : null;
    const folder = sha256Of(Buffer.from(inProject ?? path)).slice(0, 8);
    return join(
      'elsewhere',
      folder,
      inProject === null ? basename(path) : relative(inProject, path),
    );
  }

  /** The place of `path` if it is in the folder of the job file, otherwise null. */
  #insidePath(path: string): string | null {
    return path !== this.#baseDir && isInside(this.#baseDir, path)
      ? relative(this.#top, path)
      : null;
  }
}

async function readAs(path: string, place: string): Promise<ArchivedFile> {
  try {
    const executable = ((await stat(path)).mode & EXECUTABLE) !== 0;
    return { path: place, executable, contents: await readFile(path) };
  } catch (error) {
    throw fault('PROJECT_FILE_UNREADABLE', { path, reason: reasonOf(error) }, error);
  }
}
