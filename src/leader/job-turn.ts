/**
 * Access to one job during a turn. A turn is one step of the leader's state machine: it handles an
 * input, and collects the new state and the effects to carry out.
 *
 * A job has a `record`, which is durable in the control log and changes only through proposed
 * commands, and a `run`, which is in this leader's memory and is replaced on each change.
 */
import {
  isLive,
  type JobRecord,
  type JobState,
  REASON_CHARS_MAX,
  type TaskRecord,
  taskKey,
} from '../control/index.ts';
import { present, truncate } from '../core/index.ts';
import { type JobPlan, type TaskRef, taskName, tasksOf } from '../job/index.ts';
import type { Ending } from './causes.ts';
import { taskCounts } from './counts.ts';
import type { AttemptRecord, JobEvent, JobRun } from './state.ts';
import type { Turn } from './turn.ts';

/** Lines of a job's log that are kept in memory; the log file has them all. */
export const EVENTS_KEPT = 256;
/** A kept line is truncated to this length, so that all of them fit one network frame. */
const TEXT_CHARS_MAX = 1024;

/** A task of a known job. */
export type TaskPlace = Pick<TaskRef, 'stage' | 'index'>;

export class JobTurn {
  readonly turn: Turn;
  readonly id: string;

  constructor(turn: Turn, id: string) {
    this.turn = turn;
    this.id = id;
  }

  get record(): JobRecord {
    return present(this.turn.state.control.jobs.get(this.id), 'a run has a job in the control log');
  }

  get run(): JobRun {
    return present(this.turn.state.runs.get(this.id), 'a job turn has a run');
  }

  get plan(): JobPlan {
    return this.run.plan;
  }

  /** What the control log says of a task; undefined before its first attempt. */
  taskRecord(task: TaskPlace): TaskRecord | undefined {
    return this.record.tasks.get(taskKey(task.stage, task.index));
  }

  isDone(task: TaskPlace): boolean {
    return (this.taskRecord(task)?.done ?? null) !== null;
  }

  /** True when every task of `stage` is recorded as done. */
  isStageDone(stage: number): boolean {
    return tasksOf(this.plan, stage).every((task) => this.isDone(task));
  }

  get isAllDone(): boolean {
    return this.plan.tasks.every((task) => this.isDone(task));
  }

  attempt(task: TaskPlace): AttemptRecord | undefined {
    return this.run.attempts.get(taskKey(task.stage, task.index));
  }

  /** Whether the task's next attempt is on its way into the control log. */
  isBeingAssigned({ stage, index }: TaskPlace): boolean {
    return this.turn.isPending(`assign ${this.id} ${taskKey(stage, index)}`);
  }

  setAttempt(attempt: AttemptRecord): void {
    this.setAttempts([attempt]);
  }

  setAttempts(changed: readonly AttemptRecord[]): void {
    if (changed.length === 0) return;
    const attempts = new Map(this.run.attempts);
    for (const attempt of changed) attempts.set(taskKey(attempt.stage, attempt.index), attempt);
    this.turn.setRun({ ...this.run, attempts });
  }

  /** The nodes that the next attempt of a task should avoid. */
  unfitFor({ stage, index }: TaskPlace): readonly string[] {
    return this.run.past.get(taskKey(stage, index))?.unfit ?? [];
  }

  /** Removes an attempt. Its counts, its log file and the nodes to avoid are kept for the task. */
  dropAttempt(attempt: AttemptRecord, unfit: readonly string[] = []): void {
    const key = taskKey(attempt.stage, attempt.index);
    const { attempts: before, past } = this.run;
    const attempts = new Map(before);
    attempts.delete(key);
    const counts = taskCounts(past.get(key)?.counts, attempt.gauge.counts);
    const logFile = attempt.logFile || (past.get(key)?.logFile ?? '');
    const left = { counts, logFile, unfit };
    this.turn.setRun({ ...this.run, attempts, past: new Map(past).set(key, left) });
  }

  /** Proposes the state `to`, if the job is still in its present one by then. */
  moveTo(to: JobState, ending?: Ending): void {
    const { state: from } = this.record;
    const { at } = this.turn;
    const command = {
      kind: 'job-state',
      term: this.turn.state.term,
      job: this.id,
      from,
      to,
      at,
    } as const;
    this.turn.propose(
      ending === undefined
        ? command
        : { ...command, ...ending, reason: ending.reason.slice(0, REASON_CHARS_MAX) },
    );
  }

  /** Adds an event to the job's log. */
  note(event: Omit<JobEvent, 'at'>): void {
    const full = { at: this.turn.at, ...event };
    const kept = { ...full, text: truncate(full.text, TEXT_CHARS_MAX) };
    const events = [...this.run.events, kept].slice(-EVENTS_KEPT);
    this.turn.setRun({ ...this.run, events });
    this.turn.effects.push({ kind: 'note', job: this.id, event: full });
  }

  /** Logs an event of an attempt: "TASK started (attempt 1, vm ADDRESS, pid 7, ...): WHY". */
  noteTask(kind: JobEvent['kind'], attempt: AttemptRecord, says: string, why?: string): void {
    this.note(this.taskEvent(kind, attempt, says, why));
  }

  taskEvent(
    kind: JobEvent['kind'],
    attempt: AttemptRecord,
    says: string,
    why?: string,
  ): Omit<JobEvent, 'at'> {
    const { epoch, node, pids, operator, logFile } = attempt;
    const task = taskName(this.plan, attempt);
    const vm = this.addressOf(node);
    const facts = [`attempt ${epoch}`, `vm ${vm}`];
    if (pids.length > 0) facts.push(`pid ${pids.join(' ')}`);
    if (operator !== '') facts.push(`operator ${operator}`);
    if (logFile !== '') facts.push(`log ${logFile}`);
    let text = `${task} ${says} (${facts.join(', ')})`;
    if (why !== undefined) text += `: ${why}`;
    return { kind, text, vm, task, epoch, pids, operator, logFile };
  }

  /** The address of `node`. For one that is gone, it is taken from its id, `address#boot`. */
  addressOf(node: string): string {
    const { control, links } = this.turn.state;
    return control.nodes.get(node)?.address ?? links.get(node)?.address ?? node.split('#')[0];
  }

  get isLive(): boolean {
    return isLive(this.record.state);
  }
}

/** The turn of the job `id`; null when this leader does not run it. */
export function jobTurn(turn: Turn, id: string): JobTurn | null {
  const { control, runs } = turn.state;
  return runs.has(id) && control.jobs.has(id) ? new JobTurn(turn, id) : null;
}

/** The turns of all jobs that this leader runs. */
export function jobTurns(turn: Turn): JobTurn[] {
  return [...turn.state.runs.keys()].flatMap((id) => jobTurn(turn, id) ?? []);
}
