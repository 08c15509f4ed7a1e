/**
 * Decides what to do when an operator process exits: restart it, accept its final output, or fail.
 *
 * That depends on the phase in which its supervisor (`process-supervisor.ts`) was:
 *
 *   starting    No input is to blame. Try a few times, then fail.
 *   replaying   It died while rebuilding its state. Try up to `crashLimit` times.
 *   running     Look for the input that killed it, and restart. A clean exit is a fault.
 *   probing     It was silent, so its input was closed. If it answered then, it buffers its output.
 *   ending      The input has ended, so the exit is expected. Restart only if it was killed.
 *
 * In every phase, it fails if the kernel keeps killing it on a node that is too small for its processes.
 */
import { humanBytes } from '../core/index.ts';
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
  /** Hands over the final output of the process. */
  readonly leave: (session: Session) => void;
  readonly close: (session: Session) => void;
  /** Fails the operator if it wrote its answers to its log, and returns whether it did. */
  readonly answersToLog: (session: Session) => boolean;
  readonly fail: Fail;
}

export class ExitHandler {
  readonly #options: SupervisorOptions;
  readonly #exchange: BatchExchange;
  readonly #supervisor: Supervisor;
  #startFailures = 0;
  #rebuildFailures = 0;
  #exitsAfterInput = 0;
  /** Since the last answer. */
  #memoryKills = 0;
  /** Why the current process timed out, if it did. That explains its exit better than the signal. */
  #timeoutReason: string | null = null;

  constructor(options: SupervisorOptions, exchange: BatchExchange, supervisor: Supervisor) {
    this.#options = options;
    this.#exchange = exchange;
    this.#supervisor = supervisor;
  }

  get hasFailedReplay(): boolean {
    return this.#rebuildFailures > 0;
  }

  // The supervisor reports the progress of each process through the following methods.

  spawning(): void {
    this.#timeoutReason = null;
  }

  running(): void {
    if (this.#options.protocol.saysBegin) this.#startFailures = 0;
    this.#rebuildFailures = 0;
  }

  answered(): void {
    this.#memoryKills = 0;
    this.#startFailures = 0;
  }

  /** A start that has timed out is not tried again. */
  timedOut(reason: string): void {
    this.#timeoutReason = reason;
    if (this.#supervisor.phase().kind === 'starting') this.#startFailures = START_TRIES;
  }

  exited(session: Session, exit: Exit): void {
    session.ended();
    this.#options.onEvent({ kind: 'exited', pid: exit.pid, how: exit.how });
    const phase = this.#supervisor.phase();
    if (phase.kind === 'closed' || phase.kind === 'leaving') return this.#supervisor.close(session);
    if (session.protocol.rollback !== undefined) {
      this.#exchange.queue.takeBack(true); // rerun undelivered batches from their start
      this.#supervisor.restart({
        ...exit,
        how: `returned to its last commit ${session.protocol.rollback}`,
      });
      return session.wake();
    }
    if (exit.isOutOfMemory && this.#failsForMemory()) return;
    if (phase.kind === 'ending') return this.#onExitAfterInput(session, exit);
    const failedToStart =
      phase.kind === 'starting' || (!this.#exchange.hasAnswers && neverRead(session, exit));
    if (failedToStart) {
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
    this.#onCrash(session, exit);
  }

  #failsForMemory(): boolean {
    this.#memoryKills += 1;
    const { crashLimit, memoryShortage } = this.#options;
    const shortage = this.#memoryKills >= crashLimit ? memoryShortage?.() : null;
    if (!shortage) return false;
    this.#supervisor.fail('NODE_MEMORY_EXHAUSTED', {
      processes: shortage.processes,
      needed: humanBytes(shortage.neededBytes),
      available: humanBytes(shortage.nodeBytes),
    });
    return true;
  }

  #onFailedStart(exit: Exit, stderr: string): void {
    this.#startFailures += 1;
    const wasNeverSpawned = exit.pid === 0;
    if (this.#startFailures >= startTries(exit) || wasNeverSpawned) {
      const how = this.#timeoutReason ?? startedBy(this.#options.protocol.command, exit, stderr);
      this.#supervisor.fail('OPERATOR_START_FAILED', { how });
      return;
    }
    this.#supervisor.restart(exit);
  }

  #onFailedReplay(session: Session, exit: Exit): void {
    this.#rebuildFailures += 1;
    if (exit.code === 0 || this.#rebuildFailures >= this.#options.crashLimit) {
      const reason = this.#timeoutReason ?? exit.how;
      this.#supervisor.fail('OPERATOR_REBUILD_FAILED', { inputs: session.sent, reason });
      return;
    }
    this.#supervisor.restart(exit);
    session.wake();
  }

  #onCrash(session: Session, exit: Exit): void {
    const canContinue = this.#exchange.blame(session, exit, this.#timeoutReason ?? exit.how);
    if (!canContinue) return;
    if (this.#supervisor.phase().kind === 'closed') return;
    // A stateful operator reruns whole batches, so that its answers and state come from one run.
    const isStateful = this.#options.rebuild !== null;
    this.#exchange.queue.takeBack(isStateful);
    this.#supervisor.restart(exit);
  }

  #onExitAfterInput(session: Session, exit: Exit): void {
    const { rebuild, crashLimit } = this.#options;
    const killed = exit.signal !== null && this.#timeoutReason === null;
    // Without a way to rebuild its state, no other process could repeat its final output.
    const isOutputLost = rebuild === null && session.protocol.hasOutput;
    this.#exitsAfterInput += 1;
    if (killed && !isOutputLost && this.#exitsAfterInput < crashLimit)
      return this.#supervisor.restart(exit);
    if (session.answersAtEnd && this.#supervisor.answersToLog(session)) return;
    const how =
      this.#timeoutReason ?? session.protocol.faultAtEnd(exit, session.process.stderr.all());
    const remedy = remedyAtEnd(this.#options);
    if (how !== null) return this.#supervisor.fail('OPERATOR_END_FAILED', { how, remedy });
    this.#supervisor.leave(session);
    this.#supervisor.close(session);
  }
}
