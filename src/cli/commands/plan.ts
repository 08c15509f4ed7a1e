/** `rainstorm plan`. */

import type { DryRun } from '../../api/index.ts';
import { guaranteesOf } from '../../connectors/index.ts';
import { isFault } from '../../core/index.ts';
import {
  type ExplainedPlan,
  type ExplainedQuery,
  type ExplainedSink,
  type ExplainedStage,
  explainPlan,
  formatDuration,
  isPipe,
  type JobSpec,
  type QueryResults,
} from '../../job/index.ts';
import { previewJob } from '../../job-manager/index.ts';
import { isResting } from '../../leader/index.ts';
import type { Command, ExitCode } from '../command.ts';
import type { CommandLine } from '../command-line.ts';
import { dryRunLines, noteLine } from '../dry-run.ts';
import { renderTable, visibleLines } from '../format/index.ts';
import type { Io } from '../io.ts';
import { previewRun } from '../preview-run.ts';
import { withJob } from '../run.ts';
import { withSourcePaths } from '../source-paths.ts';
import { typesOption } from '../type-list.ts';
import { printResult } from './print.ts';
import { REACH_FLAGS, targetOf } from './reach.ts';
import { previewUpdate } from './update.ts';

function plan(line: CommandLine, io: Io): Promise<ExitCode> {
  return withJob(line, io, async (own) => {
    const written = withSourcePaths(own, line.flags.source ?? [], io.cwd);
    const { spec, notes } = await previewJob(written, io.clock, () =>
      io.stdin.isTTY ? null : io.stdin,
    );
    const explained = explainPlan(spec, guaranteesOf(spec));
    const effects = await effectsOf(own, spec, { line, io });
    const lines = [...planLines(explained), ...notes.map(noteLine)];
    if (typeof effects === 'string') lines.push(noteLine(effects));
    else {
      const further = effects.dryRun.notes.filter((note) => !notes.includes(note));
      const subject = `\`rainstorm ${effects.command}\``;
      lines.push('', ...dryRunLines({ ...effects.dryRun, notes: further }, subject));
    }
    const next =
      typeof effects === 'string' ? null : { command: effects.command, ...effects.dryRun };
    const text = visibleLines(lines.join('\n'));
    await printResult(line, io, { text, json: { ...explained, notes, next } });
    return 0;
  });
}

/**
 * What the next command would do: `update` if the job is running, and otherwise `run`. A plan can be made where the job
 * cannot run, so a system that does not answer is no error.
 * @returns a note if that is unknown
 */
async function effectsOf(
  own: JobSpec,
  resolved: JobSpec,
  { line, io }: { readonly line: CommandLine; readonly io: Io },
): Promise<{ readonly command: 'run' | 'update'; readonly dryRun: DryRun } | string> {
  const advice = 'to see what a run would do to the sinks, pass --dry-run to it';
  const isImplicitCluster =
    targetOf(line, io).kind === 'cluster' && !line.given.includes('cluster');
  // Stdin can be read only once, and a cluster would need the local input uploaded.
  if (isImplicitCluster || resolved.sources.some(({ file }) => isPipe(file))) return advice;
  try {
    const dryRun = await previewRun(own, line, io);
    if (dryRun.job === null || isResting(dryRun.job.state) || line.flags.restart)
      return { command: 'run', dryRun };
    return { command: 'update', dryRun: await previewUpdate(own.name, { file: own, line, io }) };
  } catch (error) {
    if (!isFault(error) || error.domain === 'internal' || error.code === 'JOB_UNDER_OTHER_NAME')
      throw error;
    return `what a run would do to the sinks is unknown: ${error.message}`;
  }
}

function planLines({ name, exactlyOnce, sources, stages, sinks }: ExplainedPlan): string[] {
  return [
    `job ${name} (${exactlyOnce ? 'exactly-once' : 'at-least-once'})`,
    ...sources.flatMap(({ name: source, file, follow, reload, guarantee }) => [
      `source${source === null ? '' : ` ${source}`}: ${file === '-' ? 'stdin' : file}${follow ? ', followed' : ''}`,
      ...(reload
        ? [
            `  reload    ${reload.everyMs ? `every ${formatDuration(reload.everyMs)}, and ` : ''}on update`,
          ]
        : []),
      `  guarantee ${guarantee}`,
    ]),
    ...stages.flatMap(stageLines),
    ...sinks.flatMap(sinkLines),
  ];
}

