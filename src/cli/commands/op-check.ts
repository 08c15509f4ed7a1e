/** `rainstorm op check`: tries an operator on a few tuples. */
import { fstatSync } from 'node:fs';
import { mkdtemp, rm } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { createInterface } from 'node:readline';
import { fault, silentLog, systemRandom } from '../../core/index.ts';
import { STAGE_TYPES, type StageType } from '../../job/index.ts';
import {
  bundledOperators,
  type CheckReport,
  checkOperator,
  describeStream,
  endWaiting,
  type OperatorCommand,
  resolveOperator,
  type SampleTuple,
} from '../../operator/index.ts';
import type { Command, ExitCode } from '../command.ts';
import type { CommandLine } from '../command-line.ts';
import { visibleLines } from '../format/index.ts';
import { type Io, write } from '../io.ts';
import { printResult } from './print.ts';

const SAMPLE_MAX = 100;
const DEADLINE_MS = 10_000;

const builtIn: readonly SampleTuple[] = [
  { key: 'sample.txt:0', value: 'X,Y,Sign_Type,Category' },
  { key: 'sample.txt:1', value: '-88.2,40.1,Streetname,Guide' },
  { key: 'sample.txt:2', value: '"quoted, with a comma",,Überholverbot,' },
  { key: 'sample.txt:3', value: '' },
];

async function check(line: CommandLine, io: Io): Promise<ExitCode> {
  const [, , run, ...args] = line.words;
  const written = await mkdtemp(join(tmpdir(), 'rainstorm-op-'));
  try {
    const type = stageType(line.flags.text);
    const report = await checked(run, args, { io, bundled: written, type });
    const text = visibleLines(report.lines.join('\n'));
    await printResult(line, io, { text, json: report });
    return report.ok ? 0 : 1;
  } finally {
    await rm(written, { recursive: true, force: true });
  }
}

/** The stage of a Unix filter; null for an operator that answers tuples. */
function stageType(text: string | undefined): StageType | null {
  if (text === undefined) return null;
  const type = STAGE_TYPES.find((known) => known === text);
  if (type !== undefined) return type;
  throw fault('USAGE', { problem: `--text must be one of ${STAGE_TYPES.join(', ')}, not ${text}` });
}

async function checked(
  run: string,
  args: readonly string[],
  { io, bundled, type }: { io: Io; bundled: string; type: StageType | null },
): Promise<CheckReport> {
  const command = await resolveOperator({
    run,
    args,
    baseDirs: [io.cwd],
    bundled: bundledOperators(bundled),
    hostEnv: process.env,
    isOwn: true,
    env: {},
    shim: true,
    ...(type === null ? {} : { protocol: 'text', type }),
  });
  if (command.protocol === 'batch') await refuseTable(command, run, io);
  const given = await sampleFrom(io);
  return checkOperator({
    command,
    sample: given.length > 0 ? given : builtIn,
    deadlineMs: DEADLINE_MS,
    clock: io.clock,
    random: systemRandom,
    logger: silentLog,
  });
}

/** The columns of a table have names in its header, and a sample of single tuples has none. */
async function refuseTable(command: OperatorCommand, run: string, io: Io): Promise<void> {
  const { source } = await describeStream(command, io.clock);
  if (source.format !== 'csv') return;
  endWaiting(command);
  const file = run.endsWith('.py') ? run : (command.name ?? 'FILE.py');
  throw fault('USAGE', {
    problem: `${file} reads a CSV file, which op check cannot supply; try it with \`rainstorm run ${file} DATA\``,
  });
}

/** The lines of stdin as tuples, when something is piped into it. */
async function sampleFrom(io: Io): Promise<SampleTuple[]> {
  const sample: SampleTuple[] = [];
  if (!isPiped()) return sample;
  await write(io.stderr, 'reading sample values from stdin, one per line\n');
  const lines = createInterface({ input: io.stdin, crlfDelay: Number.POSITIVE_INFINITY });
  for await (const value of lines) {
    sample.push({ key: `stdin:${sample.length}`, value });
    if (sample.length === SAMPLE_MAX) break;
  }
  lines.close();
  io.stdin.destroy();
  return sample;
}

/** A pipe, a socket or a file; not a terminal and not /dev/null. */
function isPiped(): boolean {
  try {
    return !fstatSync(0).isCharacterDevice();
  } catch (error) {
    if ((error as NodeJS.ErrnoException).code === 'EBADF') return false;
    throw error;
  }
}

export const opCheckCommand: Command = {
  usage: 'op check SCRIPT [ARGS...]',
  summary: 'test an operator on a few sample records',
  help: `Prints the operator's output for each record, or explains what went wrong. SCRIPT is a path, a
bundled operator or a program, as in a job file. Everything after SCRIPT is passed to it as
arguments, so put the options of this command before it. The sample values are the first 100 lines
of stdin if input is piped in, and built-in examples otherwise:

  head -5 signs.csv | rainstorm op check filter.py Telspar

With --text, SCRIPT is run as a Unix filter (\`protocol: text\`) in a stage of the given type:

  rainstorm op check --text transform tr a-z A-Z`,
  flags: ['json', 'text'],
  words: [1, Number.POSITIVE_INFINITY],
  run: check,
};
