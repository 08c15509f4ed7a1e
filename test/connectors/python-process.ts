/** Long-lived Python programs that answer each line of JSON with another. */
import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { createInterface } from 'node:readline';

/** It answers in order, and ends with the test process at the latest, because its input ends then. */
export class PythonProcess {
  readonly #child;
  readonly #answers: AsyncIterator<string>;
  #pending = 0;

  constructor(command: string, args: readonly string[], env = process.env) {
    this.#child = spawn(command, args, { env, stdio: ['pipe', 'pipe', 'inherit'] });
    this.#answers = createInterface(this.#child.stdout)[Symbol.asyncIterator]();
    this.#child.unref();
    this.#child.stdout.unref();
  }

  async ask<Answer>(request: unknown): Promise<Answer> {
    this.#pending += 1;
    this.#child.stdout.ref();
    this.#child.stdin.write(`${JSON.stringify(request)}\n`);
    const { value, done } = await this.#answers.next();
    if (done) throw new Error(`${this.#child.spawnargs.join(' ')} has ended`);
    this.#pending -= 1;
    if (this.#pending === 0) this.#child.stdout.unref();
    return JSON.parse(value);
  }

  /** For a program whose answers have either a `result` or an `error`. */
  async call<Result>(...request: readonly unknown[]): Promise<Result> {
    const { result, error } = await this.ask<{ result: Result; error?: string }>(request);
    if (error !== undefined) throw new Error(error);
    return result;
  }

  async close(): Promise<void> {
    this.#child.ref();
    if (this.#child.kill('SIGKILL')) await once(this.#child, 'exit');
  }
}
