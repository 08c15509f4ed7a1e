/**
 * `rainstorm plan`: prints a job's sources, stages, queries and sinks without running it, followed
 * by a dry run of the next `run` or `update`. `explain` gathers the facts; this file formats
 * them.
 */

import type { DryRun } from '../../api/index.ts';
import { fault, isFault } from '../../core/index.ts';
import {
  type ExplainedPlan,
  type ExplainedQuery,
  type ExplainedSink,
  type ExplainedStage,
  type ExplainedView,
  formatDuration,
  isPipe,
  type JobSpec,
  methodText,
  type QueryResults,
  type SerialWork,
  withSchema,
} from '../../job/index.ts';
import { isResting } from '../../leader/index.ts';
import type { Command, ExitCode } from '../command.ts';
import type { CommandLine } from '../command-line.ts';
import { dryRunLines, noteLine } from '../dry-run.ts';
import { explain, hasImplicitCluster } from '../explain.ts';
import { renderTable, visibleLines } from '../format/index.ts';
import { type Io, write } from '../io.ts';
import { previewRun } from '../preview-run.ts';
import { withJob } from '../run.ts';
import { writeSchema } from '../schema-files.ts';
import { typesOption } from '../type-list.ts';
import { printResult } from './print.ts';
import { REACH_FLAGS } from './reach.ts';
import { previewUpdate } from './update.ts';

function plan(line: CommandLine, io: Io): Promise<ExitCode> {
  if (line.flags.writeSchema !== undefined) return planSchema(line.flags.writeSchema, line, io);
  return withJob(line, io, async (own) => {
    const { plan: explained, notes } = await explain(own, line, io);
    const effects = await effectsOf(own, explained, { line, io });
    const lines = [...planLines(explained), ...notes.map(noteLine)];
    let next = null;
    if (effects.kind === 'unknown') {
      lines.push(noteLine(effects.note));
    } else {
      const { kind: command, dryRun } = effects;
      const newNotes = dryRun.notes.filter((note) => !notes.includes(note));
      lines.push('', ...dryRunLines({ ...dryRun, notes: newNotes }, `\`rainstorm ${command}\``));
      next = { command, ...dryRun };
    }
    const text = visibleLines(lines.join('\n'));
    await printResult(line, io, { text, json: { ...explained, notes, next } });
    return 0;
  });
}

/** Plans the job as a new one, and writes what that has detected instead of the plan. */
function planSchema(path: string, line: CommandLine, io: Io): Promise<ExitCode> {
  const other = (['schema', 'json'] as const).find((flag) => line.given.includes(flag));
  if (other) throw fault('USAGE', { problem: `pass either --write-schema or --${other}` });
  return withJob(line, io, async (own) => {
    const { schema, notes } = await explain(withSchema(own, 'draft'), line, io);
    if (schema === undefined) {
      const problem =
        '--write-schema needs input to examine; name the files, or pipe some rows to it';
      throw fault('USAGE', { problem });
    }
    for (const note of notes) await write(io.stderr, `${visibleLines(noteLine(note))}\n`);
    await writeSchema(schema, { path, overwrite: line.flags.overwrite }, io);
    return 0;
  });
}

type Effects =
  | { readonly kind: 'run' | 'update'; readonly dryRun: DryRun }
  | { readonly kind: 'unknown'; readonly note: string };

/**
 * What the next command would do: `update` if the job is running, and otherwise `run`. A plan can
 * be made where the job cannot run, so a system that does not answer gives a note instead of an
 * error.
 */
async function effectsOf(
  own: JobSpec,
  { sources }: ExplainedPlan,
  { line, io }: { readonly line: CommandLine; readonly io: Io },
): Promise<Effects> {
  const advice = 'to see what a run would do to the sinks, pass --dry-run to it';
  // Stdin can be read only once, and a cluster would need the local input uploaded.
  const readsStdin = sources.some(({ file }) => isPipe(file));
  if (hasImplicitCluster(line, io) || readsStdin) return { kind: 'unknown', note: advice };
  try {
    const dryRun = await previewRun(own, line, io);
    const isRunning = dryRun.job !== null && !isResting(dryRun.job.state);
    if (!isRunning || line.flags.restart) return { kind: 'run', dryRun };
    return { kind: 'update', dryRun: await previewUpdate(own.name, { file: own, line, io }) };
  } catch (error) {
    if (!isFault(error) || error.domain === 'internal' || error.code === 'JOB_UNDER_OTHER_NAME')
      throw error;
    const note = `what a run would do to the sinks is unknown: ${error.message}`;
    return { kind: 'unknown', note };
  }
}

