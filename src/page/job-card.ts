/**
 * Builds a job's card for the web UI: its state, a warning, a status line, its diagram and its
 * tasks. All texts are formatted here, so that the browser only has to display them.
 */
import { humanCount, humanRate, roughDuration } from '../core/index.ts';
import { planJob, recordsIn, serialWork, sumOfLate } from '../job/index.ts';
import {
  describeLimit,
  describeStaleViews,
  describeUnfitNodes,
  describeWatermark,
  isResting,
  type JobView,
  resultCount,
  type TaskView,
} from '../leader/index.ts';
import { type Backlog, backlogOf } from './backlog.ts';
import { deadOf, type JobFacts, lateOf } from './facts.ts';
import { endName, flowRows, percent } from './flow-rows.ts';
import { followedViewRows } from './followed-view-rows.ts';
import { trailingText } from './lag-text.ts';
import { stepGraph } from './step-graph.ts';
import type { JobCard, SerialRow, TaskRow } from './view.ts';

export function jobCard(facts: JobFacts, at: number): JobCard {
  const { view, tasks } = facts;
  const isLive = !isResting(view.state);
  const backlog = backlogOf(facts);
  const dead = deadOf(facts);
  const steps = stepGraph(facts);
  const followedViews = followedViewRows(facts);
  const hasViews = steps?.hasViews || steps?.boxes.some(({ kind }) => kind === 'sql');
  const [flow = [], ...branches] = view.stages.length === 0 ? [] : flowRows(facts, backlog, isLive);
  return {
    job: view.job,
    name: view.name,
    isLive,
    state: stateText(view, at),
    warning: warningOf(facts, backlog),
    says: sentences(
      isLive ? [...liveTexts(facts, backlog), ...watermarkTexts(view)] : endedTexts(view),
    ),
    dead,
    flow,
    ...(branches.length > 0 && { branches }),
    ...(steps !== null && { steps }),
    ...(hasViews && { hasViews }),
    ...(followedViews.length > 0 && { followedViews }),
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

function stateText({ state, submittedAt, startedAt, endedAt }: JobView, at: number): string {
  if (state === 'running') return `running for ${roughDuration(at - (startedAt ?? submittedAt))}`;
  return endedAt === null ? state : `${state} ${roughDuration(at - endedAt)} ago`;
}

function warningOf(facts: JobFacts, backlog: Backlog): string {
  const { state, reason, outages } = facts.view;
  const dead = deadOf(facts);
  const late = sumOfLate(lateOf(facts), 'dropped');
  const stale = describeStaleViews(facts.view);
  const texts: string[] = [];
  if (state === 'failed') texts.push(reason?.split('\n', 1)[0] ?? 'failed');
  else if (outages !== undefined) texts.push(...outages);
  else if (stale.length > 0) texts.push(...stale);
  else if (!isResting(state) && backlog.isBehind) {
    const how = backlog.isGrowing ? 'lag increasing' : 'catching up';
    texts.push(`${roughDuration(backlog.behindMs)} behind, ${how}`);
  }
  texts.push(...describeUnfitNodes(facts.view));
  if (dead > 0) texts.push(`${humanCount(dead)} dead ${dead === 1 ? 'letter' : 'letters'}`);
  if (late > 0) texts.push(`${humanCount(late)} dropped as late`);
  return sentences(texts);
}

/** The status of a running job: how far it trails its input, the time left, and its bottleneck. */
function liveTexts(facts: JobFacts, backlog: Backlog): string[] {
  const { view, spec } = facts;
  const [source] = view.stages;
  const isAtWork = view.state === 'running' || view.state === 'finishing';
  if (source === undefined || !isAtWork) return [];
  const bottleneck = describeLimit(view.stages);
  const isFollowed = spec?.sources.some(({ follow }) => follow) ?? false;
  const pace =
    !isFollowed && source.wanted !== undefined
      ? `, rate-limited to ${humanRate(source.wanted)}`
      : '';
  // If the job is behind or waits for a server, its warning already says so.
  const isStale = describeStaleViews(view).length > 0;
  const isWarned =
    backlog.isBehind || isStale || view.outages !== undefined || view.unfitNodes !== undefined;
  const trailing = isWarned ? null : trailingText(facts, backlog);
  const lag = trailing === null ? [] : [trailing];
  if (bottleneck !== null) return [...lag, ...timeLeftTexts(backlog, ''), bottleneck];
  if (isFollowed) return isWarned || trailing !== null ? lag : ['Keeping up with the source'];
  return timeLeftTexts(backlog, pace);
}

function watermarkTexts({ watermark }: JobView): string[] {
  if (watermark === undefined) return [];
  const text = describeWatermark(watermark);
  return [text[0].toUpperCase() + text.slice(1)];
}

function timeLeftTexts({ leftMs }: Backlog, pace: string): string[] {
  return leftMs === null ? [] : [`About ${roughDuration(leftMs)} remaining${pace}`];
}

function endedTexts({ stages }: JobView): string[] {
  const taken = stages.at(0)?.counts.in;
  const given = resultCount(stages);
  if (taken === undefined || given === undefined) return [];
  return [
    `${humanCount(taken)} ${taken === 1 ? 'record' : 'records'} in, ${humanCount(given)} out`,
  ];
}

function sentences(texts: readonly string[]): string {
  return texts.map((text) => `${text.replace(/\.$/, '')}.`).join(' ');
}

function taskRow(task: TaskView): TaskRow {
  const { stage, index, stageName, vm, pids, state, rate, busy = 0, epoch, counts } = task;
  return {
    stage,
    index,
    name: `${stageName}[${index}]`,
    node: vm?.replace(/#.*/, '') ?? '',
    pids: pids.join(', '),
    state,
    rate: humanRate(rate),
    works: `${percent(task.time?.working ?? busy)}%`,
    starts: epoch,
    taken: humanCount(recordsIn(counts)),
    dead: counts.dead ?? 0,
  };
}
