/** Says what a decision would do to each source, view and sink, for a dry run. */
import type { DryRun, Effect } from '../../api/index.ts';
import { canRebuildFrom, countRows, startsWithSnapshot } from '../../connectors/index.ts';
import { present } from '../../core/index.ts';
import {
  isPipe,
  isUpsert,
  type JobSink,
  type JobSpec,
  namesTable,
  ownsRows,
  readsNewFiles,
  type SourceSpec,
  sinkSpecs,
  sinksOf,
} from '../../job/index.ts';
import { isResting } from '../../leader/index.ts';
import type { Command } from '../decide/command.ts';
import type { Facts } from '../decide/facts.ts';
import type { Plan, Refusal, StartPlan } from '../decide/plan.ts';
import type { InspectOptions } from '../inspect/options.ts';
import { connectorHost } from '../resolve/external-systems.ts';
import { findingsOf, keepsRows } from '../runs/row-holders.ts';
import { statefulSteps } from '../update/check-state.ts';

interface Context {
  readonly command: Command;
  readonly facts: Facts;
}

type Effects = Pick<DryRun, 'action' | 'sources' | 'views' | 'sinks' | 'notes'>;

const NO_EFFECTS = { sources: [], views: [], sinks: [], notes: [] };

export async function describeDecision(
  options: InspectOptions,
  decision: Plan | Refusal,
  context: Context,
): Promise<DryRun> {
  const { definition, earlier, isSuperseded } = context.facts;
  const name = present(definition?.name ?? earlier?.view.name, 'a command names a job');
  const found = earlier?.view ?? options.known.named(name).at(0);
  const job = found === undefined ? null : { id: found.job, state: found.state };
  if (decision.kind === 'refuse') {
    const obstacles = decision.obstacles.map(({ code, message, exit }) => ({
      code,
      message,
      exit,
    }));
    return { name, job, action: 'refuse', ...NO_EFFECTS, discards: [], obstacles };
  }
  const isStart = decision.kind === 'start';
  const discarded = [
    ...(isStart ? decision.rivals : []),
    ...(isStart && decision.role.kind !== 'version' && earlier ? [earlier.view] : []),
    ...(isSuperseded && earlier?.building ? [earlier.building] : []),
  ];
  const discards = discarded.map((view) => ({ id: view.job, name: view.name, state: view.state }));
  const effects = await effectsOf(options, decision, context);
  return { name, job, ...effects, discards, obstacles: [] };
}

async function effectsOf(options: InspectOptions, plan: Plan, context: Context): Promise<Effects> {
  if (plan.kind === 'start') return effectsOfStart(options, plan, context);
  if (plan.kind !== 'continue') return { action: plan.kind, ...NO_EFFECTS };
  const { verb, dropState = [] } = context.command;
  const { view, plan: stored } = present(context.facts.earlier, 'a continued job exists');
  const spec = plan.code?.spec ?? stored.spec;
  const sinks: Effect[] = [];
  for (const output of sinksOf({ id: stored.id, spec })) {
    const rows = await countRows(output, connectorHost(options, stored.id));
    const kept = rows === null ? 'its results' : rowsText(rows);
    const effect = sinkEffect(output, 'continue', `keep ${kept}, and continue writing`);
    sinks.push({ ...effect, rowsDeleted: 0, rowsKept: rows });
  }
  const resuming = isResting(view.state) ? 'resume' : 'attach';
  const before = statefulNames(stored.spec);
  const edited = (plan.parts ?? []).map(({ kind, name, action, detail }): Effect => {
    return { kind, name, action: action === 'state-dropped' ? 'drop-state' : action, text: detail };
  });
  const others = [...statefulNames(spec)]
    .filter(([, kind]) => edited.length === 0 || kind === 'step')
    .map(([name, kind]) => {
      if (dropState.includes(name)) return viewEffect(kind, name, 'drop-state');
      return viewEffect(kind, name, before.has(name) ? 'keep-state' : 'start-empty');
    });
  return {
    action: verb === 'run' ? resuming : 'update',
    sources: spec.sources.map((source) => sourceEffect(source, 'continue')),
    views: [...edited, ...others],
    sinks,
    notes: [...(plan.code?.notes ?? []), ...plan.notes],
  };
}

