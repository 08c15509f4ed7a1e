/** `rainstorm trace`. */
import type { Command, ExitCode } from '../command.ts';
import type { CommandLine } from '../command-line.ts';
import type { Io } from '../io.ts';
import { printListing, type Shown } from './print.ts';
import { ask, REACH_FLAGS } from './reach.ts';

interface Step {
  readonly where: string;
  readonly says: string;
}

const columns: readonly Shown<Step>[] = [
  { title: 'WHERE', cell: ({ where }) => where },
  { title: 'WHAT HAPPENED', cell: ({ says }) => says },
];

async function trace(line: CommandLine, io: Io): Promise<ExitCode> {
  const [, job, tuple] = line.words;
  const rows = await ask(line, io, (service) => service.trace(job, tuple));
  await printListing(line, io, {
    rows,
    columns,
    none: 'the logs contain nothing about this record',
  });
  return 0;
}

export const traceCommand: Command = {
  usage: 'trace JOB RECORD',
  summary: 'trace one record through a job, using its logs',
  help: `RECORD is a record id as shown by \`rainstorm dlq show\`, the logs and the web UI: a source name and a
zero-based record number, such as in.txt:17. The trace follows everything derived from that record
until it reaches the sink, the dead-letter queue, a stage that dropped it, or a Python stream, which
does not track individual records. A job cannot be traced once its logs have expired (\`retention\`).`,
  flags: [...REACH_FLAGS, 'json'],
  words: [2, 2],
  run: trace,
};
