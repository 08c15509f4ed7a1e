/** The list of outcomes that deliberately differ from a recording. README.md describes its format. */
import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { keeps } from './outcome.ts';
import { blocksOf, commandsOf, type Outcome, type Program, recordingOf } from './program.ts';

export interface ChangedCommand extends Outcome {
  /** Among the commands of the program, from 1. */
  readonly number: number;
  readonly line: string;
  /** What stderr must contain, such as the options that a refusal offers. */
  readonly mentions: string[];
}

export interface Difference {
  readonly program: string;
  /** The releases whose recordings no longer apply to these commands. */
  readonly releases: string[];
  reason: string;
  readonly commands: ChangedCommand[];
}

const FILE = 'differences.txt';
const NUMBERED_COMMAND = /^\$(\d+)$/;

export function readDifferences(): Difference[] {
  return parseDifferences(readFileSync(join(import.meta.dirname, FILE), 'utf8'));
}

export function parseDifferences(text: string): Difference[] {
  const differences: Difference[] = [];
  for (const { head, value, text: stdout, code } of blocksOf(FILE, text)) {
    const entry = differences.at(-1);
    const lastCommand = entry?.commands.at(-1);
    const number = Number(NUMBERED_COMMAND.exec(head)?.[1]);
    if (head === '#') continue;
    if (head === 'program')
      differences.push({ program: value, releases: [], reason: '', commands: [] });
    else if (entry && head === 'releases') entry.releases.push(...value.split(' '));
    else if (entry && head === 'reason') entry.reason = value;
    else if (entry && number > 0)
      entry.commands.push({ number, line: value, code, stdout, mentions: [] });
    else if (lastCommand && head === 'stderr') lastCommand.mentions.push(value);
    else throw new Error(`${FILE}: cannot read the line "${head} ${value}"`);
  }
  return differences;
}

/** Describes each part of an entry that is incomplete, or that excuses nothing. */
export function problemsOfEntry(entry: Difference, program: Program | undefined): string[] {
  const problem = (text: string) => `${FILE}: ${entry.program}: ${text}`;
  if (program === undefined) return [problem('there is no such program')];
  if (entry.reason === '' || entry.releases.length === 0 || entry.commands.length === 0)
    return [problem('an entry needs a reason, releases and commands')];
  const commands = commandsOf(program);
  const unknown = entry.commands.find(({ number, line }) => commands[number - 1]?.line !== line);
  if (unknown) return [problem(`command ${unknown.number} is not "${unknown.line}"`)];

  const breaks = (changed: ChangedCommand, release: string): boolean =>
    program.releases.includes(release) &&
    !keeps(changed.line, changed, recordingOf(commands[changed.number - 1], release));
  const problems = [];
  for (const changed of entry.commands) {
    const differs = entry.releases.some((release) => breaks(changed, release));
    if (!differs && changed.mentions.length === 0)
      problems.push(problem(`command ${changed.number} does what was recorded; remove it`));
  }
  for (const release of entry.releases) {
    if (!entry.commands.some((changed) => breaks(changed, release)))
      problems.push(problem(`nothing differs from ${release}; remove that release`));
  }
  return problems;
}
