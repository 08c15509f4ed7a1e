/**
 * cli: the command-line interface.
 *
 *   process.exitCode = await runCommandLine(process.argv.slice(2), processIo(process.exit), version);
 *
 * Results go to stdout, progress and errors to stderr. `format/error-view.ts` lays out every error.
 */
import {
  DATA_FORMAT,
  type Fault,
  fault,
  isFault,
  lacksOpenFiles,
  releaseCommit,
} from '../core/index.ts';
import type { Command, ExitCode } from './command.ts';
import { type CommandLine, kebabCase, readCommandLine } from './command-line.ts';
import { commands } from './commands.ts';
import { renderError } from './format/index.ts';
import { helpText, lookUp, noCommand } from './help.ts';
import { type Io, write } from './io.ts';
import { printNotices } from './notices.ts';
import type { FlagName } from './options.ts';
import { run } from './run.ts';

export { type Io, processIo } from './io.ts';

/** Runs one command line; a failure is printed on stderr and becomes an exit code. */
export async function runCommandLine(
  argv: readonly string[],
  io: Io,
  version: string,
): Promise<ExitCode> {
  const stopNotices = printNotices(io);
  try {
    const line = readCommandLine(argv, [...Object.keys(commands), 'version', 'help']);
    const code = await dispatch(line, line.flags.silent ? { ...io, isSilent: true } : io, version);
    if (isFault(io.closed.reason)) throw io.closed.reason;
    return code;
  } catch (thrown) {
    const error = asFault(thrown);
    const context = { terminal: io.terminal('stderr'), env: io.env, argv };
    await write(io.stderr, `${renderError(error, context)}\n`);
    return error.exit;
  } finally {
    stopNotices();
  }
}

function asFault(thrown: unknown): Fault {
  // The message names no file, because it is chance which one exceeds the limit.
  if (lacksOpenFiles(thrown))
    return fault('OPEN_FILES_EXHAUSTED', { doing: 'with', path: 'this command' }, thrown);
  if (isFault(thrown)) return thrown;
  const trace = thrown instanceof Error ? (thrown.stack ?? thrown.message) : String(thrown);
  return fault('INTERNAL_ERROR', { trace }, thrown);
}

async function dispatch(line: CommandLine, io: Io, version: string): Promise<ExitCode> {
  if (line.positional) return run(line, io);
  const [first] = line.words;
  if (line.flags.version || first === 'version') {
    await write(io.stdout, `${line.flags.json ? releaseJson(version) : version}\n`);
    return 0;
  }
  if (first === undefined || first === 'help' || line.flags.help) {
    const text =
      first === 'help' ? lookUp(commands, line.words.slice(1)) : helpText(commands, line.words);
    await write(io.stdout, `${text}\n`);
    return 0;
  }
  return commandOf(line).run(line, io);
}

/** @throws USAGE unless `line` names a command, with arguments and options that it takes */
export function commandOf(line: CommandLine): Command {
  const [first, second] = line.words;
  const twoWords = commands[`${first} ${second ?? ''}`];
  const command = twoWords ?? commands[first];
  if (command === undefined) {
    const subcommands = subcommandsOf(first);
    const problem = subcommands
      ? `${first} requires a subcommand: ${subcommands}`
      : noCommand(first, commands, wordsBehind(line));
    throw fault('USAGE', { problem });
  }
  checkUse(command, line, twoWords === undefined ? 1 : 2);
  return command;
}

/** What follows the first word, as it can be typed again. */
function wordsBehind({ words, flags, given }: CommandLine): string[] {
  const options = given.flatMap((name) => {
    const value = flags[name];
    return [`--${kebabCase(name)}`, ...(value === true ? [] : [String(value)])];
  });
  return [...words.slice(1), ...options];
}

function releaseJson(version: string): string {
  return JSON.stringify({ version, commit: releaseCommit(), dataFormat: DATA_FORMAT }, null, 2);
}

function subcommandsOf(first: string): string {
  const names = Object.keys(commands).filter((name) => name.startsWith(`${first} `));
  return names.map((name) => name.slice(first.length + 1)).join(', ');
}

/** Checks the number of arguments and the options. The first `nameLength` words are the command's name. */
function checkUse(command: Command, line: CommandLine, nameLength: number): void {
  const [least, most] = command.words;
  const words = line.words.slice(nameLength);
  if (words.length < least || words.length > most) {
    const wrong =
      words.length < least ? 'an argument is missing' : `unexpected argument ${words[most]}`;
    throw fault('USAGE', { problem: `${wrong} (usage: rainstorm ${command.usage})` });
  }
  for (const flag of line.given) {
    if (command.flags.includes(flag)) continue;
    const problem = `--${kebabCase(flag)} is not an option of rainstorm ${command.usage}`;
    throw fault('USAGE', { problem: `${problem}; ${remedyFor(flag, command)}` });
  }
}

/** What to do instead of passing `flag`, which only other commands take. */
function remedyFor(flag: FlagName, { flags }: Command): string {
  const choosesOutput = flag === 'format' || flag === 'output';
  if (flag === 'output' && flags.includes('format'))
    return 'use --format, and end the command with > FILE';
  if (!choosesOutput || !flags.includes('json')) return 'remove it';
  return 'remove it; use --json to print JSON, and for another format pipe that to `rainstorm sql "FROM \'-\'" -o FILE`';
}
