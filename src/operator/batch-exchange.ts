/**
 * Sends queued batches to an operator process and collects its answers, one for each input.
 *
 * The queue outlives the processes; a `Session` is the conversation with the current one. Inputs
 * have places 0, 1, 2, ... across all batches, and a batch's `base` is the place of its first
 * input. After a crash, `PoisonDetector` limits how much is sent at once until it has isolated the
 * input that kills the process. That input is marked as dead: it is skipped, and becomes a dead
 * letter.
 *
 * `process-supervisor.ts` states the invariants; L3, L4 and L6 apply here.
 */
import { BatchQueue } from './batch-queue.ts';
import type { Exit } from './operator-process.ts';
import type { PendingBatch } from './pending-batch.ts';
import { DeathRun, PoisonDetector } from './poison-detector.ts';
import type { Fail } from './supervisor-faults.ts';
import type { SupervisorOptions } from './supervisor-options.ts';
import type { Session } from './supervisor-phase.ts';
import type { DeadInput } from './types.ts';

interface ExchangeEvents {
  /** A process without unanswered inputs is about to get more. */
  readonly asking: () => void;
  /** Answers have been taken from the process. */
  readonly answered: () => void;
  readonly fail: Fail;
}

export class BatchExchange {
  readonly queue = new BatchQueue();
  readonly #options: SupervisorOptions;
  readonly #events: ExchangeEvents;
  readonly #poison: PoisonDetector;
  readonly #deaths: DeathRun;
  /** Place before which every input was answered at some time. */
  #answeredUpTo = 0;

  constructor(options: SupervisorOptions, events: ExchangeEvents) {
    this.#options = options;
    this.#events = events;
    this.#poison = new PoisonDetector(options.crashLimit, !options.protocol.answersAtOnce);
    this.#deaths = new DeathRun(options.protocol.failuresMax);
  }

  /** Whether any process has ever answered an input. */
  get hasAnswers(): boolean {
    return this.#answeredUpTo > 0;
  }

  /** Collects what is answered, and then sends what may be sent. */
  advance(session: Session): void {
    this.collect(session, false);
    if (session.outstanding === 0) this.#poison.cleared(this.queue.answered);
    this.#feed(session);
  }

  #feed(session: Session): void {
    for (let batch = this.queue.toSend(); batch !== undefined; batch = this.queue.toSend()) {
      const allowed = this.#poison.allowance(batch.base + batch.sent, this.queue.answered);
      const count = Math.min(batch.aliveFrom(batch.sent), allowed);
      if (count === 0 || !session.process.canWrite) return;
      if (session.outstanding === 0) this.#events.asking();
      const tags = batch.nextTags(count);
      session.send(batch.send(count), count, tags);
    }
  }

  /**
   * Moves answers from the session into their batches, and hands over each complete batch. Answers
   * are taken a whole run at a time, where a run is the sent inputs up to the next dead one.
   * @param takesPartialRun also take the answers to the first part of a run
   */
  collect(session: Session, takesPartialRun: boolean): void {
    for (let { head } = this.queue; head !== undefined; head = this.queue.head) {
      head.passDead();
      if (head.isAnswered) {
        this.queue.shift();
        this.#options.onAnswered();
        continue;
      }
      const run = Math.min(head.aliveFrom(head.answered), head.sent - head.answered);
      const count = takesPartialRun ? Math.min(run, session.ready) : run;
      if (count === 0 || count > session.ready) return;
      const taken = session.take(count);
      const first = head.answered;
      head.accept(taken, count);
      for (const dead of taken.dead) this.#markDead(head, { ...dead, index: first + dead.index });
      this.#events.answered();
      this.#answeredUpTo = Math.max(this.#answeredUpTo, head.base + head.answered);
    }
  }

  /**
   * Takes the last answers of a crashed process, and marks the input that caused the crash as dead
   * if it is known by now.
   * @returns false if the protocol cannot trace the crash to that input, so the operator has failed
   */
  blame(session: Session, exit: Exit, reason: string): boolean {
    this.collect(session, true);
    const first = this.queue.answered;
    const end = this.queue.endOfSent(session.outstanding);
    const verdict = this.#poison.died({ ...exit, first, end });
    const { head } = this.queue;
    if (verdict === 'dead' && head !== undefined) {
      const trace = session.process.stderr.sinceMark();
      const handling = this.#options.protocol.objection?.(head) ?? null;
      if (handling !== null) {
        this.#events.fail('OPERATOR_CRASH_UNTRACED', { reason, handling });
        return false;
      }
      this.#markDead(head, { index: first - head.base, reason, trace });
    }
    return true;
  }

  /** Marks an input as dead. Too many in a row fail the operator, unless they are being retried. */
  #markDead(batch: PendingBatch, dead: DeadInput): void {
    const { reason, trace } = dead;
    batch.bury(dead);
    this.#options.onEvent({ kind: 'dead-input', reason, trace });
    const failure = this.#deaths.add(batch.base + dead.index, dead, () => batch.quote(dead.index));
    if (failure !== null && !batch.isRetried) this.#events.fail('OPERATOR_CRASHES_ALWAYS', failure);
  }
}
