import { type Clock, isFault, type Logger, type Random } from '../core/index.ts';
import { operatorName } from './command/resolve-operator.ts';
import { checkSyntax } from './command/syntax.ts';
import { openOperator } from './open-operator.ts';
import { quoteTrace } from './stderr-tail.ts';
import type { BatchAnswer, OperatorCommand } from './types.ts';

/** Imports of large libraries take their time. */
const LOAD_MS = 120_000;

/** A tuple to try; neither part has a newline. */
export interface SampleTuple {
  readonly key: string;
  readonly value: string;
}

export interface CheckOptions {
  readonly command: OperatorCommand;
  readonly sample: readonly SampleTuple[];
  readonly deadlineMs: number;
  readonly clock: Clock;
  readonly random: Random;
  readonly logger: Logger;
}

export interface CheckReport {
  /** True when every tuple was answered. */
  readonly ok: boolean;
  /** The answers and a summary, a line each. */
  readonly lines: readonly string[];
}

/**
 * Starts a Python script of the line protocol until it first reads its input. Whether another program
 * works shows only with records.
 * @throws OPERATOR_START_FAILED
 */
export async function checkLoads(
  options: Omit<CheckOptions, 'sample' | 'deadlineMs'>,
): Promise<void> {
  const { command } = options;
  if (command.protocol === 'batch') return;
  if (!command.shim) return checkSyntax(command);
  const operator = openOperator({ ...options, deadlineMs: LOAD_MS, crashLimit: 1 });
  await operator.start().finally(() => operator.kill());
}

/** Runs a few tuples through an operator, one at a time, and says in words how it answers them. */
export async function checkOperator(options: CheckOptions): Promise<CheckReport> {
  const { command, deadlineMs, clock, random, logger } = options;
  const settings = { deadlineMs, clock, random, logger, crashLimit: 1 };
  const operator = openOperator({ command, ...settings });
  const lines: string[] = [];
  let answered = 0;
  try {
    await operator.start();
    for (const { key, value } of options.sample) {
      const pair = `key: ${key}\nvalue: ${value}\n`;
      const text = Buffer.from(operator.form === 'pairs' ? pair : `${value}\n`);
      const answer = await operator.submit({ text, count: 1 });
      if (answer.dead.length === 0) answered += 1;
      lines.push(`${key} = ${value}`, ...describe(answer, command));
    }
    const last = await operator.finish();
    const given = last.outputs.flatMap(({ answers }) => tuplesOf(answers, command));
    if (given.length > 0) lines.push('at the end of the input', ...given);
  } catch (error) {
    await operator.kill();
    if (!isFault(error)) throw error;
    return { ok: false, lines: [...lines, error.message] };
  }
  const ok = answered === options.sample.length;
  const summary = `${operatorName(command)} processed ${answered} of ${options.sample.length} records`;
  return { ok, lines: [...lines, summary] };
}

function describe({ answers, dead }: BatchAnswer, command: OperatorCommand): string[] {
  const [failure] = dead;
  if (failure !== undefined) return [`  failed: it ${failure.reason}${quoteTrace(failure.trace)}`];
  const tuples = tuplesOf(answers, command);
  if (tuples.length > 0) return tuples;
  return command.stage === 'aggregate'
    ? ['  aggregated; results come at the end of the input']
    : ['  filtered'];
}

/** The tuples of some answers, a line each. A Unix filter writes lines, which are key and value in one. */
function tuplesOf(answers: Uint8Array, { protocol }: OperatorCommand): string[] {
  const written = Buffer.from(answers).toString('utf8');
  if (protocol === 'text')
    return written
      .split('\n')
      .slice(0, -1)
      .map((line) => `  -> ${line}`);
  const text = written.trimEnd().split('\n');
  if (protocol === 'batch') return text.filter((line) => line !== '').map((line) => `  -> ${line}`);
  const outputs: string[] = [];
  for (let at = 0; at < text.length; at++) {
    if (text[at] === 'filter' || text[at] === '') continue;
    const key = text[at + 1].slice('key: '.length);
    const value = text[at + 2].slice('value: '.length);
    outputs.push(`  -> ${key} = ${value}`);
    at += 2;
  }
  return outputs;
}
