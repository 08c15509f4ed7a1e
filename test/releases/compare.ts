/** Replays a program, and compares each command with its recording. */
import { keeps } from './outcome.ts';
import { commandsOf, continued, formatOutcome, type Outcome, type Program } from './program.ts';
import { type RunOptions, runProgram } from './run-program.ts';

/** Describes each command whose outcome differs from the recorded one. */
export async function replay(program: Program, options: RunOptions): Promise<string[]> {
  const observations = await runProgram(program, options);
  const commands = commandsOf(program);
  return observations.flatMap((observed, index) => {
    const { line, recorded } = commands[index];
    if (keeps(line, observed, recorded)) return [];
    const today = [`$${index + 1} ${continued(line)}`, ...formatOutcome(observed)];
    const stderr = observed.stderr.trimEnd().replace(/^(?=.)/gm, '  (stderr) ');
    return [[...today, quote(recorded), stderr].join('\n').trimEnd()];
  });
}

function quote(recorded: Outcome): string {
  const lines = formatOutcome(recorded);
  if (lines.length === 0) return '  but the recording has success without output';
  return ['  but the recording has:', ...lines].join('\n  ');
}
