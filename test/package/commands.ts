/** Runs commands as a user would: without the environment of the tests. */
import type { ExecutionContext } from 'ava';
import { type Ended, type Running, startProcess } from '../helpers/processes.ts';

/** Only a command that hangs takes this long, even on a busy machine. */
export const DEADLINE_MS = 800_000;

export interface Surroundings {
  readonly cwd: string;
  /** The whole environment. */
  readonly env: NodeJS.ProcessEnv;
}

export function start(
  t: ExecutionContext,
  command: readonly string[],
  { cwd, env }: Surroundings,
): Running {
  const unset = Object.fromEntries(Object.keys(process.env).map((name) => [name, undefined]));
  const only = { ...unset, ...env } as Record<string, string>;
  return startProcess(t, command, { cwd, env: only, deadlineMs: DEADLINE_MS });
}

/** Runs a command that must exit with 0. */
export async function run(
  t: ExecutionContext,
  command: readonly string[],
  surroundings: Surroundings,
): Promise<Ended> {
  const ended = await start(t, command, surroundings).ended;
  t.is(ended.code, 0, `${command.join(' ')}: ${ended.stdout}${ended.stderr}`);
  return ended;
}
