/** Prints what a command would do. */

import type { DryRun } from '../api/index.ts';
import { isWarningLine } from '../core/index.ts';
import type { ExitCode } from './command.ts';
import type { CommandLine } from './command-line.ts';
import { printResult } from './commands/print.ts';
import { renderObstacle, visibleLines } from './format/index.ts';
import type { Io } from './io.ts';

const ACTIONS: Readonly<Record<DryRun['action'], string>> = {
  start: 'start a new job',
  restore: 'start a new job from the savepoint',
  resume: 'resume it',
  attach: 'follow it, and keep its code and state',
  update: 'update it in place',
  rebuild: 'rebuild it in a new job',
  'new-version': 'build a new version, which replaces the results once it has caught up',
  'finish-stop': 'complete its interrupted stop, after which it cannot resume',
  nothing: 'load nothing',
  'finish-output': 'write the rest of its output',
  'finish-version': 'wait for the new version that it is building',
  refuse: 'be refused',
};

/** A command that would be refused ends with the exit code of that refusal. */
export async function printDryRun(line: CommandLine, io: Io, dryRun: DryRun): Promise<ExitCode> {
  const text = visibleLines(dryRunLines(dryRun, 'This command').join('\n'));
  await printResult(line, io, { text, json: dryRun });
  return dryRun.obstacles.at(0)?.exit ?? 0;
}

/** @param subject names the command */
export function dryRunLines(dryRun: DryRun, subject: string): string[] {
  const { name, job, action, sources, views, sinks, discards, notes, obstacles } = dryRun;
  const rows = [
    ...discards.map((other) => ({
      kind: 'job',
      name: `${other.name} (${other.id.slice(0, 8)})`,
      text: 'discard it, with its state',
    })),
    ...sources,
    ...views,
    ...sinks,
  ];
  const kindWidth = Math.max(0, ...rows.map((row) => row.kind.length));
  const nameWidth = Math.max(0, ...rows.map((row) => row.name.length));
  const state = job === null ? 'has not run yet' : `is ${job.state}`;
  const end = rows.length + obstacles.length > 0 ? ':' : '.';
  return [
    `${name} ${state}. ${subject} would ${ACTIONS[action]}${end}`,
    ...rows.map(
      (row) => `  ${row.kind.padEnd(kindWidth)}  ${row.name.padEnd(nameWidth)}  ${row.text}`,
    ),
    ...obstacles.map(renderObstacle),
    ...notes.map(noteLine),
  ];
}

export function noteLine(note: string): string {
  return isWarningLine(note) ? note : `note: ${note}`;
}