function stageLines(stage: ExplainedStage): string[] {
  const { name, kind, run, from, tasks, tasksMax, routing, keyBy, reason, part, processes } = stage;
  const byDefault = part?.mode === 'keyed' ? 'the key of its stateful steps' : 'the record key';
  const key = keyBy.map((field) => (typeof field === 'number' ? `column ${field}` : field));
  return [
    `stage ${name}: ${kind}${run === null ? '' : `, runs ${run}`}`,
    `  from      ${from.join(', ')}`,
    ...(part?.steps.length ? [`  steps     ${part.steps.join(', ')}`] : []),
    `  tasks     ${tasks}${tasksMax > tasks ? `, up to ${tasksMax}` : ''}${processes > 1 ? `, with ${processes} processes${tasks > 1 ? ' each' : ''}` : ''}`,
    `  routing   ${routing === 'single' ? 'all records to one task' : `hash of ${key.join(', ') || byDefault}`}`,
    `  boundary  ${reason}`,
    ...(stage.queries ?? []).flatMap(queryLines),
  ];
}

/** The ends of the rules that store a limited number of rows for each key. */
const LIMITED_PER_KEY = [
  'keeps partial results',
  'keeps only the leading rows',
  'keeps the current row of each key',
  'keeps the keys',
  'keeps what later rows need',
  'drops old versions',
];

function stateText(rule: string, state: string): string {
  if (state !== 'unbounded') return state;
  const isLimited = LIMITED_PER_KEY.some((end) => rule.endsWith(end));
  return `grows without bound${isLimited ? ', but only with new keys' : ''}`;
}

function queryLines(explained: ExplainedQuery): string[] {
  const { step, plan: query, partitioning, guessedTypes } = explained;
  if (query === null)
    return [`query ${step}: planned when its first rows arrive, because its columns are unknown`];
  const { operators, outputs } = query;
  const titles = ['operator', 'rule', 'key', 'state'].map((title) => ({ title }));
  const rows = operators.map(({ name, rule, key: own, state }) => [
    name,
    rule,
    own.join(', '),
    stateText(rule, state),
  ]);
  return [
    ...(outputs
      ? [`query ${step}: ${outputs.length} outputs`]
      : resultLines(`query ${step}`, query)),
    ...(rows.length === 0
      ? []
      : renderTable(titles, rows)
          .split('\n')
          .map((row) => `  ${row}`)),
    ...operators
      .filter(({ costGrowsWith }) => costGrowsWith !== undefined)
      .map(({ name, view, costGrowsWith }) => {
        const operator = view === undefined ? name : `${name} in ${view}`;
        return `  ${operator}: the cost of a change grows with ${costGrowsWith}`;
      }),
    'key' in partitioning
      ? `  can be partitioned by ${partitioning.key.join(', ')}`
      : `  needs a single task, because ${partitioning.obstacle}`,
    ...(guessedTypes ? [`  guessed   ${typesOption(guessedTypes)}`] : []),
    ...(outputs ?? []).flatMap((output) => resultLines(`output ${output.name}`, output)),
  ];
}

function resultLines(title: string, { columns, key, appendOnly }: QueryResults): string[] {
  return [
    `${title}: ${appendOnly ? 'rows that are never retracted' : 'changing rows'}`,
    `  columns   ${columns.join(', ')}`,
    `  key       ${key === null ? 'none that follows from the query' : key.join(', ') || 'a single row'}`,
  ];
}

function sinkLines(sink: ExplainedSink): string[] {
  const { name, stage, file, format, keep, keyBy, again, guarantee } = sink;
  return [
    `sink${name === null ? '' : ` ${name}`}: ${file === '-' ? 'stdout' : file}`,
    `  from      ${stage}`,
    `  options   format: ${format}, keep: ${keep}, again: ${again}`,
    ...(keyBy ? [`  key       ${keyBy.join(', ')}`] : []),
    `  guarantee ${guarantee}`,
  ];
}

export const planCommand: Command = {
  usage: 'plan FILE [DATA...]',
  summary: 'show the stages and sinks of a job without running it',
  help: `Prints each stage with its inputs, its steps, its tasks, how records are routed to them, and why it is
a stage of its own. It then says what \`rainstorm run\` would do to each source, view and sink, or
\`rainstorm update\` if the job is running, and changes nothing. Python files are imported so that
they can describe their steps. A Python file takes the same arguments as with \`rainstorm run\`:

  rainstorm plan revenue.py orders.csv --to revenue.jsonl

For SQL, it reads the column types or a sample of each source, including stdin, and shows each
operator's rule, key and state, and says where the cost of a change grows with that state.`,
  flags: [
    ...REACH_FLAGS,
    'name',
    'strict',
    'freshness',
    'overwrite',
    'replaceRows',
    'restart',
    'dropState',
    'keepState',
    'to',
    'format',
    'columns',
    'types',
    'tasks',
    'spreadsheet',
    'source',
    'args',
    'env',
    'follow',
    'key',
    'changes',
    'emit',
    'timeZone',
    'json',
  ],
  optionTexts: {
    to: {
      form: '--to FILE',
      says: 'the output file or URL of a query or a Python file, instead of stdout',
    },
  },
  words: [1, Number.POSITIVE_INFINITY],
  run: plan,
};
