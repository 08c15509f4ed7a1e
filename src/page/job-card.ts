/**
 * Builds a job's card for the web UI: its state, a warning, a status line, its diagram and its
 * tasks. All texts are formatted here, so that the browser only has to display them.
 */
import { humanCount, humanPercent, humanRate, roughDuration } from '../core/index.ts';
import { canHaveBottleneck, describeGaps, describeProgress } from '../health/index.ts';
import { planJob, recordsIn, serialWork } from '../job/index.ts';
import {
  describeLimit,
  describeUnfitNodes,
  describeWatermark,
  isResting,
  type JobView,
  resultCount,
  shownRate,
  type TaskView,
} from '../leader/index.ts';
import type { JobFacts } from './facts.ts';
import { endName, flowRows } from './flow-rows.ts';
import { followedViewRows } from './followed-view-rows.ts';
import { mirrorRows } from './mirror-rows.ts';
import { capitalized, sentences } from './sentences.ts';
import { stepGraph } from './step-graph.ts';
import type { JobCard, SerialRow, TaskRow } from './view.ts';

/** An operator with more restarts than this in one attempt is reported as crashing. */
const RESTARTS_MANY = 100;

export function jobCard(facts: JobFacts, at: number): JobCard {
  const { view, tasks, health } = facts;
  const isLive = !isResting(view.state);
  const steps = stepGraph(facts);
  const followedViews = followedViewRows(facts);
  const hasViews = steps?.hasViews || steps?.boxes.some(({ kind }) => kind === 'sql');
  const [flow = [], ...branches] = view.stages.length === 0 ? [] : flowRows(facts, isLive);
  return {
    job: view.job,
    name: view.name,
    isLive,
    state: stateText(view, at),
    warning: warningOf(facts),
    says: sentences(isLive ? [...liveTexts(facts), ...watermarkTexts(view)] : endedTexts(view)),
    dead: health.deadLetters,
    flow,
    ...(branches.length > 0 && { branches }),
    ...(steps !== null && { steps }),
    ...(hasViews && { hasViews }),
    ...(followedViews.length > 0 && { followedViews }),
    ...(view.tables && { mirrors: mirrorRows(view) }),
    tasks: tasks.map(taskRow),
    serial: serialRows(facts),
  };
}

function serialRows({ view, spec }: JobFacts): SerialRow[] {
  if (spec === null || view.stages.length === 0) return [];
  const work = serialWork(planJob('shown', spec), (stage) => view.stages.at(stage)?.sharing);
  return work.map(({ kind, name, reason }) => ({
    name: `${kind} ${kind === 'stage' ? name : endName(name)}`,
    reason,
  }));
}

export function stateText({ state, submittedAt, startedAt, endedAt }: JobView, at: number): string {
  if (state === 'running') return `running for ${roughDuration(at - (startedAt ?? submittedAt))}`;
  return endedAt === null ? state : `${state} ${roughDuration(at - endedAt)} ago`;
}

function warningOf({ view, tasks, health }: JobFacts): string {
  const { state, reason, outages, late, lost } = view;
  const dead = health.deadLetters;
  const texts: string[] = [];
  if (state === 'failed') texts.push(reason?.split('\n', 1)[0] ?? 'failed');
  else if (outages !== undefined) texts.push(...outages);
  else if (!isResting(state) && health.keepingUp.answer === 'no')
    texts.push(describeProgress(view, health));
  texts.push(...describeUnfitNodes(view));
  if (dead > 0) texts.push(`${humanCount(dead)} dead ${dead === 1 ? 'letter' : 'letters'}`);
  if (lost !== undefined) texts.push(`${humanCount(lost)} lost at the source`);
  if (health.gaps > 0) texts.push(describeGaps(health));
  if (late !== undefined) texts.push(`${humanCount(late)} dropped as late`);
  const crashing = tasks.find(({ counts }) => (counts.restarts ?? 0) > RESTARTS_MANY);
  if (crashing !== undefined && !isResting(state)) texts.push(`${crashing.name} keeps crashing`);
  return sentences(texts);
}

/** The status of a live job: its backlog or lag, unless its warning has that, and its bottleneck. */
function liveTexts({ view, health }: JobFacts): string[] {
  const { answer, reason } = health.keepingUp;
  const bottleneck = canHaveBottleneck(health) ? describeLimit(view.stages) : null;
  if (answer === 'no') return bottleneck === null ? [] : [bottleneck];
  if (reason === 'caught-up') return ['Keeping up with the source'];
  const progress = capitalized(describeProgress(view, health));
  if (bottleneck !== null) return [progress, bottleneck];
  const pace = reason === 'bounded' ? view.stages[0].wanted : undefined;
  return [pace === undefined ? progress : `${progress}, rate-limited to ${humanRate(pace)}`];
}

function watermarkTexts({ watermark }: JobView): string[] {
  return watermark === undefined ? [] : [capitalized(describeWatermark(watermark))];
}

function endedTexts({ stages }: JobView): string[] {
  const taken = stages.at(0)?.counts.in;
  const given = resultCount(stages);
  if (taken === undefined || given === undefined) return [];
  return [
    `${humanCount(taken)} ${taken === 1 ? 'record' : 'records'} in, ${humanCount(given)} out`,
  ];
}

function taskRow(task: TaskView): TaskRow {
  const { stage, index, stageName, vm, pids, state, busy = 0, epoch, counts } = task;
  return {
    stage,
    index,
    name: `${stageName}[${index}]`,
    node: vm?.replace(/#.*/, '') ?? '',
    pids: pids.join(', '),
    state,
    rate: humanRate(shownRate(task)),
    works: humanPercent(busy, 1),
    starts: epoch,
    taken: humanCount(recordsIn(counts)),
    dead: counts.dead ?? 0,
  };
}
