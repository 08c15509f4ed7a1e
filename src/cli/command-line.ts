/**
 * The words of a command line: which command, with which options.
 *
 * The positional form of the original system carries texts that look like options (`"-i Street"`), so its
 * arguments are never read as options: those of the program stand before it. So may `run`.
 */
import meow from 'meow';
import { fault } from '../core/index.ts';
import { looksPositional, suggest } from '../job/index.ts';
import { type FlagName, type Flags, options } from './options.ts';

export interface CommandLine {
  /** positional form: the words are its arguments */
  readonly positional: boolean;
  readonly words: readonly string[];
  readonly flags: Flags;
  /** the options that were given, in the order of the line */
  readonly given: readonly FlagName[];
}

/**
 * Reads `argv` (without the program's name).
 * @param commands names of commands, which never begin the positional form
 * @throws USAGE for an unknown option or a value of the wrong kind
 */
export function readCommandLine(
  argv: readonly string[],
  commands: readonly string[] = [],
): CommandLine {
  const asksAboutOption = argv[0] === 'help' && /^--(?!help$)\w/.test(argv[1] ?? '');
  if (asksAboutOption)
    return { positional: false, words: argv, flags: defaults() as Flags, given: [] };
  // Only in `verify`, --source takes no value.
  const switched = argv.map((text) => (text === '--source' ? '--source=true' : text));
  if (argv.includes('--source') && wordsOf(switched)[0]?.text === 'verify')
    return { positional: false, ...readFlags(switched) };
  const first = new Set(commands.map((name) => name.split(' ')[0]));
  const isPositional = (i: number): boolean =>
    !first.has(argv[i]) && !followsFlag(argv, i) && looksPositional(argv.slice(i));
  const start = argv.findIndex((_, i) => isPositional(i));
  const before = wordsOf(argv.slice(0, start)).map(({ text }) => text);
  if (start >= 0 && (before.length === 0 || (before.length === 1 && before[0] === 'run'))) {
    const { flags, given } = readFlags(argv.slice(0, start));
    return { positional: true, words: argv.slice(start), flags, given };
  }
  const own = operatorWords(argv);
  const { words, flags, given } = readFlags(argv.slice(0, own));
  const rest = argv[own] === '--' ? argv.slice(own + 1) : argv.slice(own);
  return { positional: false, words: [...words, ...rest], flags, given };
}

/** In `op check SCRIPT args...` the arguments are the script's, whatever they look like. */
function operatorWords(argv: readonly string[]): number {
  const [first, second, script] = wordsOf(argv);
  const isCheck = first?.text === 'op' && second?.text === 'check' && script !== undefined;
  return isCheck && !argv.slice(0, script.at).includes('--') ? script.at + 1 : argv.length;
}

/** The words that are neither an option nor the value of one, with their places. */
function wordsOf(argv: readonly string[]): { readonly text: string; readonly at: number }[] {
  return argv
    .map((text, at) => ({ text, at }))
    .filter(({ text, at }) => !text.startsWith('-') && !followsFlag(argv, at));
}

/** True when `argv[i]` is the value of the option before it. */
function followsFlag(argv: readonly string[], i: number): boolean {
  const before = argv[i - 1];
  if (before === undefined || !before.startsWith('--') || before.includes('=')) return false;
  const name = camelCase(before.slice(2));
  return isFlag(name) && options[name].type !== 'boolean';
}

function readFlags(argv: readonly string[]): Omit<CommandLine, 'positional'> {
  const title = ['rainstorm', ...argv].join(' '); // what `ps` shows
  if (!argv.some((text) => text.startsWith('-'))) {
    process.title = title; // as meow does, which takes several milliseconds to find no options
    return { words: argv, flags: defaults() as Flags, given: [] };
  }
  refuseMissingValues(argv);
  refuseUnknown(argv);
  const given = argv
    .filter((text) => text.startsWith('--') && text !== '--')
    .map((text) => flagName(text))
    .filter(isFlag);
  const twice = given.find(
    (name, i) =>
      given.indexOf(name) < i &&
      options[name].type !== 'boolean' &&
      !('isMultiple' in options[name]),
  );
  if (twice !== undefined)
    throw fault('USAGE', { problem: `--${kebabCase(twice)} is given twice; pass it once` });
  const followed = followedTables(argv);
  const cli = meow('', {
    importMeta: { url: 'file:///rainstorm' } as ImportMeta,
    argv: [...argv],
    pkg: { name: title },
    autoHelp: false,
    autoVersion: false,
    inferType: false,
    // all of them would take longer than the rest of the line
    flags: Object.fromEntries(given.map((name) => [name, options[name]])),
  });
  refuseBadNumbers(cli.flags, given);
  const flags = { ...defaults(), ...cli.flags, ...(followed && { follow: true, followed }) };
  return { words: cli.input, flags: flags as Flags, given };
}