function planLines({
  name,
  exactlyOnce,
  sources,
  views = [],
  stages,
  sinks,
  oneTask = [],
}: ExplainedPlan): string[] {
  return [
    `job ${name} (${exactlyOnce ? 'exactly-once' : 'at-least-once'})`,
    ...sources.flatMap(sourceLines),
    ...views.flatMap(viewLines),
    ...stages.flatMap(stageLines),
    ...sinks.flatMap(sinkLines),
    ...(oneTask.length === 0 ? [] : ['in one task:', ...oneTask.map(serialLine)]),
  ];
}

function serialLine({ kind, name, reason }: SerialWork): string {
  const standardStream = kind === 'source' ? 'stdin' : 'stdout';
  return `  ${kind.padEnd(9)} ${name === '-' ? standardStream : name}: ${reason}`;
}

function sourceLines(source: ExplainedPlan['sources'][number]): string[] {
  const { name, file, follow, reload, guarantee } = source;
  const title = name === null ? 'source' : `source ${name}`;
  const origin = file === '-' ? 'stdin' : file;
  const lines = [`${title}: ${origin}${follow ? ', followed' : ''}`];
  if (reload) {
    const period = reload.everyMs ? `every ${formatDuration(reload.everyMs)}, and ` : '';
    lines.push(`  reload    ${period}on update`);
  }
  lines.push(`  guarantee ${guarantee}`);
  return lines;
}

function viewLines(view: ExplainedView): string[] {
  const { name, key, reason, wholeReason, estimatedCost } = view;
  const lines = [`view ${name}: ${methodText(view)}`];
  if (key.length > 0) lines.push(`  key       ${key.join(', ')}`);
  if (reason !== null) lines.push(`  reason    ${reason}`);
  if (wholeReason !== null) lines.push(`  whole     ${wholeReason}`);
  if (estimatedCost !== null)
    lines.push(`  cost      ${Math.round(estimatedCost)}, as PostgreSQL's planner estimates it`);
  for (const index of view.missingIndexes) lines.push(`  missing   ${index}`);
  for (const inner of view.innerMaterializedViews)
    lines.push(`  inner     the materialized view ${inner} stands for its definition`);
  return lines;
}

function stageLines(stage: ExplainedStage): string[] {
  const { name, kind, run, from, reason, part } = stage;
  const runs = run === null ? '' : `, runs ${run}`;
  return [
    `stage ${name}: ${kind}${runs}`,
    `  from      ${from.join(', ')}`,
    ...(part?.steps.length ? [`  steps     ${part.steps.join(', ')}`] : []),
    `  tasks     ${tasksText(stage)}`,
    `  routing   ${routingText(stage)}`,
    `  boundary  ${reason}`,
    ...(stage.queries ?? []).flatMap(queryLines),
  ];
}

/** For example, "2, up to 8, with 4 processes each". */
function tasksText({ tasks, tasksMax, processes }: ExplainedStage): string {
  let text = `${tasks}`;
  if (tasksMax > tasks) text += `, up to ${tasksMax}`;
  if (processes > 1) text += `, with ${processes} processes${tasks > 1 ? ' each' : ''}`;
  return text;
}

function routingText({ routing, keyBy, part }: ExplainedStage): string {
  if (routing === 'single') return 'all records to one task';
  if (routing === 'load') return 'consecutive records to the least busy task';
  const fields = keyBy.map((field) => (typeof field === 'number' ? `column ${field}` : field));
  const defaultKey = part?.mode === 'keyed' ? 'the key of its stateful steps' : 'the record key';
  return `hash of ${fields.join(', ') || defaultKey}`;
}

/** An operator whose rule ends with one of these stores a limited number of rows for each key. */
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
  const { step, plan: query, partitioning, exchanges, guessedTypes, typeRules = [] } = explained;
  if (query === null)
    return [`query ${step}: planned when its first rows arrive, because its columns are unknown`];
  const { outputs } = query;
  const title = `query ${step}`;
  const lines = outputs ? [`${title}: ${outputs.length} outputs`] : resultLines(title, query);
  lines.push(...operatorLines(query));
  if (exchanges)
    lines.push('  can be partitioned, with these exchanges:', ...exchangeLines(exchanges));
  else if ('key' in partitioning)
    lines.push(`  can be partitioned by ${partitioning.key.join(', ')}`);
  else lines.push(`  needs a single task, because ${partitioning.obstacle}`);
  lines.push(...(explained.scans ?? []).map(scanLine));
  if (guessedTypes) lines.push(`  guessed   ${typesOption(guessedTypes)}`);
  lines.push(...ruleLines(typeRules));
  for (const output of outputs ?? []) lines.push(...resultLines(`output ${output.name}`, output));
  return lines;
}

