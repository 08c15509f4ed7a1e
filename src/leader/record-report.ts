/**
 * Applies a worker's report on an attempt, which is one run of a task, to the leader's state.
 *
 * Only reports on a task's current attempt count. Most of them just update its figures or its
 * phase. `record-failure.ts` handles an attempt that has failed. A worker keeps an ended attempt
 * until the leader releases it with `letGo`.
 */
import { stageSpecOf } from '../job/index.ts';
import { PREPARED, readFacts, type TaskStatus, taskStateFromWire } from '../wire/index.ts';
import { rejectionsOf, removeRejections } from './eligible-nodes.ts';
import { measure } from './gauge.ts';
import { type JobTurn, jobTurn } from './job-turn.ts';
import { noteDeparture } from './record-ages.ts';
import { recordFailure, reschedule } from './record-failure.ts';
import { recordPrepared } from './standbys.ts';
import type { AttemptPhase, AttemptRecord, Rejection } from './state.ts';
import type { Turn } from './turn.ts';
import { watermarkView } from './watermarks.ts';

/** The attempt has ended through no fault of the job: a newer one has its log, or it was stopped. */
const ENDED_STATES: ReadonlySet<string> = new Set(['fenced', 'stopped']);

/** The states in which an attempt has recovered, and so knows the counts of its task. */
const RECOVERED_STATES: ReadonlySet<string> = new Set<AttemptPhase>([
  'running',
  'drained',
  'finished',
]);

const PHASES: ReadonlySet<string> = new Set<AttemptPhase>([
  'starting',
  'recovering',
  'running',
  'drained',
  'finished',
]);

export function recordReport(turn: Turn, node: string, report: TaskStatus): void {
  const job = jobTurn(turn, report.job);
  if (job !== null && report.state === PREPARED) return recordPrepared(job, node, report);
  const attempt = job?.attempt(report);
  if (job === null || attempt === undefined) return;
  if (attempt.epoch !== report.epoch || attempt.node !== node) return;
  const state = taskStateFromWire(report.state);
  if (ENDED_STATES.has(report.state))
    reschedule(job, withReport(attempt, report, job.turn.at), report.state);
  else if (report.state === 'failed')
    recordFailure(job, withReport(attempt, report, job.turn.at), report);
  else if (isPhase(state)) recordPhase(job, attempt, report, state);
}

function recordPhase(
  job: JobTurn,
  attempt: AttemptRecord,
  report: TaskStatus,
  reported: AttemptPhase,
): void {
  const phase = attempt.phase === 'finished' ? attempt.phase : reported;
  const updated = withReport(attempt, report, job.turn.at);
  job.turn.changed(job.id);
  if (updated === attempt && phase === attempt.phase) return;
  const next = { ...updated, phase };
  noteProgress(job, attempt, next);
  if (phase === 'running' && attempt.phase !== 'running') {
    const isDisproved = ({ node, index }: Rejection): boolean =>
      node === next.node && index === next.index;
    removeRejections(job, rejectionsOf(job, next).filter(isDisproved));
  }
  const hasNewProcess = next.pids.some((pid) => !attempt.pids.includes(pid));
  job.setAttempt(hasNewProcess ? { ...next, gone: [] } : next);
}

function isPhase(state: string): state is AttemptPhase {
  return PHASES.has(state);
}

const OUTAGE_CODES: ReadonlySet<string> = new Set([
  'CONNECTOR_WAITING',
  'SOURCE_ABSENT',
  'TABLE_NOT_RELOADED',
]);

/** Stores the figures of `report` in the gauge, which is changed in place. Returns the counts. */
function updateGauge(
  { gauge }: AttemptRecord,
  report: TaskStatus,
  at: number,
): TaskStatus['counts'] {
  const { counts } = report;
  const facts = readFacts(report.facts);
  const { watermark = null, lag = null, isMovable = false, views = [], copies = [] } = facts;
  // Until an attempt has recovered, its counts are zero, so keep the previous ones.
  const isCounted =
    RECOVERED_STATES.has(taskStateFromWire(report.state)) ||
    (report.state === 'failed' && counts.in > 0);
  if (isCounted) {
    gauge.counts = counts;
    measure(gauge, counts, at);
  }
  gauge.rate = report.rate;
  gauge.reportedAt = at;
  gauge.lag = lag;
  if (lag?.passedMs !== undefined) noteDeparture(gauge, lag.passedMs, at);
  gauge.isMovable = isMovable;
  gauge.views = views;
  gauge.copies = copies;
  const { fault } = report;
  const isOutage = fault !== null && OUTAGE_CODES.has(fault.code);
  // A failure does not end the outage, or a running command would announce that the connection is back.
  if (report.state !== 'failed') gauge.outage = isOutage ? fault.message : null;
  const isUnreachable = isOutage && fault.parameters.kind === 'unavailable';
  gauge.unreachableSince = isUnreachable ? (gauge.unreachableSince ?? at) : null;
  gauge.watermark = watermark && watermarkView(watermark, at);
  return counts;
}

/** Updates `attempt` from `report`. Returns the same object if only its gauge has changed. */
function withReport(attempt: AttemptRecord, report: TaskStatus, at: number): AttemptRecord {
  const { pids, operator, logFile } = report;
  const counts = updateGauge(attempt, report, at);
  const completedSlots = completedSlotsIn(counts);
  const hasSameSlots = [...completedSlots].every(
    ([stage, version]) => attempt.completedSlots.get(stage) === version,
  );
  const hasSameOperator = attempt.operator === operator && attempt.logFile === logFile;
  const hasSamePids =
    attempt.pids.length === pids.length && attempt.pids.every((pid, i) => pid === pids[i]);
  if (hasSameSlots && hasSameOperator && hasSamePids) return attempt;
  const lost = attempt.pids.filter((pid) => !pids.includes(pid));
  return { ...attempt, pids, gone: [...attempt.gone, ...lost], operator, logFile, completedSlots };
}

/** `slots2: 3` says that version 3 of the slots of stage 2 is in force. */
function completedSlotsIn(counts: TaskStatus['counts']): Map<number, number> {
  const versions = Object.entries(counts).filter(([name]) => name.startsWith('slots'));
  return new Map(versions.map(([name, version]) => [Number(name.slice('slots'.length)), version]));
}

/** Writes the start of a task, or the restart of its operator, to the job's log. */
function noteProgress(job: JobTurn, before: AttemptRecord, now: AttemptRecord): void {
  // The first report on an adopted attempt shows where it was, not what has changed.
  if (before.isAdopted && before.phase === 'ordered') return;
  const began = before.phase !== 'running' && now.phase === 'running' && before.asked === null;
  if (began && now.epoch === 1) job.noteTask('task-started', now, 'started');
  if (began && now.epoch > 1) job.noteTask('task-restarted', now, 'was restarted');
  // A text operator starts a process for each batch, so a new pid is no restart there.
  const isLongLived = now.stage > 0 && stageSpecOf(job.plan, now.stage).protocol !== 'text';
  const hasNewProcess = isLongLived && now.pids.some((pid) => !before.pids.includes(pid));
  if (!began && hasNewProcess && now.gone.length > 0 && now.phase === 'running') {
    const gone = now.gone.join(' ');
    job.noteTask('operator-restarted', now, `restarted its operator (previous pid ${gone})`);
  }
}
