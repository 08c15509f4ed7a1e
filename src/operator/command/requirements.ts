/**
 * Python packages that a job needs: its `requirements.txt`, installed once a machine into a virtual
 * environment that its operators are run with.
 *
 *   const environments = new PythonEnvironments({ dir, groupsFile, clock, log, host: process.env });
 *   const hostEnv = await environments.of({ name: 'requirements.txt', path, folder, beside });
 *   await resolveOperator({ run: 'score.py', hostEnv, ... });   // its `python3` has the packages
 *
 * Invariants
 *   V1  An environment is known by a digest of all that it is made from: the Python, the text of the
 *       file and, when the text speaks of files, the digest of what the job has beside it. What
 *       stands under a digest never changes.
 *   V2  An environment without its mark is not complete, and is made anew. The mark comes last.
 *   V3  One that can be used is made once, however many tasks ask for it; one that failed is tried
 *       again for the next task that asks.
 *   V4  pip sees the host's proxies and PIP_* settings, operators do not.
 */
import { createHash } from 'node:crypto';
import { existsSync } from 'node:fs';
import { mkdir, readFile, rm, writeFile } from 'node:fs/promises';
import { delimiter, join } from 'node:path';
import { type Clock, fault, type Logger, reasonOf } from '../../core/index.ts';
import { GroupsFile } from '../process-groups.ts';
import { forPip, type HostEnvironment, operatorEnvironment } from './environment.ts';
import { runInstaller } from './installer.ts';
import { findPython } from './python.ts';

const MARK = 'complete';
/** Lines that speak of files: options of pip that name one, URLs of files, and paths. */
const SPEAKS_OF_FILES = /^\s*-|file:|[/\\]|\.whl\b|\.zip\b|\.tar\./m;

export interface PythonEnvironmentsOptions {
  /** where environments are kept; this process owns it */
  readonly dir: string;
  /** where living process groups are written down */
  readonly groupsFile?: string;
  readonly clock: Clock;
  readonly log: Logger;
  readonly host: HostEnvironment;
  /** what sentences call this machine */
  readonly vm: string;
}

/** What a job says that its operators need. */
export interface Requirements {
  /** the file as the job names it, for sentences */
  readonly name: string;
  /** where the file is */
  readonly path: string;
  /** what paths in the file are relative to */
  readonly folder: string;
  /** A digest of the files that the job has beside it. */
  beside(): Promise<string>;
}

interface InstallSource {
  readonly python: string;
  readonly needed: Requirements;
  readonly host: HostEnvironment;
}

interface InstallStep extends Omit<InstallSource, 'python'> {
  readonly log: string;
  readonly cwd: string;
}

export class PythonEnvironments {
  readonly #options: PythonEnvironmentsOptions;
  readonly #groups: GroupsFile;
  /** the folders of environments */
  readonly #made = new Map<string, Promise<string>>();

  constructor(options: PythonEnvironmentsOptions) {
    this.#options = options;
    this.#groups = new GroupsFile(options.groupsFile);
  }

  /**
   * The environment `host` with a Python that has the packages of `requirements`; they are installed
   * when they are not there yet.
   * @throws REQUIREMENTS_FAILED, REQUIREMENTS_UNREADABLE, PYTHON_MISSING, PYTHON_TOO_OLD
   */
  async of(
    requirements: Requirements,
    host: HostEnvironment = this.#options.host,
  ): Promise<HostEnvironment> {
    const { name, path, beside } = requirements;
    const python = await findPython(name, host);
    const text = await readFile(path, 'utf8').catch((error: unknown) => {
      throw fault('REQUIREMENTS_UNREADABLE', { file: name, reason: reasonOf(error) }, error);
    });
    // an environment is identified by a digest of everything it is built from (V1)
    const digest = createHash('sha256').update(JSON.stringify([python, text]));
    if (SPEAKS_OF_FILES.test(text)) digest.update(await beside());
    const key = digest.digest('hex').slice(0, 32);
    const home = await this.#homeOf(key, { python: python.path, needed: requirements, host });
    const bin = join(home, 'bin');
    return {
      ...host,
      PATH: `${bin}${delimiter}${host.PATH ?? ''}`,
      PYTHON: join(bin, 'python'),
      PYTHONHOME: undefined,
      VIRTUAL_ENV: home,
    };
  }

  /** Installs an environment once; a failed installation is retried for the next task (V3). */
  #homeOf(key: string, from: InstallSource): Promise<string> {
    const known = this.#made.get(key);
    if (known !== undefined) return known;
    const home = join(this.#options.dir, key);
    const made = existsSync(join(home, MARK)) ? Promise.resolve(home) : this.#install(home, from);
    this.#made.set(key, made);
    made.catch(() => this.#made.delete(key));
    return made;
  }

  /** V2. Gives `home`. */
  async #install(home: string, { python, needed, host }: InstallSource): Promise<string> {
    const { dir, log } = this.#options;
    const { name, path, folder } = needed;
    log.info('installing the Python packages of a job', { file: name, home });
    await rm(home, { recursive: true, force: true });
    await mkdir(dir, { recursive: true, mode: 0o700 });
    await rm(logOf(home), { force: true });
    const step = { needed, host, log: logOf(home), cwd: folder };
    await this.#step(step, [python, '-m', 'venv', home]);
    const pip = [join(home, 'bin', 'python'), '-m', 'pip', '--disable-pip-version-check'];
    const words = ['install', '--no-input', '--quiet', '--requirement', path];
    await this.#step(step, [...pip, ...words]);
    await writeFile(join(home, MARK), `${name}\n`);
    await rm(logOf(home), { force: true });
    log.info('installed the Python packages of a job', { file: name, home });
    return home;
  }

  async #step({ needed, host, log, cwd }: InstallStep, argv: readonly string[]): Promise<void> {
    const { clock, vm } = this.#options;
    // pip gets the host's proxies and PIP_* settings; operators do not (V4)
    const env = operatorEnvironment({ ...host, PYTHONHOME: undefined }, forPip(host));
    const reason = await runInstaller(argv, { cwd, env, clock, groups: this.#groups, log });
    if (reason === null) return;
    throw fault('REQUIREMENTS_FAILED', { file: needed.name, reason, vm, log });
  }
}

/** What an installer writes; it stays when the installation has failed. */
function logOf(home: string): string {
  return `${home}.log`;
}
