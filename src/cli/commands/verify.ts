/** `rainstorm verify`. */
import type { Check, Verdict } from '../../verify/index.ts';
import type { Command, ExitCode } from '../command.ts';
import type { CommandLine } from '../command-line.ts';
import { humanCount, renderTable, type Terminal, visible } from '../format/index.ts';
import { type Io, write } from '../io.ts';
import { printJson } from './print.ts';
import { ask, REACH_FLAGS } from './reach.ts';

async function verify(line: CommandLine, io: Io): Promise<ExitCode> {
  const verdict = await ask(line, io, (service) => service.verify(line.words[1]));
  if (line.flags.json) await printJson(io, verdict);
  else await write(io.stdout, `${renderVerdict(verdict, io.terminal('stdout'))}\n`);
  return verdict.checks.some(({ outcome }) => outcome === 'refuted') ? 1 : 0;
}

/** A verdict as a table, followed by remarks and one sentence. */
export function renderVerdict(verdict: Verdict, terminal: Terminal): string {
  const columns = [
    { title: 'CHECK' },
    { title: 'OUTCOME' },
    { title: 'CLAIM' },
    { title: 'EXAMINED' },
  ];
  const rows = verdict.checks.map((check) => {
    return [check.id, check.outcome, check.claim, examinedText(check)];
  });
  const remarks = verdict.checks.flatMap(remarksOf);
  const paint = verdict.proved ? terminal.style.green : terminal.style.red;
  const table = renderTable(columns, rows, terminal);
  return [table, ...remarks, paint(visible(verdict.summary))].join('\n');
}

function examinedText({ examined }: Check): string {
  return Object.entries(examined)
    .map(([what, count]) => `${humanCount(count)} ${what === 'tuples' ? 'records' : what}`)
    .join(', ');
}

function remarksOf({ id, violations, counterExample, notes }: Check): string[] {
  const refuted =
    counterExample === null
      ? []
      : [
          `${id}: ${humanCount(violations)} ${violations === 1 ? 'violation' : 'violations'}, first: ${counterExample}`,
        ];
  return [...refuted, ...notes.map((note) => `${id}: ${note}`)].map(visible);
}

export const verifyCommand: Command = {
  usage: 'verify JOB',
  summary: 'check from its logs that a job processed each record exactly once',
  help: `Rereads the job's logs, sources, sink and dead-letter queue, and checks them against rules that are
independent of the code that wrote them. If a check fails, its first violation is shown and the exit
code is 1. For a running job, a consistent snapshot is checked.`,
  flags: [...REACH_FLAGS, 'json'],
  words: [1, 1],
  run: verify,
};
