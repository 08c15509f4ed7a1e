/** One bash process that runs commands one after another, so that variables and background jobs last. */
import { type ChildProcess, spawn } from 'node:child_process';
import { once } from 'node:events';
import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { createInterface } from 'node:readline';
import type { Readable } from 'node:stream';
import { quote } from 'shell-quote';
import { descendantsOf, signal } from '../helpers/process-tree.ts';

export interface Printed {
  readonly code: number;
  readonly stdout: string;
  readonly stderr: string;
}

/** The exit code of a command that was killed at its deadline, or that ended the shell. */
export const NEVER_ENDED = -1;

export class Shell {
  readonly #bash: ChildProcess;
  readonly #exited: Promise<unknown>;
  readonly #codes: AsyncIterator<string>;
  readonly #logs: string;
  readonly #backgroundLogs: string[] = [];
  #count = 0;

  /** `logs` is a folder for what the commands print. */
  constructor({ cwd, logs, env }: { cwd: string; logs: string; env: NodeJS.ProcessEnv }) {
    this.#logs = logs;
    this.#bash = spawn('bash', [], { cwd, env, stdio: ['pipe', 'pipe', 'ignore'] });
    this.#exited = once(this.#bash, 'exit');
    const lines = createInterface({ input: this.#bash.stdout as Readable });
    this.#codes = lines[Symbol.asyncIterator]();
  }

  /** After NEVER_ENDED, the shell runs no further command. */
  async run(line: string, deadlineMs: number): Promise<Printed> {
    this.#count += 1;
    const [stdout, stderr] = ['out', 'err'].map((end) => join(this.#logs, `${this.#count}.${end}`));
    const redirections = `< /dev/null > ${quote([stdout])} 2> ${quote([stderr])}`;
    this.#bash.stdin?.write(`eval ${singleQuoted(line)} ${redirections}; echo $?\n`);
    if (line.endsWith('&')) this.#backgroundLogs.push(stderr);
    const timer = setTimeout(() => this.#kill(), deadlineMs);
    const answer = await this.#codes.next();
    clearTimeout(timer);
    return {
      code: answer.done ? NEVER_ENDED : Number(answer.value),
      stdout: readFileSync(stdout, 'utf8'),
      stderr: readFileSync(stderr, 'utf8'),
    };
  }

  /** What the background jobs have printed on stderr so far. */
  backgroundErrors(): string {
    return this.#backgroundLogs.map((path) => readFileSync(path, 'utf8')).join('');
  }

  /** Also ends the background jobs that a failed program has left. */
  async close(): Promise<void> {
    this.#kill();
    await this.#exited;
  }

  #kill(): void {
    const { pid, exitCode, signalCode } = this.#bash;
    if (pid === undefined || exitCode !== null || signalCode !== null) return;
    signal(pid, 'SIGSTOP');
    for (const descendant of descendantsOf(pid)) signal(descendant, 'SIGKILL');
    signal(pid, 'SIGKILL');
  }
}

export function singleQuoted(text: string): string {
  return `'${text.replaceAll("'", "'\\''")}'`;
}