/** The list in `--follow=A,B`. Any other switch refuses such a value, which would turn it off unnoticed. */
function followedTables(argv: readonly string[]): string[] | undefined {
  const end = argv.indexOf('--');
  const tables: string[] = [];
  for (const text of end < 0 ? argv : argv.slice(0, end)) {
    const [, value] = /^--[^=]+=(.*)$/s.exec(text) ?? [];
    const name = flagName(text);
    if (value === undefined || !isFlag(name) || options[name].type !== 'boolean') continue;
    // Ignoring a value of --quiet changes no result.
    if (/^(?:true|false|no|off|0|)$/.test(value) || name === 'quiet') continue;
    if (name !== 'follow')
      throw fault('USAGE', { problem: `--${kebabCase(name)} takes no value; remove =${value}` });
    tables.push(...value.split(',').map((table) => table.trim()));
  }
  return tables.length > 0 ? tables : undefined;
}

function defaults(): Partial<Flags> {
  const rows = Object.entries(options);
  return Object.fromEntries(
    rows.flatMap(([name, option]) => ('default' in option ? [[name, option.default]] : [])),
  );
}

function refuseUnknown(argv: readonly string[]): void {
  const end = argv.indexOf('--');
  for (const text of end < 0 ? argv : argv.slice(0, end)) {
    if (!text.startsWith('-') || text === '-') continue;
    const name = flagName(text);
    if (text.startsWith('--') && isFlag(name)) continue;
    const near = suggest(name, Object.keys(options));
    const hint = near === null ? '' : ` (did you mean --${kebabCase(near)}?)`;
    throw fault('USAGE', { problem: `unknown option ${text.split('=')[0]}${hint}` });
  }
}

/** An option without its value would silently mean its default. */
function refuseMissingValues(argv: readonly string[]): void {
  const end = argv.indexOf('--');
  const own = end < 0 ? argv : argv.slice(0, end);
  own.forEach((text, i) => {
    const name = flagName(text);
    const takesText = isFlag(name) && options[name].type === 'string';
    if (!text.startsWith('--') || text.includes('=') || !takesText) return;
    const value = own.at(i + 1);
    if (value === undefined || /^-./.test(value)) {
      const hint = name === 'args' ? "; join it with =, as in --args='--min 50'" : '';
      throw fault('USAGE', { problem: `${text} requires a value${hint}` });
    }
  });
}

function refuseBadNumbers(
  flags: Readonly<Record<string, unknown>>,
  given: readonly FlagName[],
): void {
  for (const name of given) {
    const value = flags[name];
    const { type } = options[name];
    if (type === 'number' && !(Number.isInteger(value) && Number(value) >= 0)) {
      throw fault('USAGE', { problem: `--${kebabCase(name)} must be a whole number` });
    }
    if (type === 'string' && value === '' && name !== 'args') {
      throw fault('USAGE', { problem: `--${kebabCase(name)} requires a value` });
    }
  }
}

function flagName(text: string): string {
  return camelCase(text.replace(/^--?(no-)?/, '').split('=')[0]);
}

function camelCase(text: string): string {
  return text.replace(/-([a-z])/g, (_, letter: string) => letter.toUpperCase());
}

/** An option as people type it. */
export function kebabCase(name: string): string {
  return name.replace(/[A-Z]/g, (letter) => `-${letter.toLowerCase()}`);
}

function isFlag(name: string): name is FlagName {
  return Object.hasOwn(options, name);
}
