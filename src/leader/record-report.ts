/**
 * What a node's report changes: a report counts only for the attempt that is believed to live. One that
 * is over by itself is let go all the same: its node keeps it until then.
 */
import { sinksOf, stageSpecOf, taskName } from '../job/index.ts';
import {
  splitLag,
  splitWatermark,
  type TaskReport,
  taskStateFromWire,
  wireFaultMessage,
} from '../wire/index.ts';
import { measure } from './gauge.ts';
import { type JobTurn, jobTurn } from './job-turn.ts';
import type { AttemptPhase, AttemptRecord } from './state.ts';
import { coresOf, letGo } from './tasks.ts';
import type { Turn } from './turn.ts';
import { watermarkView } from './watermarks.ts';

/** The attempt is over without a fault of the job: somebody newer has its log, or it was ended. */
const OVER: ReadonlySet<string> = new Set(['fenced', 'stopped']);

/** States in which an attempt knows what its task has done. */
const COUNTED: ReadonlySet<string> = new Set<AttemptPhase>(['running', 'drained', 'finished']);

const PHASES: ReadonlySet<string> = new Set<AttemptPhase>([
  'starting',
  'recovering',
  'running',
  'drained',
  'finished',
]);

/** Takes `report` of `node`, when it is of the newest attempt and from where that runs. */
export function recordReport(turn: Turn, node: string, report: TaskReport): void {
  const job = jobTurn(turn, report.job);
  const attempt = job?.attempt(report);
  if (job === null || attempt === undefined) return;
  if (attempt.epoch !== report.epoch || attempt.node !== node) return;
  const state = taskStateFromWire(report.state);
  if (OVER.has(report.state)) replace(job, withFacts(attempt, report, job.turn.at), report.state);
  else if (report.state === 'failed')
    recordFailure(job, withFacts(attempt, report, job.turn.at), report);
  else if (isPhase(state)) recordPhase(job, attempt, report, state);
}

function recordPhase(
  job: JobTurn,
  attempt: AttemptRecord,
  report: TaskReport,
  said: AttemptPhase,
): void {
  const phase = attempt.phase === 'finished' ? attempt.phase : said;
  const heard = withFacts(attempt, report, job.turn.at);
  job.turn.changed(job.id);
  if (heard === attempt && phase === attempt.phase) return;
  const next = { ...heard, phase };
  noteProgress(job, attempt, next);
  const fresh = next.pids.some((pid) => !attempt.pids.includes(pid));
  job.setAttempt(fresh ? { ...next, gone: [] } : next);
}

function isPhase(state: string): state is AttemptPhase {
  return PHASES.has(state);
}

/** The attempt as `report` has it: the very same when all that is new are counts. */
function withFacts(attempt: AttemptRecord, report: TaskReport, at: number): AttemptRecord {
  const { pids, operator, logFile, rate } = report;
  const { counts: withLag, watermark } = splitWatermark(report.counts);
  const { counts, lag } = splitLag(withLag);
  // An attempt that has not recovered knows nothing: what was known before still holds.
  const isCounted =
    COUNTED.has(taskStateFromWire(report.state)) || (report.state === 'failed' && counts.in > 0);
  if (isCounted) {
    attempt.gauge.counts = counts;
    measure(attempt.gauge, counts, at);
  }
  attempt.gauge.rate = rate;
  attempt.gauge.lag = lag;
  const { fault } = report;
  const isOutage = fault?.code === 'CONNECTOR_WAITING' || fault?.code === 'TABLE_NOT_RELOADED';
  // A failure does not end the outage, or a running command would announce that the connection is back.
  if (report.state !== 'failed') attempt.gauge.outage = isOutage ? fault.message : null;
  attempt.gauge.watermark = watermark && watermarkView(watermark, at);
  const completedSlots = completedSlotsIn(counts);
  const same =
    [...completedSlots].every(
      ([stage, version]) => attempt.completedSlots.get(stage) === version,
    ) &&
    attempt.operator === operator &&
    attempt.logFile === logFile &&
    attempt.pids.length === pids.length &&
    attempt.pids.every((pid, i) => pid === pids[i]);
  if (same) return attempt;
  const lost = attempt.pids.filter((pid) => !pids.includes(pid));
  return { ...attempt, pids, gone: [...attempt.gone, ...lost], operator, logFile, completedSlots };
}

