/**
 * Decides what follows the exit of an operator process: another process, the last answer, or a fault.
 * It upholds L5, L7 and L9 of `process-supervisor.ts`.
 */
import type { BatchExchange } from './batch-exchange.ts';
import { startedBy } from './command/resolve-operator.ts';
import { neverRead, remedyAtEnd, START_TRIES, startTries } from './exit-rules.ts';
import type { Exit } from './operator-process.ts';
import type { Fail } from './supervisor-faults.ts';
import type { SupervisorOptions } from './supervisor-options.ts';
import type { Session, SupervisorPhase } from './supervisor-phase.ts';

interface Supervisor {
  readonly phase: () => SupervisorPhase;
  readonly restart: (exit: Exit) => void;
  /** Hands over the last answer. */
  readonly leave: (session: Session) => void;
  readonly close: (session: Session) => void;
  /** Fails an operator that wrote its answers to its log. */
  readonly answersToLog: (session: Session) => boolean;
  readonly fail: Fail;
}

export class ExitHandler {
  readonly #options: SupervisorOptions;
  readonly #exchange: BatchExchange;
  readonly #supervisor: Supervisor;
  #startFailures = 0;
  #rebuildFailures = 0;
  #endDeaths = 0;
  /** What the present process has failed to do in time, which explains its exit better than the signal does. */
  #overdue: string | null = null;

  constructor(options: SupervisorOptions, exchange: BatchExchange, supervisor: Supervisor) {
    this.#options = options;
    this.#exchange = exchange;
    this.#supervisor = supervisor;
  }

  get hasFailedReplay(): boolean {
    return this.#rebuildFailures > 0;
  }

  spawning(): void {
    this.#overdue = null;
  }

  running(): void {
    if (this.#options.protocol.saysBegin) this.#startFailures = 0;
    this.#rebuildFailures = 0;
  }

  answered(): void {
    this.#startFailures = 0;
  }

  /** A start that has timed out is not tried again. */
  timedOut(reason: string): void {
    this.#overdue = reason;
    if (this.#supervisor.phase().kind === 'starting') this.#startFailures = START_TRIES;
  }

  exited(session: Session, exit: Exit): void {
    session.ended();
    this.#options.onEvent({ kind: 'exited', pid: exit.pid, how: exit.how });
    const phase = this.#supervisor.phase();
    if (phase.kind === 'closed' || phase.kind === 'leaving') return this.#supervisor.close(session);
    if (session.protocol.rollback !== undefined) {
      this.#exchange.queue.takeBack(true); // rerun undelivered batches from the start (L4)
      this.#supervisor.restart({
        ...exit,
        how: `returned to its last commit ${session.protocol.rollback}`,
      });
      return session.wake();
    }
    if (phase.kind === 'ending') return this.#onEnded(session, exit);
    if (phase.kind === 'starting' || (!this.#exchange.hasAnswers && neverRead(session, exit))) {
      this.#onFailedStart(exit, session.process.stderr.all());
      return;
    }
    if (phase.kind === 'replaying') return this.#onFailedReplay(session, exit);
    if (phase.kind === 'probing' && session.protocol.answered > phase.answered) {
      this.#supervisor.fail('OPERATOR_BUFFERS_OUTPUT', {});
      return;
    }
    if (exit.code === 0 && !exit.stopped && phase.kind === 'running') {
      this.#supervisor.fail('OPERATOR_STOPPED_EARLY', {
        unanswered: this.#exchange.queue.unanswered,
      });
      return;
    }
    this.#onDeath(session, exit);
  }

  #onFailedStart(exit: Exit, said: string): void {
    this.#startFailures += 1;
    if (this.#startFailures >= startTries(exit) || exit.pid === 0) {
      const how = this.#overdue ?? startedBy(this.#options.protocol.command, exit, said);
      this.#supervisor.fail('OPERATOR_START_FAILED', { how });
      return;
    }
    this.#supervisor.restart(exit);
  }

  #onFailedReplay(session: Session, exit: Exit): void {
    this.#rebuildFailures += 1;
    if (exit.code === 0 || this.#rebuildFailures >= this.#options.crashLimit) {
      const reason = this.#overdue ?? exit.how;
      this.#supervisor.fail('OPERATOR_REBUILD_FAILED', { inputs: session.sent, reason });
      return;
    }
    this.#supervisor.restart(exit);
    session.wake();
  }

  #onDeath(session: Session, exit: Exit): void {
    if (!this.#exchange.blame(session, exit, this.#overdue ?? exit.how)) return;
    if (this.#supervisor.phase().kind === 'closed') return;
    this.#exchange.queue.takeBack(this.#options.rebuild !== null); // stateful: discard answers (L4)
    this.#supervisor.restart(exit);
  }

  #onEnded(session: Session, exit: Exit): void {
    const { rebuild, crashLimit } = this.#options;
    const killed = exit.signal !== null && this.#overdue === null;
    const isLost = rebuild === null && session.protocol.hasOutput; // no other process can repeat it
    this.#endDeaths += 1;
    if (killed && !isLost && this.#endDeaths < crashLimit) return this.#supervisor.restart(exit);
    if (session.answersAtEnd && this.#supervisor.answersToLog(session)) return;
    const how = this.#overdue ?? session.protocol.faultAtEnd(exit, session.process.stderr.all());
    const remedy = remedyAtEnd(this.#options);
    if (how !== null) return this.#supervisor.fail('OPERATOR_END_FAILED', { how, remedy });
    this.#supervisor.leave(session);
    this.#supervisor.close(session);
  }
}
