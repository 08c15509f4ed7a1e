/**
 * The first half of the leader's step: updates its state from one input, such as a worker's report
 * or a command that the control log has applied. `step.ts` then decides what each job needs.
 *
 * A `Turn` collects the new state and the effects of the step. A job's "run" is what the leader
 * keeps about it in memory.
 */

import {
  type Applied,
  type Command,
  isLive,
  type JobRecord,
  type JobState,
} from '../control/index.ts';
import { reasonOf, unreachable } from '../core/index.ts';
import { type DeadLetterLine, decodeJobSpec, planJob } from '../job/index.ts';
import { jobFailure } from './causes.ts';
import { noteMove, noteRetry, noteUpdate } from './job-notes.ts';
import { type JobTurn, jobTurn, jobTurns } from './job-turn.ts';
import { rebalance } from './rebalance.ts';
import { dropLost, recordConnected, recordHome, removeNode, unlink } from './record-nodes.ts';
import { recordReport } from './record-report.ts';
import { watchStages } from './stage-watch.ts';
import { freshAttempt, type Input } from './state.ts';
import { letGo, stopAll } from './tasks.ts';
import { decisionOf, type Turn } from './turn.ts';
import { moveUnreachable } from './unreachable.ts';

type StateCommand = Extract<Command, { kind: 'job-state' }>;

/** Applies `input` to the turn's state, and releases the attempts that are lost or done. */
export function record(turn: Turn, input: Input): void {
  switch (input.kind) {
    case 'began':
      for (const job of turn.state.control.jobs.values()) openRun(turn, job, input.hold);
      break;
    case 'look':
      for (const job of jobTurns(turn)) watchStages(job);
      break;
    case 'balance':
      for (const job of jobTurns(turn)) moveUnreachable(job);
      rebalance(turn);
      break;
    case 'withdrawn':
      turn.state = { ...turn.state, withdrawn: input.nodes, draining: input.draining ?? new Set() };
      break;
    case 'suspects':
      turn.state = { ...turn.state, suspects: input.nodes };
      break;
    case 'applied':
      recordApplied(turn, input.applied);
      break;
    case 'node-connected':
      recordConnected(turn, input);
      break;
    case 'node-disconnected':
      unlink(turn, input.node);
      break;
    case 'node-dead':
      unlink(turn, input.node);
      removeNode(turn, input.node);
      break;
    case 'home':
      recordHome(turn, input.name, input.node);
      break;
    case 'report':
      recordReport(turn, input.node, input.report);
      break;
    case 'letter-read':
      recordLetter(turn, input.job, input.letter);
      break;
    case 'sample-read':
      recordSample(turn, input.job, input.sample);
      break;
    default:
      unreachable(input);
  }
}

function recordLetter(turn: Turn, id: string, found: DeadLetterLine | null): void {
  const job = jobTurn(turn, id);
  if (job !== null) turn.setRun({ ...job.run, firstLetter: { found } });
}

function recordSample(turn: Turn, id: string, found: string | null): void {
  const job = jobTurn(turn, id);
  if (job !== null) turn.setRun({ ...job.run, sample: { found } });
}

/** Creates the run of a job. With `hold`, a live job that no node has claimed will be suspended. */
function openRun(turn: Turn, record: JobRecord, hold: boolean): void {
  const held = hold && isLive(record.state) && !turn.state.homes.has(record.name);
  const blank = {
    held,
    attempts: new Map(),
    standbys: new Map(),
    past: new Map(),
    rejections: [],
    searches: new Map(),
    loads: new Map(),
    fault: null,
    firstLetter: null,
    sample: null,
    moves: new Map(),
    watches: new Map(),
    events: [],
  };
  try {
    const plan = planJob(record.job, decodeJobSpec(record.spec));
    turn.setRun({ job: record.job, plan, ...blank });
  } catch (error) {
    if (isLive(record.state)) failUndecodable(turn, record, reasonOf(error));
  }
}

/** Fails a job whose stored spec this release cannot decode. */
function failUndecodable(turn: Turn, { job, state }: JobRecord, reason: string): void {
  const { term } = turn.state;
  const move = { kind: 'job-state', term, job, from: state, to: 'failed', at: turn.at } as const;
  turn.propose({ ...move, ...jobFailure(reason) });
}

function recordApplied(turn: Turn, { command, outcome, state: control }: Applied): void {
  const before = turn.state.control;
  turn.state = { ...turn.state, control };
  forgetPending(turn, command);
  if (!outcome.ok) return;
  if (control.jobs !== before.jobs) forgetRuns(turn);
  if (control.nodes !== before.nodes) dropLost(turn);
  if ('job' in command) turn.changed(command.job);
  recordDecision(turn, command, outcome.epoch ?? 0);
  if (command.kind !== 'job-state') return;
  const from = before.jobs.get(command.job)?.state;
  const updated = from === 'updating' ? jobTurn(turn, command.job) : null;
  if (updated !== null) stopAll(updated); // the control log has superseded its attempts
  forgetFault(turn, command, from);
}

/** Clears the fault of a job that starts again or leaves `failed`, or it would fail again at once. */
function forgetFault(turn: Turn, { job: id, to }: StateCommand, from: JobState | undefined): void {
  const job = jobTurn(turn, id);
  const continues = to === 'starting' || from === 'failed';
  if (job === null || !continues) return;
  turn.setRun({ ...job.run, fault: null, rejections: [] });
}

/** A proposal is no longer pending once it has been applied, even if it was refused. */
function forgetPending(turn: Turn, command: Command): void {
  const decision = decisionOf(command);
  if (decision === null || !turn.isPending(decision)) return;
  const pending = new Map(turn.state.pending);
  pending.delete(decision);
  turn.state = { ...turn.state, pending };
}

/** Brings a job's run in line with an accepted command. */
function recordDecision(turn: Turn, command: Command, epoch: number): void {
  const { control } = turn.state;
  if (command.kind === 'job-submit') {
    const job = control.jobs.get(command.job);
    if (job !== undefined) openRun(turn, job, false);
  }
  const job = 'job' in command ? jobTurn(turn, command.job) : null;
  if (job === null) return;
  if (command.kind === 'job-submit' || command.kind === 'job-state') noteMove(job);
  if (command.kind === 'job-reopen') reopen(job, command.letters);
  if (command.kind === 'job-update') {
    turn.setRun({ ...job.run, plan: planJob(job.id, decodeJobSpec(command.spec)) });
    noteUpdate(job);
  }
  if (command.kind === 'assign' || command.kind === 'task-done') {
    const attempt = job.attempt(command);
    if (attempt !== undefined) letGo(job, attempt);
  }
  if (command.kind === 'assign') job.setAttempt(freshAttempt({ ...command, epoch }));
}

/** A retry of dead letters clears the earlier findings, because those records may now succeed. */
function reopen(job: JobTurn, letters: number): void {
  job.turn.setRun({ ...job.run, fault: null, firstLetter: null, sample: null });
  noteRetry(job, letters);
}

/** Drops the runs of jobs that the control log no longer has. */
function forgetRuns(turn: Turn): void {
  const { control, runs } = turn.state;
  const kept = [...runs].filter(([job]) => control.jobs.has(job));
  if (kept.length === runs.size) return;
  turn.state = { ...turn.state, runs: new Map(kept) };
  for (const job of runs.keys()) if (!control.jobs.has(job)) turn.changed(job);
}
