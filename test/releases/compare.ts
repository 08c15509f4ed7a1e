/** Replays a program, and compares each command with what each release did. */
import type { ChangedCommand, Difference } from './differences.ts';
import { keeps } from './outcome.ts';
import {
  type Command,
  commandsOf,
  continued,
  formatOutcome,
  type Outcome,
  type Program,
  recordingOf,
} from './program.ts';
import { type Observed, type RunOptions, runProgram } from './run-program.ts';

interface Expectation {
  readonly release: string;
  readonly recorded: Outcome;
  /** Applies instead of the recording. */
  readonly listed: ChangedCommand | undefined;
}

/** Describes each command whose outcome is neither recorded nor listed in `differences`. */
export async function replay(
  program: Program,
  differences: readonly Difference[],
  options: Omit<RunOptions, 'awaited'>,
): Promise<string[]> {
  const awaited = (command: Command): Outcome => {
    const [{ listed, recorded }] = expectationsOf(program, command, differences);
    return listed ?? recorded;
  };
  const observations = await runProgram(program, { ...options, awaited });
  const commands = commandsOf(program);
  return observations.flatMap((observed, index) => {
    const command = commands[index];
    const expectations = expectationsOf(program, command, differences);
    const complaints = expectations.map((expected) => complaintAbout(command, observed, expected));
    const unmet = [...new Set(complaints.filter((complaint) => complaint !== null))];
    if (unmet.length === 0) return [];
    const today = [`$${index + 1} ${continued(command.line)}`, ...formatOutcome(observed)];
    const stderr = observed.stderr.trimEnd().replace(/^(?=.)/gm, '  (stderr) ');
    return [[...today, ...unmet, stderr].join('\n').trimEnd()];
  });
}

function expectationsOf(
  program: Program,
  command: Command,
  differences: readonly Difference[],
): Expectation[] {
  const number = commandsOf(program).indexOf(command) + 1;
  const entries = differences.filter((entry) => entry.program === program.name);
  return program.releases.map((release) => {
    const ofRelease = entries.filter((entry) => entry.releases.includes(release));
    const changed = ofRelease.flatMap((entry) => entry.commands);
    const listed = changed.find((candidate) => candidate.number === number);
    return { release, recorded: recordingOf(command, release), listed };
  });
}

function complaintAbout(
  { line }: Command,
  observed: Observed,
  { release, recorded, listed }: Expectation,
): string | null {
  const isAsRecorded = keeps(line, observed, recorded);
  if (listed === undefined) return isAsRecorded ? null : quote(`${release} recorded`, recorded);
  if (!keeps(line, observed, listed)) {
    if (isAsRecorded) return `  this is what ${release} did; remove it from differences.txt`;
    return quote('differences.txt expects', listed);
  }
  const missing = listed.mentions.filter((text) => !observed.stderr.includes(text));
  return missing.length === 0 ? null : `  stderr does not mention ${missing.join(' or ')}`;
}

function quote(source: string, outcome: Outcome): string {
  const lines = formatOutcome(outcome);
  if (lines.length === 0) return `  but ${source} success without output`;
  return [`  but ${source}:`, ...lines].join('\n  ');
}
