/** `rainstorm dlq`: inputs that operators could not process (dead letters). */
import { fault } from '../../core/index.ts';
import {
  causeOf,
  type DeadLetterLine,
  deadLettersFileName,
  inputOf,
  isRetried,
  type RetryEntry,
  readableTrace,
  readDeadLetters,
  readRetries,
  resultNameOf,
  retriesFileName,
  withoutTimes,
} from '../../job/index.ts';
import type { Service } from '../../node/index.ts';
import type { Command, ExitCode } from '../command.ts';
import type { CommandLine } from '../command-line.ts';
import { visible, visibleLines } from '../format/index.ts';
import { type Io, write } from '../io.ts';
import { retry as retryLetters } from '../run.ts';
import { printJsonRows } from './print.ts';
import { ask, REACH_FLAGS } from './reach.ts';

async function list(line: CommandLine, io: Io): Promise<ExitCode> {
  await ask(
    line,
    io,
    async (service) => {
      const rows = listed(service, line.words[2]);
      if (line.flags.json) return printJsonRows(io, rows);
      let none = true;
      for await (const { number, stage, input, cause, retried } of rows) {
        none = false;
        const text = `${number}  ${stage}  ${input}  ${cause}${retried ? '  (taken in again)' : ''}`;
        await write(io.stdout, `${visible(text)}\n`);
      }
      if (none) await write(io.stderr, 'no input of this job has failed\n');
    },
    { again: 'refused' },
  );
  return 0;
}

/** The rows of `dlq ls`. */
async function* listed(service: Service, job: string) {
  const spec = await service.spec(job);
  for await (const { number, retried, letter } of numbered(service, job)) {
    const { stage, task } = letter;
    yield { number, stage, task, input: inputOf(letter, spec), cause: causeOf(letter), retried };
  }
}

async function show(line: CommandLine, io: Io): Promise<ExitCode> {
  const [, , job, wanted] = line.words;
  if (wanted !== undefined) checkNumber(wanted);
  const shown = await ask(
    line,
    io,
    async (service) => {
      const rows = whole(service, job, wanted);
      if (line.flags.json) return printJsonRows(io, rows);
      const { stages } = await service.spec(job);
      let count = 0;
      for await (const letter of rows) {
        await write(io.stdout, wholeText(letter, resultNameOf(letter, stages) ?? letter.id));
        count += 1;
      }
      return count;
    },
    { again: 'refused' },
  );
  if (shown > 0) return 0;
  if (wanted === undefined) {
    await write(io.stderr, 'no input of this job has failed\n');
    return 0;
  }
  const says = `job ${job} has no dead letter ${wanted}; \`rainstorm dlq ls ${job}\` lists them`;
  await write(io.stderr, `rainstorm: ${says}\n`);
  return 1;
}

/** A row of `dlq show`. */
interface WholeLetter extends DeadLetterLine {
  readonly number: number;
  readonly input: string;
  readonly retried: boolean;
}

/** The letters of a job, or the one with the number `wanted`. */
async function* whole(
  service: Service,
  job: string,
  wanted: string | undefined,
): AsyncGenerator<WholeLetter> {
  const spec = await service.spec(job);
  for await (const { number, retried, letter } of numbered(service, job)) {
    if (wanted !== undefined && number !== Number(wanted)) continue;
    const input = inputOf(letter, spec);
    yield { number, input, ...withoutTimes(letter, spec.stages), retried };
    if (wanted !== undefined) return;
  }
}

async function retry(line: CommandLine, io: Io): Promise<ExitCode> {
  const [, , job, ...numbers] = line.words;
  for (const number of numbers) checkNumber(number);
  const letters = numbers.length === 0 ? null : numbers.map(Number);
  const { spec, inputs } = await ask(line, io, async (service) => ({
    spec: await service.spec(job),
    inputs: await openInputs(service, job, letters),
  }));
  return retryLetters({ line, io, spec }, { request: { job, letters }, inputs });
}

/** The ids of the inputs that were not taken in yet. @param letters numbers; null: all */
async function openInputs(
  service: Service,
  job: string,
  letters: readonly number[] | null,
): Promise<ReadonlySet<string>> {
  const wanted = letters === null ? null : new Set(letters);
  const inputs = new Set<string>();
  for await (const { number, retried, letter } of numbered(service, job)) {
    if ((wanted?.has(number) ?? true) && !retried) inputs.add(letter.id);
  }
  return inputs;
}

async function retriesOf(service: Service, job: string): Promise<readonly RetryEntry[]> {
  const [found] = await service.list(retriesFileName((await service.job(job)).job));
  return found === undefined ? [] : readRetries(service.read(found.name));
}

function checkNumber(wanted: string): void {
  if (/^[1-9]\d*$/.test(wanted)) return;
  throw fault('USAGE', { problem: `${wanted} is not a number that \`dlq ls\` gives` });
}

/** The dead letters of a job with their numbers, from 1, and whether they were taken in again. */
async function* numbered(service: Service, job: string) {
  const retries = await retriesOf(service, job);
  const name = deadLettersFileName((await service.job(job)).job);
  const [found] = await service.list(name);
  if (found === undefined) return;
  let number = 0;
  for await (const letter of readDeadLetters(service.read(name))) {
    number += 1;
    yield { number, retried: isRetried(retries, number), letter };
  }
}

/** A dead letter in full. @param place what its input was */
function wholeText(letter: WholeLetter, place: string): string {
  const { number, stage, task, reason, key, value, trace } = letter;
  const facts = [
    `${number}  ${place}`,
    `operator: ${stage}[${task}] ${reason}`,
    `key: ${key}`,
    `value: ${value}`,
  ];
  return `${facts.map(visible).join('\n')}\n${visibleLines(readableTrace(trace).trimEnd())}\n\n`;
}

export const dlqCommands: Readonly<Record<string, Command>> = {
  'dlq ls': {
    usage: 'dlq ls JOB',
    summary: 'list the failed inputs of a job (dead letters)',
    flags: [...REACH_FLAGS, 'json'],
    words: [1, 1],
    run: list,
  },
  'dlq show': {
    usage: 'dlq show JOB [N]',
    summary: 'print dead letters with the errors of their operators',
    help: `An input that has crashed its operator three times becomes a dead letter, and the job goes on without
it. N is a number from \`dlq ls\`. \`rainstorm fs cat jobs/ID/dead-letters\`, with the full id of the
job, prints dead letters as JSON lines.`,
    flags: [...REACH_FLAGS, 'json'],
    words: [1, 2],
    run: show,
  },
  'dlq retry': {
    usage: 'dlq retry JOB [N...]',
    summary: 'take failed inputs in again, after the script was mended',
    help: `The inputs go through the stage at which they failed and all behind it, with the scripts as they are
now, and their results follow the others. Each counts once, whatever is killed and however often the command is
repeated; what fails again is another dead letter. N are numbers from \`rainstorm dlq ls\`; without any, all that
were not taken in yet.

Totals that were given at the end of the input come only from all of it: then everything is read again, and the new
results replace those of the job.`,
    flags: [...REACH_FLAGS, 'threads', 'transport', 'sync', 'quiet'],
    words: [1, Number.POSITIVE_INFINITY],
    run: retry,
  },
};
