/** `rainstorm service`: a systemd unit that keeps a node or a local job running. */
import { existsSync } from 'node:fs';
import { userInfo } from 'node:os';
import { basename, resolve } from 'node:path';
import process from 'node:process';
import { isSea } from 'node:sea';
import { fault } from '../../core/index.ts';
import type { Command, ExitCode } from '../command.ts';
import { type CommandLine, kebabCase } from '../command-line.ts';
import { type Io, write } from '../io.ts';
import type { FlagName } from '../options.ts';
import { HOSTS_FLAGS } from '../provisioning.ts';
import { checkNodeOptions, nodeCommand } from './node.ts';

/** The variables that select the Python interpreter and its packages. Others may hold secrets. */
const VARIABLES = ['PATH', 'PYTHON', 'PYTHONPATH', 'VIRTUAL_ENV'];

/** A path that systemd cannot take: it has a control character, or ends in a space or backslash. */
const UNUSABLE_DIRECTORY = /\p{Cc}|[\s\\]$/u;
/** A word that needs no quotes. */
const PLAIN_WORD = /^[\w./:,=@+-]+$/;

/** Options of `run` that would discard work at every start of the service, or that need a cluster. */
const NOT_FOR_SERVICES: readonly FlagName[] = [
  'restart',
  'overwrite',
  'replaceRows',
  'dryRun',
  'json',
  'dropState',
  'detach',
  'cluster',
  'keyFile',
  'bin',
  ...HOSTS_FLAGS,
];

const HELP = `The unit runs the command with the same arguments, in the current directory and as the current
user, and restarts it after a failure. It sets ${VARIABLES.join(', ')} to their current
values; add other variables with \`systemctl edit\`. Save it in /etc/systemd/system, and start it with
\`systemctl enable --now\`. With --user, save it in ~/.config/systemd/user, pass --user to systemctl
too, and run \`loginctl enable-linger\` so that it keeps running after you log out.`;

async function printUnit(line: CommandLine, io: Io, description: string): Promise<ExitCode> {
  const { user } = line.flags;
  if (UNUSABLE_DIRECTORY.test(io.cwd)) {
    const problem = 'systemd cannot name the current directory; run this command in another one';
    throw fault('USAGE', { problem });
  }
  const environment = VARIABLES.filter((name) => io.env[name] !== undefined);
  const printableDescription = description.replace(/[\p{Cc}\\]/gu, '?');
  const lines = [
    '[Unit]',
    `Description=${escapePercent(printableDescription)}`,
    ...(user ? [] : ['Wants=network-online.target', 'After=network-online.target']),
    '',
    '[Service]',
    ...(user ? [] : [`User=${userInfo().username}`]),
    `WorkingDirectory=${escapePercent(io.cwd)}`,
    ...environment.map((name) => `Environment=${quote(`${name}=${io.env[name]}`)}`),
    `ExecStart=${startCommand(line)}`,
    '# Only RainStorm gets SIGTERM, and then stops its operators itself.',
    'KillMode=mixed',
    'Restart=on-failure',
    'RestartSec=10',
    '# 130 means suspended, and 2 means a usage error.',
    'SuccessExitStatus=130',
    'RestartPreventExitStatus=2',
    'LimitNOFILE=65536',
    '',
    '[Install]',
    `WantedBy=${user ? 'default' : 'multi-user'}.target`,
  ];
  await write(io.stdout, `${lines.join('\n')}\n`);
  return 0;
}

function startCommand(line: CommandLine): string {
  // Unless this is the single executable, Node.js needs the path of the script.
  const script = isSea() ? [] : [process.argv[1]];
  // systemd expands $NAME in arguments, and reads $$ as a dollar sign.
  const args = [...script, ...argumentsOf(line)].map((word) => word.replaceAll('$', () => '$$'));
  return [process.execPath, ...args].map(quote).join(' ');
}

/** In a unit, a single % begins a specifier. */
function escapePercent(text: string): string {
  return text.replaceAll('%', '%%');
}

/** The command line without `service` and its own option. */
function argumentsOf({ words, flags, given }: CommandLine): string[] {
  const names = [...new Set(given)].filter((name) => name !== 'user');
  const values = { ...flags, follow: flags.followed?.join(',') ?? flags.follow };
  const options: string[] = [];
  for (const name of names) {
    const option = `--${kebabCase(name)}`;
    for (const value of [values[name]].flat()) {
      if (value !== false) options.push(value === true ? option : `${option}=${value}`);
    }
  }
  const [, command, ...rest] = words;
  const needsSeparator = rest.some((word) => /^-./.test(word));
  return needsSeparator ? [command, ...options, '--', ...rest] : [command, ...rest, ...options];
}

/** One word of a setting, as systemd.syntax(7) quotes it. */
function quote(word: string): string {
  if (PLAIN_WORD.test(word)) return word;
  const escaped = escapePercent(word)
    .replace(/["\\]/g, '\\$&')
    .replace(/\p{Cc}/gu, (char) => `\\u${char.charCodeAt(0).toString(16).padStart(4, '0')}`);
  return `"${escaped}"`;
}

function nodeUnit(line: CommandLine, io: Io): Promise<ExitCode> {
  checkNodeOptions(line.flags, io);
  return printUnit(line, io, 'RainStorm node');
}

function jobUnit(line: CommandLine, io: Io): Promise<ExitCode> {
  const file = line.words[2];
  if (!existsSync(resolve(io.cwd, file))) {
    throw fault('USAGE', { problem: `${file} does not exist; pass a job file or a Python file` });
  }
  return printUnit(line, io, `RainStorm job ${line.flags.name ?? basename(file)}`);
}

/** Commands by name; `run` is the command that a job's unit starts. */
export function serviceCommands(run: Command): Readonly<Record<string, Command>> {
  return {
    'service node': {
      usage: 'service node',
      summary: 'print a systemd unit for a node',
      help: HELP,
      flags: ['user', ...nodeCommand.flags],
      words: [0, 0],
      run: nodeUnit,
    },
    'service run': {
      ...run,
      usage: 'service run FILE',
      summary: 'print a systemd unit for a local job',
      help: HELP,
      flags: ['user', ...run.flags.filter((name) => !NOT_FOR_SERVICES.includes(name))],
      run: jobUnit,
    },
  };
}
