/** The executable as a user gets it: alone in a folder, with a PATH that has Python and a shell but no Node. */
import { execFileSync } from 'node:child_process';
import {
  copyFileSync,
  mkdirSync,
  mkdtempSync,
  readdirSync,
  readFileSync,
  readlinkSync,
  realpathSync,
  rmSync,
  symlinkSync,
} from 'node:fs';
import { tmpdir } from 'node:os';
import { join, resolve } from 'node:path';
import type { ExecutionContext } from 'ava';
import { until } from '../helpers/poll.ts';
import { signal } from '../helpers/process-tree.ts';
import { type Ended, projectRoot, type Running } from '../helpers/processes.ts';
import { run, start } from './commands.ts';

export const BIN = join(projectRoot, 'bin');
export const EXECUTABLE = resolve(process.env.RAINSTORM_BIN || join(BIN, 'rainstorm'));

export class Installation {
  readonly home = realpathSync(mkdtempSync(join(tmpdir(), 'rainstorm-package-')));
  readonly executable = join(this.home, 'rainstorm');
  readonly env = {
    PATH: this.folder('path'),
    HOME: this.home,
    TMPDIR: this.home,
    LANG: 'C.UTF-8',
    AWS_EC2_METADATA_DISABLED: 'true',
  };

  constructor(executable = EXECUTABLE) {
    copyFileSync(executable, this.executable);
    const python = execFileSync('python3', ['-c', 'import sys; print(sys.executable)']);
    symlinkSync(realpathSync(python.toString().trim()), join(this.env.PATH, 'python3'));
    linkShell(this.env.PATH);
  }

  /** Creates an empty folder. */
  folder(name: string): string {
    const path = join(this.home, name);
    mkdirSync(path);
    return path;
  }

  start(t: ExecutionContext, cwd: string, args: readonly string[]): Running {
    return start(t, [this.executable, ...args], { cwd, env: this.env });
  }

  /** Starts the executable under a tool of this machine, such as an emulator. */
  startUnder(
    t: ExecutionContext,
    [tool, ...options]: readonly string[],
    cwd: string,
    args: readonly string[],
  ): Running {
    const path = execFileSync('which', [tool], { encoding: 'utf8' }).trim();
    return start(t, [path, ...options, this.executable, ...args], { cwd, env: this.env });
  }

  /** Runs a command that must exit with 0. */
  run(t: ExecutionContext, cwd: string, args: readonly string[]): Promise<Ended> {
    return run(t, [this.executable, ...args], { cwd, env: this.env });
  }

  async untilNothingRuns(): Promise<void> {
    await until(() => this.#processes().length === 0, {
      what: `the processes in ${this.home} to end`,
    });
  }

  /** @throws Error if a process keeps running; it is killed */
  async remove(): Promise<void> {
    try {
      await this.untilNothingRuns();
    } finally {
      for (const pid of this.#processes()) signal(pid, 'SIGKILL');
      rmSync(this.home, { recursive: true, force: true });
    }
  }

  #processes(): number[] {
    const pids = readdirSync('/proc').map(Number).filter(Number.isInteger);
    return pids.filter((pid) => pathsOf(pid).some((path) => path.includes(this.home)));
  }
}

export function linkShell(folder: string): void {
  for (const tool of ['sh', 'env']) symlinkSync(`/usr/bin/${tool}`, join(folder, tool));
}

/** The executable, working directory and command line of a process. Empty if it is gone, or another user's. */
function pathsOf(pid: number): string[] {
  try {
    const links = ['exe', 'cwd'].map((name) => readlinkSync(`/proc/${pid}/${name}`));
    return [...links, readFileSync(`/proc/${pid}/cmdline`, 'utf8')];
  } catch (error) {
    const { code } = error as NodeJS.ErrnoException;
    if (code === 'ENOENT' || code === 'ESRCH' || code === 'EACCES') return [];
    throw error;
  }
}
