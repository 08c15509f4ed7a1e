/**
 * Splits a command line into words and options, and checks the options against `options.ts`.
 *
 *   run job.py --tasks 2   ->   words: ['run', 'job.py'], flags: { tasks: 2, ... }, given: ['tasks']
 *
 * The "positional form" is the original system's way to give a whole job as arguments. These may
 * look like options (`"-i Street"`), so they are never parsed as such. Real options, and the
 * optional word `run`, must precede them.
 */
import meow from 'meow';
import { fault } from '../core/index.ts';
import { looksPositional, STDOUT_PATHS, suggest } from '../job/index.ts';
import { type FlagName, type Flags, options } from './options.ts';
import { remedyForOption, remedyForScriptOption, remedyForSubject } from './other-spellings.ts';

/** Any long option but `--help`. */
const OPTION_AS_TOPIC = /^--(?!help$)\w/;
/** Captures VALUE in `--name=VALUE`. */
const ATTACHED_VALUE = /^--[^=]+=(.*)$/s;
/** Captures NAME in `--no-NAME`, `--noNAME` and `--unNAME`. */
const NEGATED_OPTION = /^--(?:un|no)-?(.+)$/;
/** The values that a boolean option accepts, including the empty one. */
const BOOLEAN_VALUE = /^(?:true|false|no|off|0|)$/;

export interface CommandLine {
  /** Whether this is the positional form. If so, `words` are its arguments. */
  readonly positional: boolean;
  readonly words: readonly string[];
  readonly flags: Flags;
  /** The options that were given, in their order. */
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
  const asksAboutOption = argv[0] === 'help' && OPTION_AS_TOPIC.test(longForm(argv[1] ?? ''));
  if (asksAboutOption)
    return { positional: false, words: argv.map(longForm), flags: defaults() as Flags, given: [] };
  // Only in `verify`, --source takes no value.
  const switched = argv.map((text) => (text === '--source' ? '--source=true' : text));
  if (argv.includes('--source') && wordsOf(switched)[0]?.text === 'verify')
    return { positional: false, ...readFlags(switched) };
  const start = positionalStart(argv, commands);
  if (start !== null) {
    const { flags, given } = readFlags(argv.slice(0, start));
    return { positional: true, words: argv.slice(start), flags, given };
  }
  const end = scriptArgumentsStart(argv);
  const { words, flags, given } = readFlags(argv.slice(0, end));
  const scriptArguments = argv.slice(argv[end] === '--' ? end + 1 : end);
  return { positional: false, words: [...words, ...scriptArguments], flags, given };
}

/** The index at which the positional form begins; null if `argv` does not have that form. */
function positionalStart(argv: readonly string[], commands: readonly string[]): number | null {
  const commandWords = new Set(commands.map((name) => name.split(' ')[0]));
  const start = argv.findIndex(
    (text, i) => !commandWords.has(text) && !followsFlag(argv, i) && looksPositional(argv.slice(i)),
  );
  if (start < 0) return null;
  const before = wordsOf(argv.slice(0, start));
  const followsRun = before.length === 1 && before[0].text === 'run';
  return before.length === 0 || followsRun ? start : null;
}

/** In `op check SCRIPT args...`, the index of `args`, which are not parsed. Otherwise the end. */
function scriptArgumentsStart(argv: readonly string[]): number {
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
  const before = longForm(argv[i - 1] ?? '');
  if (!before.startsWith('--') || before.includes('=')) return false;
  const name = camelCase(before.slice(2));
  return isFlag(name) && options[name].type !== 'boolean';
}

/** `-o` is the only short option. */
function longForm(text: string): string {
  return text.replace(/^-o(?==|$)/, '--output');
}

function readFlags(typed: readonly string[]): Omit<CommandLine, 'positional'> {
  const title = ['rainstorm', ...typed].join(' '); // what `ps` shows
  const own = beforeSeparator(typed);
  const argv = [...own.map(longForm), ...typed.slice(own.length)];
  if (!argv.some((text) => text.startsWith('-'))) {
    // Skip meow, which takes several milliseconds, but set the title as it would.
    process.title = title;
    return { words: argv, flags: defaults() as Flags, given: [] };
  }
  refuseMissingValues(argv);
  refuseUnknown(argv);
  const given = argv
    .filter((text) => text.startsWith('--') && text !== '--')
    .map((text) => flagName(text))
    .filter(isFlag);
  refuseRepeats(given);
  const followed = followedTables(argv);
  const cli = meow('', {
    importMeta: { url: 'file:///rainstorm' } as ImportMeta,
    argv: withJoinedDashes(argv),
    pkg: { name: title },
    autoHelp: false,
    autoVersion: false,
    inferType: false,
    // Declaring all options would take longer than the parsing itself.
    flags: Object.fromEntries(given.map((name) => [name, options[name]])),
  });
  refuseBadValues(cli.flags, given);
  const flags = { ...defaults(), ...cli.flags, ...(followed && { follow: true, followed }) };
  return { words: cli.input, flags: withImplied(flags as Flags), given };
}

