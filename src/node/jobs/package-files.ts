/**
 * Finds what a job of a cluster must bring, on the machine of whoever submits it.
 *
 * 1. The script of a stage comes along when it is a file here; a bundled operator or a command of the
 *    PATH does not, every node has its own.
 * 2. What is inside the folder of the job file keeps its place relative to it, so that scripts find
 *    what is beside them. A script from elsewhere stands alone, in a folder of its own.
 * 3. So do the modules beside it that a Python script imports; they stay beside it.
 * 4. Everything listed under `files:` comes along, folders with all that is in them, and the file of
 *    `requirements:`.
 * 5. So does what a script or its arguments name, when it is small and the package has room: a text may name
 *    a file without opening it. So hidden files stay, which often are secrets: `.env`, `.ssh`.
 * 6. The secret files of connectors never come along.
 */

import { access, constants, readdir, readFile, stat } from 'node:fs/promises';
import { basename, dirname, join, relative, resolve, sep } from 'node:path';
import { secretFiles } from '../../connectors/index.ts';
import { fault, reasonOf } from '../../core/index.ts';
import { isQuery, type JobSpec, operatorCandidates, writtenStage } from '../../job/index.ts';
import { importedModules, namedEntries } from '../../operator/index.ts';
import {
  PACKAGE_BYTES_MAX,
  PACKAGE_FILES_MAX,
  type PackagedFile,
  type PackageManifest,
} from '../api/index.ts';
import { digestOf, type LocalPackage, sha256Of } from './job-package.ts';

/** What Python makes by itself. */
const SKIPPED = '__pycache__';
const EXECUTABLE = 0o111;
/** Larger files and folders have to be listed under `files:` (5). */
const NAMED_BYTES_MAX = 16 * 1024 * 1024;
const NAMED_FILES_MAX = 200;

/**
 * Collects the package of `spec`.
 * @throws PACKAGE_FILE_UNUSABLE, PACKAGE_TOO_LARGE
 */
export async function collectPackage(spec: JobSpec): Promise<LocalPackage> {
  const collected = new Collection(spec.baseDir, secretFiles(spec));
  const scripts: Record<string, string> = {};
  for (const [i, stage] of spec.stages.entries()) {
    const script = await scriptOf(spec, stage.run);
    const number = writtenStage(spec.stages, i + 1);
    if (script !== null) scripts[String(number)] = await collected.addScript(script);
    for (const listed of stage.files) await collected.addListed(listed, `stage ${stage.name}`);
  }
  for (const listed of spec.files) await collected.addListed(listed, 'the job');
  const { requirements } = spec;
  if (requirements !== '') await collected.addListed(requirements, 'the job');
  for (const { run, args } of spec.stages) {
    // The files that a query names are sources.
    if (!isQuery(run)) await collected.addNamed(await scriptOf(spec, run), args);
  }
  const { files, contents, left } = collected;
  return { manifest: { files: [...files.values()], scripts }, contents, left: [...left] };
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
    return [...(await importedModules(script)), ...files.flatMap((entry) => entry?.files ?? [])];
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

/** The files of the file or folder at `path`; null when they are too many or too large, or cannot be read (5). */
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
  /** what scripts name and does not come (5) */
  readonly left = new Set<string>();
  readonly #baseDir: string;
  readonly #secrets: readonly string[];
  #bytes = 0;

  constructor(baseDir: string, secrets: readonly string[]) {
    this.#secrets = secrets;
    this.#baseDir = baseDir;
  }

  /** Adds the script at `path` and what it imports; gives its path in the package. */
  async addScript(path: string): Promise<string> {
    const place = await this.add(path);
    for (const module of await importedModules(path)) {
      await this.add(module, join(dirname(place), relative(dirname(path), module)));
    }
    return place;
  }

  /** Adds the file at `path`; gives its path in the package. */
  async add(path: string, place = this.#placeOf(path)): Promise<string> {
    if (this.files.has(place) || this.#secrets.includes(path)) return place;
    const { mode } = await stat(path);
    const bytes = await readFile(path);
    this.#bytes += bytes.length;
    if (this.#bytes > PACKAGE_BYTES_MAX || this.files.size >= PACKAGE_FILES_MAX) {
      throw fault('PACKAGE_TOO_LARGE', {
        file: place,
        files: PACKAGE_FILES_MAX,
        mebibytes: PACKAGE_BYTES_MAX / 1024 / 1024,
      });
    }
    const sha256 = sha256Of(bytes);
    const executable = (mode & EXECUTABLE) !== 0;
    this.files.set(place, { path: place, sha256, bytes: bytes.length, executable });
    this.contents.set(sha256, bytes);
    return place;
  }

  /** Adds what `script` and its arguments name (5). */
  async addNamed(script: string | null, args: readonly string[]): Promise<void> {
    const beside = script === null ? '' : dirname(this.#placeOf(script));
    const around = { script, args, home: this.#baseDir };
    for (const { name, path } of await namedEntries(around)) {
      const place = this.#insidePath(path) ?? join(beside, name);
      const entry = isHidden(name) ? null : await smallEntry(path);
      const hasRoom =
        entry !== null &&
        this.#bytes + entry.bytes <= PACKAGE_BYTES_MAX &&
        this.files.size + entry.files.length <= PACKAGE_FILES_MAX;
      if (!hasRoom) this.left.add(name);
      else for (const file of entry.files) await this.add(file, join(place, relative(path, file)));
    }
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

  #placeOf(path: string): string {
    const elsewhere = join('elsewhere', sha256Of(Buffer.from(path)).slice(0, 8), basename(path));
    return this.#insidePath(path) ?? elsewhere;
  }

  /** `path` relative to the folder of the job file; null for what is not in it. */
  #insidePath(path: string): string | null {
    const place = relative(this.#baseDir, path);
    return place === '' || place === '..' || place.startsWith(`..${sep}`) ? null : place;
  }
}
