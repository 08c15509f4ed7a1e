/**
 * Sends the batches of a supervisor to its present process, collects the answers, and gives up an input that
 * kills processes. It upholds L3, L4 and L6 of `process-supervisor.ts`.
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
  /** A process that owed nothing is about to get input. */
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
  #highest = 0;

  constructor(options: SupervisorOptions, events: ExchangeEvents) {
    this.#options = options;
    this.#events = events;
    this.#poison = new PoisonDetector(options.crashLimit, !options.protocol.answersAtOnce);
    this.#deaths = new DeathRun(options.protocol.failuresMax);
  }

  /** Whether any process has ever answered an input. */
  get hasAnswers(): boolean {
    return this.#highest > 0;
  }

  /** Collects what is answered, and then sends what may be sent. */
  advance(session: Session): void {
    this.collect(session, false);
    if (session.outstanding === 0) this.#poison.cleared(this.queue.answered);
    this.#feed(session);
  }

  #feed(session: Session): void {
    for (let job = this.queue.toSend(); job !== undefined; job = this.queue.toSend()) {
      const allowed = this.#poison.allowance(job.base + job.sent, this.queue.answered);
      const n = Math.min(job.aliveFrom(job.sent), allowed);
      if (n === 0 || !session.process.canWrite) return;
      if (session.outstanding === 0) this.#events.asking();
      const tags = job.nextTags(n);
      session.send(job.send(n), n, tags);
    }
  }

  /** Hands finished batches over; with `torn`, also takes answers of unfinished runs. */
  collect(session: Session, torn: boolean): void {
    for (let { head } = this.queue; head !== undefined; head = this.queue.head) {
      head.passDead();
      if (head.isAnswered) {
        this.queue.shift();
        this.#options.onAnswered();
        continue;
      }
      const run = Math.min(head.aliveFrom(head.answered), head.sent - head.answered);
      const n = torn ? Math.min(run, session.ready) : run;
      if (n === 0 || n > session.ready) return;
      const taken = session.take(n);
      const first = head.answered;
      head.accept(taken, n);
      for (const each of taken.dead) this.#bury(head, { ...each, index: first + each.index });
      this.#events.answered();
      this.#highest = Math.max(this.#highest, head.base + head.answered);
    }
  }

  /** Takes the last answers of a dead process, and gives up the input that is to blame. False if that is not allowed. */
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
      this.#bury(head, { index: first - head.base, reason, trace });
    }
    return true;
  }

  /** Gives an input up; with too many in a row, the operator too. */
  #bury(job: PendingBatch, dead: DeadInput): void {
    const { reason, trace } = dead;
    job.bury(dead);
    this.#options.onEvent({ kind: 'dead-input', reason, trace });
    const first = this.#deaths.add(job.base + dead.index, dead, () => job.quote(dead.index));
    if (first !== null && !job.isRetried) this.#events.fail('OPERATOR_CRASHES_ALWAYS', first);
  }
}
