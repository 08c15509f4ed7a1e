/** Help pages, made from the commands themselves. */
import { fault } from '../core/index.ts';
import { suggest } from '../job/index.ts';
import {
  errorPage,
  type HelpName,
  helpNames,
  isErrorCode,
  isHelpName,
  readPage,
  renderPage,
  searchManual,
  topicList,
  wrap,
} from '../manual/index.ts';
import type { Command } from './command.ts';
import { COMMAND_GROUPS, groupOptions } from './help-groups.ts';
import { options } from './options.ts';
import { remedyForCommand } from './other-spellings.ts';

type Commands = Readonly<Record<string, Command>>;

/** Manual pages are wrapped at this width. */
const PAGE_COLUMNS = 80;
/** In a list of commands or options, the summaries start at this column, like those of the topics. */
const SUMMARY_COLUMN = 22;
const JOB_FILE = /\.(py|sql|ya?ml)$/;

/**
 * The help page about `words`: one command, a group of commands, a topic of the manual, or the overview.
 * @throws USAGE when there are none
 */
export function helpText(commands: Commands, words: readonly string[] = []): string {
  const [first, second] = words;
  if (first === undefined || first === 'help' || first === 'version') return overview(commands);
  const one = commands[`${first} ${second ?? ''}`] ?? commands[first];
  if (one !== undefined) return about(one);
  const begun = Object.entries(commands).filter(([name]) => name.startsWith(`${first} `));
  if (begun.length > 0 && second === undefined) {
    return `Usage: rainstorm ${first} <command>\n\n${rows(begun.map(([, command]) => command))}`;
  }
  if (isHelpName(first)) return topicText(first);
  const name = words.join(' ');
  const near = suggest(name, [...Object.keys(commands), ...helpNames]);
  const hint = near === null ? '' : ` (did you mean ${near}?)`;
  const unknown = `there is no command or help topic ${name}${hint}`;
  throw fault('USAGE', { problem: JOB_FILE.test(name) ? noCommand(name, commands) : unknown });
}

/**
 * What `rainstorm help WORDS` prints: a topic, the help of a command or an error code, or else the passages of the manual with these words.
 * @throws USAGE when there are none
 */
export function lookUp(commands: Commands, words: readonly string[]): string {
  const [first] = words;
  if (first === undefined) return overview(commands);
  if (words.length === 1 && isHelpName(first)) return topicText(first);
  const query = words.join(' ');
  if (isErrorCode(query))
    return renderPage(errorPage(query, readPage('errors')), PAGE_COLUMNS).trimEnd();
  const groups = Object.keys(commands).map((name) => name.split(' ')[0]);
  const isCommand = [...groups, 'help', 'version'].includes(first) && words.length === 1;
  const isSearch = !(isCommand || Object.hasOwn(commands, query) || JOB_FILE.test(query));
  const found = isSearch ? searchManual(query) : null;
  return found === null ? helpText(commands, words) : renderPage(found, PAGE_COLUMNS).trimEnd();
}

function topicText(topic: HelpName): string {
  return renderPage(readPage(topic), PAGE_COLUMNS).trimEnd();
}

/** Says that there is no command `name`, and suggests one; `rest` are the words behind it. */
export function noCommand(name: string, commands: Commands, rest: readonly string[] = []): string {
  if (JOB_FILE.test(name)) {
    const words = [name, ...rest].map((word) =>
      /^[\w./:@%+=,-]+$/.test(word) ? word : `'${word}'`,
    );
    return `${name} is not a command; to run this file, use: rainstorm run ${words.join(' ')}`;
  }
  const remedy = remedyForCommand(name);
  if (remedy !== undefined) return `unknown command ${name}; ${remedy}`;
  const near = suggest(name, Object.keys(commands));
  return `unknown command ${name}${near === null ? '' : ` (did you mean ${near}?)`}`;
}

function about({ usage, summary, help, flags, optionTexts }: Command): string {
  const more = help === undefined ? '' : `\n\n${help}`;
  const groups = groupOptions([...flags, 'help']).map((group) => {
    const texts = group.flags.map((flag) => optionTexts?.[flag] ?? options[flag]);
    return `${group.title}\n${rows(texts.map(({ form, says }) => ({ usage: form, summary: says })))}`;
  });
  return [`Usage: rainstorm ${usage}`, `${capital(summary)}.${more}`, ...groups].join('\n\n');
}

/** Lists commands or options with their summaries. A usage that reaches the column of the summaries gets a line of its own. */
function rows(commands: readonly Pick<Command, 'usage' | 'summary'>[]): string {
  const lines: string[] = [];
  for (const { usage, summary } of commands) {
    let label = `  ${usage}  `;
    if (label.length > SUMMARY_COLUMN) {
      lines.push(label.trimEnd());
      label = '';
    }
    for (const text of wrap(summary, PAGE_COLUMNS - SUMMARY_COLUMN)) {
      lines.push(label.padEnd(SUMMARY_COLUMN) + text);
      label = '';
    }
  }
  return lines.join('\n');
}

function capital(text: string): string {
  return text.slice(0, 1).toUpperCase() + text.slice(1);
}

function overview(commands: Commands): string {
  const version = {
    usage: 'version',
    summary: 'print the version; --json adds the commit and data format',
  };
  const help = {
    usage: 'help [COMMAND|TOPIC|CODE|WORD]',
    summary: 'explain a command or an error, or print or search the manual',
  };
  const all = Object.entries({ ...commands, version, help });
  const named = (word: string) =>
    all.filter(([name]) => `${name} `.startsWith(`${word} `)).map(([, command]) => command);
  const groups = Object.entries(COMMAND_GROUPS).map(
    ([title, words]) => `${title}\n${rows(words.flatMap(named))}`,
  );
  return `RainStorm: exactly-once stream processing in one executable.

Usage: rainstorm [options] <command>

${groups.join('\n\n')}

The original positional command line also runs a job:
  rainstorm [run] [options] <WorkerBinPath> <NStages> <NTasks>
            (<Op_Exe> <Op_Args> <Op_Type>)xNStages <N_SRC> <src>...
            <AutoScalable> <InputRate> <LW> <HW> <Dest> <ExactlyOnce>

\`rainstorm <command> --help\` lists the options of a command.

Exit codes: 0 success, 1 the job or a check failed, 2 usage error, 3 the data
directory or cluster cannot be reached, 4 some records failed, 130 interrupted
and resumable.

${topicList()}`;
}
