/** A job's folder, and the commands that run in it. */
import { type ChildProcessWithoutNullStreams, spawn } from 'node:child_process';
import { once } from 'node:events';
import * as fs from 'node:fs';
import { join } from 'node:path';
import { command as runInProcess } from '../cli/helpers.ts';
import type { Program } from '../crash/program.ts';
import { until } from '../helpers/poll.ts';
import { type Ended, largePages, rainstormCommand } from '../helpers/processes.ts';
import { SavedFolder } from '../helpers/saved-folder.ts';
import { LOG_VARIABLE } from './tap.ts';

/** Collects what the commands have printed on stdout. */
export const PRINTED = 'printed.txt';
/** The exit code of a job that has dead letters. */
const DEAD_LETTERS = 4;

export const UNPATCHED: Program = { command: rainstormCommand(), env: largePages };

export interface Job {
  readonly job: string;
  readonly name: string;
  readonly state: string;
  readonly replaces?: string;
  readonly isPending?: true;
  readonly stages: readonly { readonly counts: Readonly<Record<string, number>> }[];
}

export class Command {
  readonly child: ChildProcessWithoutNullStreams;
  readonly ended: Promise<unknown>;
  stdout = '';
  stderr = '';
  hasEnded = false;

  constructor(child: ChildProcessWithoutNullStreams) {
    this.child = child;
    child.stdout.setEncoding('utf8').on('data', (text: string) => {
      this.stdout += text;
    });
    child.stderr.setEncoding('utf8').on('data', (text: string) => {
      this.stderr += text;
    });
    child.stdin.on('error', () => 'a refused command does not read its input');
    this.ended = once(child, 'close').then(() => {
      this.hasEnded = true;
    });
  }

  /** Resolves once `look` is true or the command has ended. */
  async until(what: string, look: () => boolean | Promise<boolean> = () => false): Promise<void> {
    await until(() => this.hasEnded || look(), { what }).catch((error: Error) => {
      throw new Error(`${error.message}\n${this.stderr.slice(-1000)}`);
    });
  }

  async end(signal?: NodeJS.Signals): Promise<this> {
    if (signal !== undefined) this.child.kill(signal);
    await this.until(`the end of ${this.child.spawnargs.join(' ')}`);
    return this;
  }
}

export class Folder {
  readonly #saved = new SavedFolder();
  readonly #dir = this.#saved.dir;
  readonly #log = join(this.#saved.root, 'facts.jsonl');
  readonly #commands: Command[] = [];
  readonly #program: Program;

  constructor(program: Program) {
    this.#program = program;
  }

  path(name: string): string {
    return join(this.#dir, name);
  }

  /** Null if there is no such file. */
  read(name: string): string | null {
    return fs.existsSync(this.path(name)) ? fs.readFileSync(this.path(name), 'utf8') : null;
  }

  write(name: string, text: string): void {
    fs.writeFileSync(this.path(name), text);
  }

  append(name: string, text: string): void {
    fs.appendFileSync(this.path(name), text);
  }

  delete(name: string): void {
    fs.rmSync(this.path(name), { recursive: true });
  }

  start(words: readonly string[], variables: Record<string, string> = {}): Command {
    const [program, ...before] = this.#program.command;
    const env = { ...process.env, ...this.#program.env, [LOG_VARIABLE]: this.#log, ...variables };
    const command = new Command(spawn(program, [...before, ...words], { cwd: this.#dir, env }));
    this.#commands.push(command);
    return command;
  }

  /** Runs a command that inspects, saves or stops a job. Only an executable under test gets a process for that. */
  async control(...words: string[]): Promise<Pick<Ended, 'code' | 'stdout' | 'stderr'>> {
    if (!process.env.RAINSTORM_BIN) return runInProcess(this.#dir, words);
    const { child, stdout, stderr } = await this.start(words).end();
    return { code: child.exitCode, stdout, stderr };
  }

  /** Like `control`, for a command that must succeed. Returns its stdout. */
  async ask(...words: string[]): Promise<string> {
    const { code, stdout, stderr } = await this.control(...words);
    if (code !== 0 && code !== DEAD_LETTERS)
      throw new Error(`${words.join(' ')} failed: ${stderr}`);
    return stdout;
  }

  async jobs(): Promise<Job[]> {
    if (!fs.existsSync(this.path('.rainstorm'))) return [];
    return JSON.parse(await this.ask('jobs', '--json'));
  }

  clearLog(): void {
    fs.writeFileSync(this.#log, '');
  }

  /** What `tap.ts` has logged, with `/job` for the path of the folder. */
  readLog(): string {
    return fs.readFileSync(this.#log, 'utf8').replaceAll(fs.realpathSync(this.#dir), '/job');
  }

  save(): void {
    this.#saved.save();
  }

  async restore(): Promise<void> {
    await this.#killAll();
    this.#saved.restore();
  }

  async remove(): Promise<void> {
    await this.#killAll();
    this.#saved.remove();
  }

  async #killAll(): Promise<void> {
    for (const command of this.#commands.splice(0)) await command.end('SIGKILL');
  }
}

/** Nearly every input has a dead letter, so the table does not distinguish a run that ends with one from a success. */
export function exitCodeOf({ child }: Command): number | null {
  return child.exitCode === DEAD_LETTERS ? 0 : child.exitCode;
}
