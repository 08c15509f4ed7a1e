/** A job's folder, the commands that run in it, and a copy of it to return to. */
import { type ChildProcessWithoutNullStreams, execFileSync, spawn } from 'node:child_process';
import { once } from 'node:events';
import * as fs from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import type { Program } from '../crash/program.ts';
import { until } from '../helpers/poll.ts';
import { largePages, rainstormCommand } from '../helpers/processes.ts';
import { LOG_VARIABLE } from './tap.ts';

/** Collects what the commands have printed on stdout. */
export const PRINTED = 'printed.txt';

export const UNPATCHED: Program = { command: rainstormCommand(), env: largePages };
/** These commands only read, so they use the unpatched program, which starts faster. */
const READING_COMMANDS = ['jobs', 'fs'];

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
  readonly #root = fs.mkdtempSync(join(tmpdir(), 'rainstorm-outcomes-'));
  readonly #dir = join(this.#root, 'job');
  readonly #copy = join(this.#root, 'copy');
  readonly #log = join(this.#root, 'facts.jsonl');
  readonly #commands: Command[] = [];
  readonly #program: Program;

  constructor(program: Program) {
    this.#program = program;
    fs.mkdirSync(this.#dir);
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
    const chosen = READING_COMMANDS.includes(words[0]) ? UNPATCHED : this.#program;
    const [program, ...before] = chosen.command;
    const env = { ...process.env, ...chosen.env, [LOG_VARIABLE]: this.#log, ...variables };
    const command = new Command(spawn(program, [...before, ...words], { cwd: this.#dir, env }));
    this.#commands.push(command);
    return command;
  }

  /** The stdout of a command that must succeed. */
  async ask(...words: string[]): Promise<string> {
    const { child, stdout, stderr } = await this.start(words).end();
    if (child.exitCode !== 0) throw new Error(`${words.join(' ')} failed: ${stderr}`);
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
    execFileSync('cp', ['-a', this.#dir, this.#copy]);
  }

  /** Files are overwritten in place, because a job knows its folder by its path, and a log by its inode. */
  async restore(): Promise<void> {
    await this.#killAll();
    for (const name of fs.readdirSync(this.#dir)) {
      if (name === '.rainstorm' || !fs.existsSync(join(this.#copy, name))) this.delete(name);
    }
    execFileSync('cp', ['-a', `${this.#copy}/.`, this.#dir]);
  }

  async remove(): Promise<void> {
    await this.#killAll();
    fs.rmSync(this.#root, { recursive: true, force: true, maxRetries: 10 });
  }

  async #killAll(): Promise<void> {
    for (const command of this.#commands.splice(0)) await command.end('SIGKILL');
  }
}