async function effectsOfStart(
  options: InspectOptions,
  plan: StartPlan,
  { command, facts }: Context,
): Promise<Effects> {
  const { spec, role } = plan;
  const job = { id: command.id, spec };
  const isRebuild = role.rebuilt !== null || plan.isRebuiltNext;
  const saved = isRebuild ? undefined : facts.accepted?.restore?.saved;
  const sources = spec.sources.map((source, index) => {
    if (saved !== undefined) return sourceEffect(source, 'restore');
    if (readsNewFiles(spec) && !command.overwrite) return sourceEffect(source, 'read-new');
    const isSnapshot = startsWithSnapshot(source) && (isRebuild || !canRebuildFrom(job, index));
    if (isSnapshot && source.follow) return sourceEffect(source, 'snapshot');
    return sourceEffect(source, isRebuild ? 'read-again' : 'read');
  });
  const views = [...statefulNames(spec)].map(([name, kind]) => {
    const isSaved = saved && statefulNames(saved).has(name) && !command.dropState?.includes(name);
    if (isSaved) return viewEffect(kind, name, 'restore-state');
    return viewEffect(kind, name, isRebuild ? 'rebuild' : 'start-empty');
  });
  const sinks: Effect[] = [];
  for (const [index, output] of sinksOf(job).entries()) {
    if (output.sink.connector === undefined) sinks.push(fileEffect(output, plan, index));
    else sinks.push(await externalEffect(options, output, saved !== undefined));
  }
  const before = role.kind === 'version' && facts.earlier ? sinksOf(facts.earlier.plan) : [];
  for (const output of before) {
    if (sinkSpecs(spec).some(({ file }) => file === output.sink.file)) continue;
    sinks.push(sinkEffect(output, 'leave', 'keep its last results, and stop writing'));
  }
  const starting = saved === undefined ? 'start' : 'restore';
  const rebuilding = role.kind === 'version' ? 'new-version' : 'rebuild';
  const notes = [...plan.backups.map(({ warning }) => `${warning}; a copy is kept`), ...plan.notes];
  return { action: isRebuild ? rebuilding : starting, sources, views, sinks, notes };
}

const SOURCE_TEXTS = {
  continue: 'continue at its stored position',
  restore: 'continue at its position in the savepoint',
  read: 'read from the beginning',
  'read-again': 'read again from the beginning',
  'read-new': 'read only what no earlier run has read',
  snapshot: 'read its current rows, and then follow its changes',
} as const;

function sourceEffect({ file }: SourceSpec, action: keyof typeof SOURCE_TEXTS): Effect {
  return {
    kind: 'source',
    name: isPipe(file) ? 'stdin' : file,
    action,
    text: SOURCE_TEXTS[action],
  };
}

const VIEW_TEXTS = {
  'keep-state': 'keep its state',
  'restore-state': 'take its state from the savepoint',
  'drop-state': 'drop its state, and start empty',
  'start-empty': 'start empty',
  rebuild: 'compute its state again from the input',
} as const;

function viewEffect(kind: string, name: string, action: keyof typeof VIEW_TEXTS): Effect {
  return { kind, name, action, text: VIEW_TEXTS[action] };
}

/** The kind of each output of a query, and of each stateful Python step, by its name. */
function statefulNames(spec: JobSpec): Map<string, 'view' | 'step'> {
  const names = new Map<string, 'view' | 'step'>();
  for (const query of spec.queries ?? []) {
    const outputs = query.plan?.outputs?.map(({ name }) => name);
    for (const name of outputs ?? (keepsRows(query) ? [query.step] : [])) names.set(name, 'view');
  }
  for (const { name } of statefulSteps(spec)) names.set(name, 'step');
  return names;
}

function fileEffect(output: JobSink, { destinations, role }: StartPlan, index: number): Effect {
  if (isPipe(output.sink.file)) return sinkEffect(output, 'write', 'print the results');
  const { kind } = destinations[index].earlier;
  if (kind === 'replace' || role.rebuilt !== null)
    return sinkEffect(output, 'replace', 'replace its content with the new results');
  if (kind === 'none') return sinkEffect(output, 'create', 'write it from the beginning');
  if (isUpsert(output.sink))
    return sinkEffect(output, 'upsert', 'keep its rows, and update them by key');
  return sinkEffect(output, 'append', 'keep its content, and append the new results');
}

async function externalEffect(
  options: InspectOptions,
  output: JobSink,
  isRestored: boolean,
): Promise<Effect> {
  const { sink } = output;
  if (findingsOf(sink).isNew)
    return { ...sinkEffect(output, 'create', 'create it'), rowsDeleted: 0, rowsKept: 0 };
  const rows = await countRows(output, connectorHost(options, output.id));
  const held = rows === null ? 'what it holds' : rowsText(rows);
  if (!isRestored && (ownsRows(sink) || sink.replacesRows !== undefined)) {
    const columns = sink.reshapedTo ? `, change its columns to ${sink.reshapedTo.join(', ')}` : '';
    const text = `delete ${held}${columns}, and write the new results`;
    return { ...sinkEffect(output, 'replace', text), rowsDeleted: rows, rowsKept: 0 };
  }
  const effect = isUpsert(sink)
    ? sinkEffect(output, 'upsert', `keep ${held}, and update them by key`)
    : sinkEffect(output, 'append', `keep ${held}, and add the new results`);
  return { ...effect, rowsDeleted: 0, rowsKept: rows };
}

function sinkEffect({ sink }: JobSink, action: string, text: string): Effect {
  const { file, connector } = sink;
  if (isPipe(file)) return { kind: 'sink', name: 'stdout', action, text };
  const external = connector?.kind === 'kafka' ? 'topic' : 'sink';
  const kind = connector === undefined ? 'file' : namesTable(file) ? 'table' : external;
  return { kind, name: file, action, text };
}

function rowsText(rows: number): string {
  return `${rows.toLocaleString('en-US')} ${rows === 1 ? 'row' : 'rows'}`;
}