/** `--silent` implies `--quiet`, and `-o` and `--to` imply each other. */
function withImplied(flags: Flags): Flags {
  const { to, quiet, silent } = flags;
  if (flags.output !== undefined && to !== undefined)
    throw fault('USAGE', { problem: '-o and --to both name the output; pass only -o' });
  const named = flags.output ?? to;
  const output = STDOUT_PATHS.includes(named ?? '') ? '-' : named;
  return { ...flags, quiet: quiet || silent, ...(output !== undefined && { output, to: output }) };
}

/** Turns `--to -` into `--to=-`, because meow takes no lone dash for a value. */
function withJoinedDashes(argv: readonly string[]): string[] {
  const own = beforeSeparator(argv);
  const isDashValue = (i: number): boolean => own[i] === '-' && followsFlag(own, i);
  return argv.flatMap((text, i) => {
    if (isDashValue(i)) return [];
    return isDashValue(i + 1) ? `${text}=-` : text;
  });
}

function refuseRepeats(given: readonly FlagName[]): void {
  for (const [i, name] of given.entries()) {
    const mayRepeat = options[name].type === 'boolean' || 'isMultiple' in options[name];
    if (mayRepeat || given.indexOf(name) === i) continue;
    const further = name === 'output' ? ', and write further outputs with COPY or to()' : '';
    throw fault('USAGE', {
      problem: `--${kebabCase(name)} is given twice; pass it once${further}`,
    });
  }
}

/** Nothing after `--` is an option. */
function beforeSeparator(argv: readonly string[]): readonly string[] {
  const end = argv.indexOf('--');
  return end < 0 ? argv : argv.slice(0, end);
}

/**
 * The tables in `--follow=A,B`.
 * @throws USAGE if another boolean option has such a value, which would silently turn it off
 */
function followedTables(argv: readonly string[]): string[] | undefined {
  const tables: string[] = [];
  for (const text of beforeSeparator(argv)) {
    const value = ATTACHED_VALUE.exec(text)?.[1];
    const name = flagName(text);
    if (value === undefined || !isFlag(name) || options[name].type !== 'boolean') continue;
    // Ignoring a value of --quiet changes no result.
    if (BOOLEAN_VALUE.test(value) || name === 'quiet') continue;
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
  const script = argv.find((text) => text.endsWith('.py'));
  const [first, ...others] = beforeSeparator(argv)
    .filter((text) => text.startsWith('-') && text !== '-')
    .filter((text) => !text.startsWith('--') || !isFlag(flagName(text)))
    .map((text) => text.split('=')[0]);
  if (first === undefined) return;
  const further = [...new Set(others)]
    .filter((option) => option !== first)
    .map((option) => `; ${option} is also unknown${adviceFor(option, ': ', script)}`);
  const problem = `unknown option ${first}${adviceFor(first, '; ', script)}${further.join('')}`;
  throw fault('USAGE', { problem });
}

/** What follows the name of an unknown option. A remedy comes after `separator`. `script` is the Python file, if any. */
function adviceFor(option: string, separator: string, script: string | undefined): string {
  const exact = remedyForOption(option);
  const meant = exact === undefined ? meantOption(option) : null;
  const remedy = exact ?? remedyForSubject(option);
  if (meant === null) {
    const advice = remedy ?? (script && remedyForScriptOption(script, option));
    return advice === undefined ? '' : `${separator}${advice}`;
  }
  // A similar name may have another meaning, so the remedy for the subject follows it.
  const otherwise = remedy === undefined ? '' : `${separator}otherwise ${remedy}`;
  return ` (did you mean ${meant}?)${otherwise}`;
}

function meantOption(text: string): string | null {
  const near = suggest(flagName(text), Object.keys(options));
  if (near === null) return text.startsWith('-o') ? '-o FILE' : null;
  const isSwitch = isFlag(near) && options[near].type === 'boolean';
  const negated = NEGATED_OPTION.exec(text)?.[1];
  const isNegated = isSwitch && negated !== undefined && suggest(negated, [near]) !== null;
  return `--${isNegated ? 'no-' : ''}${kebabCase(near)}`;
}

/** An option without its value would silently mean its default. */
function refuseMissingValues(argv: readonly string[]): void {
  const own = beforeSeparator(argv);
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

function refuseBadValues(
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

/** For example, `--dry-run`, `--no-dry-run` and `--dry-run=true` all give `dryRun`. */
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