function scanLine({ table, obstacle }: NonNullable<ExplainedQuery['scans']>[number]): string {
  if (obstacle === undefined) return `  on a cluster, several tasks scan ${table}`;
  return `  one task reads ${table}, because ${obstacle}`;
}

function exchangeLines({ parts }: NonNullable<ExplainedQuery['exchanges']>): string[] {
  return parts.flatMap(({ name, inputs }) =>
    inputs.map(({ part, route, key }) => {
      const how = {
        hash: `by ${key.join(', ')}`,
        broadcast: 'to every task',
        gather: 'to one task',
      };
      return `    ${part} -> ${name}: ${how[route]}`;
    }),
  );
}

/** One line for each rule, with the columns whose types it chose. */
function ruleLines(typeRules: readonly (readonly [string, string])[]): string[] {
  const columns = new Map<string, string[]>();
  for (const [column, rule] of typeRules) columns.set(rule, [...(columns.get(rule) ?? []), column]);
  return [...columns].map(([rule, names]) => `  by rule   ${rule}: ${names.join(', ')}`);
}

/** A table of a query's operators, and a remark on each whose cost grows with its state. */
function operatorLines({ operators }: NonNullable<ExplainedQuery['plan']>): string[] {
  if (operators.length === 0) return [];
  const titles = ['operator', 'rule', 'key', 'state'].map((title) => ({ title }));
  const rows = operators.map(({ name, rule, key, state }) => [
    name,
    rule,
    key.join(', '),
    stateText(rule, state),
  ]);
  const lines = renderTable(titles, rows).split('\n');
  for (const { name, view, costGrowsWith } of operators) {
    if (costGrowsWith === undefined) continue;
    const operator = view === undefined ? name : `${name} in ${view}`;
    lines.push(`${operator}: the cost of a change grows with ${costGrowsWith}`);
  }
  return lines.map((text) => `  ${text}`);
}

function keyText(key: QueryResults['key']): string {
  if (key === null) return 'none that follows from the query';
  return key.join(', ') || 'a single row';
}

function resultLines(title: string, { columns, key, appendOnly }: QueryResults): string[] {
  return [
    `${title}: ${appendOnly ? 'rows that are never retracted' : 'changing rows'}`,
    `  columns   ${columns.join(', ')}`,
    `  key       ${keyText(key)}`,
  ];
}

function sinkLines(sink: ExplainedSink): string[] {
  const { name, stage, file, format, keep, keyBy, again, guarantee } = sink;
  const title = name === null ? 'sink' : `sink ${name}`;
  return [
    `${title}: ${file === '-' ? 'stdout' : file}`,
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
a stage of its own, and lists what runs in one task, and why. It then says what \`rainstorm run\` would
do to each source, view and sink, or \`rainstorm update\` if the job is running, and changes nothing.
Python files are imported so that they can describe their steps.
A Python file takes the same arguments as with \`rainstorm run\`:

  rainstorm plan revenue.py orders.csv -o revenue.csv

For SQL, it reads the column types or a sample of each source, including stdin, and shows each
operator's rule, key and state, and says where the cost of a change grows with that state.
For each followed view of PostgreSQL, it shows who computes it, why, and any missing index.
With --cluster, the leader plans the job, with the cluster's files and secrets.

With --write-schema, it instead writes the format and the column types of each source to a file that
you can edit and commit. See \`rainstorm help schema-files\`.`,
  flags: [
    ...REACH_FLAGS,
    'name',
    'strict',
    'maxDeadLetters',
    'onGap',
    'requireColumns',
    'requireUnchanged',
    'loadChanged',
    'loadCopies',
    'skipCopies',
    'stateless',
    'freshness',
    'overwrite',
    'replaceRows',
    'restart',
    'dropState',
    'keepState',
    'output',
    'to',
    'format',
    'columns',
    'header',
    'delimiter',
    'compression',
    'types',
    'schema',
    'writeSchema',
    'tasks',
    'spreadsheet',
    'source',
    'param',
    'args',
    'env',
    'follow',
    'key',
    'changes',
    'emit',
    'refresh',
    'timeZone',
    'json',
  ],
  optionTexts: {
    to: {
      form: '--to FILE',
      says: 'another spelling of -o',
    },
  },
  words: [1, Number.POSITIVE_INFINITY],
  run: plan,
};