/** `slots2: 3` says that version 3 of the slots of stage 2 is in force. */
function completedSlotsIn(counts: TaskReport['counts']): Map<number, number> {
  const versions = Object.entries(counts).filter(([name]) => name.startsWith('slots'));
  return new Map(versions.map(([name, version]) => [Number(name.slice('slots'.length)), version]));
}

function noteProgress(job: JobTurn, before: AttemptRecord, now: AttemptRecord): void {
  const began = before.phase !== 'running' && now.phase === 'running' && before.asked === null;
  if (began && now.epoch === 1) job.noteTask('task-started', now, 'started');
  if (began && now.epoch > 1) job.noteTask('task-restarted', now, 'was restarted');
  // a program that is given text has a process for each batch
  const isKept = now.stage > 0 && stageSpecOf(job.plan, now.stage).protocol !== 'text';
  const fresh = isKept && now.pids.some((pid) => !before.pids.includes(pid));
  if (!began && fresh && now.gone.length > 0 && now.phase === 'running') {
    const gone = now.gone.join(' ');
    job.noteTask('operator-restarted', now, `restarted its operator (previous pid ${gone})`);
  }
}

/**
 * Faults of the cluster and not of the job: a file had no replicas to serve it for too long, or a node
 * or the leader could not be reached. Another attempt waits as long as this one has, so this is no loop.
 */
const PASSING: ReadonlySet<string> = new Set([
  'FILES_UNREACHABLE',
  'NOT_PRIMARY',
  'REPLICA_NOT_READY',
  'CONTROL_UNAVAILABLE',
  'PEER_CLOSED',
  'PEER_LOST',
  'PEER_SILENT',
  'PEER_UNREACHABLE',
]);

/**
 * Faults of one node: it lacks a program, a database file, or the space for what the job brought. Each node of the cluster
 * is tried once; when none can, the job fails with what the last one said.
 */
const OF_THE_NODE: ReadonlySet<string> = new Set([
  'DATABASE_ELSEWHERE',
  'CONNECTOR_NODE_TOO_OLD',
  'OPERATOR_NOT_EXECUTABLE',
  'OPERATOR_NOT_FOUND',
  'PACKAGE_UNWRITABLE',
  'PYTHON_MISSING',
  'PYTHON_TOO_OLD',
  'REQUIREMENTS_FAILED',
  'SECRET_MISSING',
]);

function recordFailure(job: JobTurn, attempt: AttemptRecord, { fault }: TaskReport): void {
  if (fault?.code === 'FENCED') {
    replace(job, attempt, 'fenced');
    return;
  }
  if (fault !== null && PASSING.has(fault.code)) {
    replace(job, attempt, `stopped by a transient error (${wireFaultMessage(fault)})`, [
      attempt.node,
    ]);
    return;
  }
  if (fault !== null && OF_THE_NODE.has(fault.code)) {
    const unfit = [...job.unfitFor(attempt), attempt.node];
    if ([...coresOf(job).keys()].some((node) => !unfit.includes(node))) {
      replace(job, attempt, `rejected by its node (${wireFaultMessage(fault)})`, unfit);
      return;
    }
  }
  const says = fault === null ? 'failed without reporting an error' : wireFaultMessage(fault);
  job.noteTask('task-failed', attempt, 'failed', says);
  letGo(job, attempt);
  if (job.run.fault !== null) return;
  const cause = {
    kind: 'task-failed',
    needsTypes: fault?.parameters.wider !== undefined,
    ...(attempt.stage === 0 && { source: attempt.index }),
  } as const;
  // The task of one sink writes all the tables that commit together, and the message names the one that failed.
  const writesGroup = sinksOf(job.plan).some(
    ({ stage, sink }) => stage === attempt.stage && sink.committedBy !== undefined,
  );
  const namesTable = writesGroup && fault?.code === 'CONNECTOR_FAILED';
  const reason = namesTable ? says : `${taskName(job.plan, attempt)}: ${says}`;
  job.turn.setRun({ ...job.run, fault: { reason, cause } });
}

/** Forgets an attempt that ended by itself; the task gets another when the job is at work. */
function replace(
  job: JobTurn,
  attempt: AttemptRecord,
  how: string,
  unfit: readonly string[] = [],
): void {
  job.noteTask('task-lost', attempt, `was ${how} and will be rescheduled`);
  letGo(job, attempt, unfit);
}
