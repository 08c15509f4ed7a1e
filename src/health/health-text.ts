/** A job's health in words, for the web UI and the command line. Each text is a clause in lower case. */
import { humanCount, lagText } from '../core/index.ts';
import { describeStaleViews, type JobView } from '../leader/index.ts';
import { stalledStage } from './backlog.ts';
import type { JobHealth } from './job-health.ts';

/** Why a live job is not running in full; null if it is, or if its state says why. */
export function describeAbsentTasks(view: JobView, { running }: JobHealth): string | null {
  const { silent = 0, starting = 0 } = view.absentTasks ?? {};
  if (running.reason === 'silent') return `${tasksAre(silent)} not reporting`;
  return running.reason === 'recovering' ? `${tasksAre(starting)} restarting` : null;
}

function tasksAre(count: number): string {
  return count === 1 ? '1 task is' : `${humanCount(count)} tasks are`;
}

/** The evidence for `health.keepingUp`. */
export function describeProgress(view: JobView, health: JobHealth): string {
  switch (health.keepingUp.reason) {
    case 'finished':
      return 'no backlog';
    case 'not-reading':
      return 'its input is not being read';
    case 'outage':
      return view.outages?.[0] ?? '';
    case 'stale-view':
      return describeStaleViews(view).join('; ');
    case 'paused-table':
      return pausedText(view);
    case 'behind':
      return joined(behindText(view, health), stalledText(view), backlogText(health));
    case 'stalled':
      return joined(stalledText(view), backlogText(health));
    case 'unmeasured':
      return joined(unmeasuredText(view, health), backlogText(health));
    case 'copying':
      return 'copying a snapshot';
    case 'bounded':
      return joined(backlogText(health) ?? 'the input has not ended', remainingText(health));
    case 'trailing':
      return joined(trailingText(view), backlogText(health));
    case 'caught-up':
      return caughtUpText(view);
  }
}

/** What is still to be processed, where `health.processed` holds only so far. */
export function describeWaiting(view: JobView, health: JobHealth): string {
  return backlogText(health) ?? describeProgress(view, health);
}

export function describeGaps({ gaps }: JobHealth): string {
  return `${humanCount(gaps)} ${gaps === 1 ? 'gap' : 'gaps'} skipped`;
}

function joined(...clauses: readonly (string | null)[]): string {
  return clauses.filter((clause) => clause !== null).join('; ');
}

function pausedText({ tables = [] }: JobView): string {
  const [first, ...others] = tables.filter(({ state }) => state === 'paused');
  return others.length === 0
    ? `${first.name} is paused`
    : `${first.name} and ${humanCount(others.length)} more are paused`;
}

function behindText({ lagMs = 0 }: JobView, { backlog }: JobHealth): string {
  const lag = `${lagText(lagMs)} behind`;
  if (backlog?.isGrowing) return `${lag}, lag increasing`;
  return backlog?.isShrinking ? `${lag}, catching up` : lag;
}

function stalledText(view: JobView): string | null {
  const { name, trend } = stalledStage(view) ?? {};
  if (trend?.stalledMs === undefined) return null;
  return `stage ${name} has worked for at least ${lagText(trend.stalledMs)} without finishing a record`;
}

function unmeasuredText(view: JobView, health: JobHealth): string {
  if (view.state !== 'running') return `the job is ${view.state}`;
  return describeAbsentTasks(view, health) ?? 'the lag is not known yet';
}

function backlogText({ backlog }: JobHealth): string | null {
  if (backlog === null || backlog.records === 0) return null;
  const count = `${backlog.isEstimate ? 'about ' : ''}${humanCount(backlog.records)}`;
  return `${count} ${backlog.records === 1 ? 'record' : 'records'} to process`;
}

function remainingText({ backlog }: JobHealth): string | null {
  return backlog?.remainingMs ? `about ${lagText(backlog.remainingMs)} remaining` : null;
}

function trailingText({ lagMs, freshnessMs }: JobView): string | null {
  if (!lagMs) return null;
  const allowed = freshnessMs ? ` (freshness ${lagText(freshnessMs)})` : '';
  return `results are ${lagText(lagMs)} behind${allowed}`;
}

/** Windows, joins and timers keep their results until the watermark has passed them. */
function caughtUpText({ watermark }: JobView): string {
  if (watermark === undefined) return 'all input so far is processed';
  return `all input so far is read; results may wait for the watermark, held back by ${watermark.heldBy}`;
}
