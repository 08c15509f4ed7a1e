/** What a crash test prints. `--json` prints these objects. */
import { fitText, humanCount } from '../format/index.ts';
import type { Cause } from './diagnosis.ts';
import type { Kill } from './trial.ts';

const EXAMPLE_COLUMNS = 300;

export interface RunReport {
  readonly tasks: number;
  /** Fewer than `tasks` if the job cannot be partitioned. */
  readonly tasksUsed: number;
  readonly kills: readonly Kill[];
  readonly results: number;
  readonly deadLetters: number;
  readonly outcome: 'reference' | 'same' | 'different' | 'failed';
}

/** How the output of a step or sink differs from that of the first run. */
export interface Difference {
  readonly name: string;
  readonly line?: number | null | undefined;
  readonly records: readonly [expected: number, found: number];
  readonly missing: string | null;
  readonly unexpected: string | null;
}

export type Verdict =
  | { readonly verdict: 'passed' }
  | { readonly verdict: 'failed'; readonly error: string }
  | {
      readonly verdict: 'different';
      /** Null if only the dead letters differ. */
      readonly sink: Difference | null;
      readonly step: Difference | null;
      readonly cause: Cause | null;
    };

export function runLine(run: RunReport): string {
  const { tasks, tasksUsed, kills, results, deadLetters, outcome } = run;
  const engine = kills.filter(({ target }) => target === 'engine').length;
  const how =
    kills.length === 0
      ? 'undisturbed'
      : `${counted(kills.length, 'kill')} (${engine} of the engine)`;
  const used = tasksUsed < tasks && outcome !== 'failed' ? ` (${tasksUsed} used)` : '';
  const dead = deadLetters === 0 ? '' : `, ${counted(deadLetters, 'dead letter')}`;
  const found = `${counted(results, 'result')}${dead}`;
  const end = {
    reference: found,
    same: 'same',
    different: `DIFFERENT: ${found}`,
    failed: 'FAILED',
  };
  return `${`${counted(tasks, 'task')}${used}, ${how}`.padEnd(44)} ${end[outcome]}`;
}

export function verdictText(verdict: Verdict, runs: readonly RunReport[]): string {
  if (verdict.verdict === 'passed') {
    const kills = counted(runs.flatMap((run) => run.kills).length, 'kill');
    return `Passed: ${runs.length} runs with ${kills} gave the same results.`;
  }
  if (verdict.verdict === 'failed') return `Failed: the last run did not finish.\n${verdict.error}`;
  const { sink, step, cause } = verdict;
  return [
    ...(sink === null
      ? ['Failed: the number of dead letters differs from the first run.']
      : [`Failed: the sink ${sink.name} differs from the first run.`, ...details(sink)]),
    ...(step === null
      ? []
      : [`The first step that differs is ${step.name} (line ${step.line}).`, ...details(step)]),
    ...(cause === null ? [] : [`Likely cause: ${cause.text}.`]),
  ].join('\n');
}

function details({ records: [expected, found], missing, unexpected }: Difference): string[] {
  return [
    ...(expected === found ? [] : [`  records     ${found} instead of ${expected}`]),
    ...(missing === null ? [] : [`  missing     ${fitText(missing, EXAMPLE_COLUMNS)}`]),
    ...(unexpected === null ? [] : [`  unexpected  ${fitText(unexpected, EXAMPLE_COLUMNS)}`]),
  ];
}

function counted(count: number, noun: string): string {
  return `${humanCount(count)} ${noun}${count === 1 ? '' : 's'}`;
}
