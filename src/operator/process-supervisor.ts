/**
 * Keeps one operator process running, feeds it batches, and replaces it when it dies.
 *
 *   down -> starting -> (replaying) -> running -> ending -> leaving -> closed
 *
 * A stateful operator replays its stored input or state first. `ending` waits for the output that
 * follows the end of input, the "last answer", and `leaving` waits only for the exit. A session is
 * the conversation with one process. `protocol.ts` defines what goes over the pipes,
 * `batch-exchange.ts` moves the batches, and `exit-handler.ts` decides what follows an exit.
 *
 * L1. The n-th answer of a process belongs to the n-th input that it was sent. A new process has a
 *     new session, so an incomplete answer is dropped with its process.
 * L2. Events record facts and call `#resume()`; only it starts, feeds and collects.
 * L3. Inputs have places 0, 1, 2, ... in the order of `add`; `PoisonDetector` reasons about places.
 * L4. When a stateless process dies, its complete answers are kept. For a stateful one, an
 *     undelivered batch runs again from its start, so answers and state come from the same run.
 * L5. If the protocol reports when a process begins to read, nothing is sent before that. A crash
 *     until then is therefore the script's fault, not an input's.
 * L6. The very first input is sent alone. That exposes an operator that answers twice, or only when
 *     more input comes. Protocols in which this cannot happen skip the check.
 * L7. All output between the end of input and the exit is the last answer. If the process is killed
 *     meanwhile, a new one is asked, and `sawAll` says whether it has seen all input. If the
 *     protocol marks the end of the answer, only `kill` waits for the exit, and does not force it.
 * L8. A script that keeps reading without answering is taken to answer only at the end. That is
 *     allowed if its inputs can be replayed. Each then counts as dropped, and early output is a
 *     fault.
 * L9. Faults that a retry cannot cure (wrong protocol, early exit, closed stdout) fail the pool at
 *     once. Only `PoisonDetector` turns a crashing input into a dead letter.
 */
import { assert, fault, present, reasonOf, type Timer } from '../core/index.ts';
import { BatchExchange } from './batch-exchange.ts';
import type { BatchQueue } from './batch-queue.ts';
import type { BatchTags } from './batch-tags.ts';
import { operatorName } from './command/resolve-operator.ts';
import { ExitHandler } from './exit-handler.ts';
import type { Exit } from './operator-process.ts';
import type { PendingBatch } from './pending-batch.ts';
import { ProcessSession } from './process-session.ts';
import type { AnswerBreach } from './protocol.ts';
import { SilenceTimer } from './silence-timer.ts';
import {
  AT_THE_END,
  REFUSAL_FAULTS,
  type SupervisorFault,
  type SupervisorFaultParameters,
  supervisorFault,
} from './supervisor-faults.ts';
import { SUPERVISOR_LIMITS } from './supervisor-limits.ts';
import type { SupervisorOptions } from './supervisor-options.ts';
import {
  isLeaving,
  isWaiting,
  overdueReason,
  type Session,
  type SupervisorPhase,
  sessionOf,
  silenceLimit,
} from './supervisor-phase.ts';
import type { LastAnswer } from './types.ts';

export class ProcessSupervisor {
  readonly #options: SupervisorOptions;
  readonly #exchange: BatchExchange;
  readonly #queue: BatchQueue;
  readonly #exits: ExitHandler;
  readonly #silence: SilenceTimer;
  #phase: SupervisorPhase = { kind: 'down' };
  #restarts = 0;
  #spawnCount = 0;
  #hasProbed = false;
  /** The present process lacks inputs that were answered before it was started. */
  #missedInputs = false;
  #timer: Timer | null = null;
  readonly #running = Promise.withResolvers<void>();
  readonly #gone = Promise.withResolvers<void>();
  /** The last answer, once `finish` was called. */
  #lastAnswer: PromiseWithResolvers<LastAnswer> | null = null;
  #endTags: BatchTags | undefined;

  constructor(options: SupervisorOptions) {
    this.#options = options;
    this.#running.promise.catch(() => {}); // start() rejects, everybody else is told by onFailed
    this.#exchange = new BatchExchange(options, {
      asking: () => this.#silence.progress(),
      answered: () => this.#exits.answered(),
      fail: (code, parameters) => this.#fail(code, parameters),
    });
    this.#queue = this.#exchange.queue;
    this.#exits = new ExitHandler(options, this.#exchange, {
      phase: () => this.#phase,
      restart: (exit) => this.#restart(exit),
      leave: (session) => this.#leave(session),
      close: (session) => this.#close(session),
      answersToLog: (session) => this.#answersToLog(session),
      fail: (code, parameters) => this.#fail(code, parameters),
    });
    this.#silence = new SilenceTimer({
      clock: options.clock,
      isWaiting: () => isWaiting(this.#phase),
      limitMs: () => silenceLimit(this.#phase, options),
      requestFlush: () => {
        if (options.protocol.command.shim && this.#phase.kind !== 'starting')
          this.session?.process.requestFlush();
      },
      overdue: () => this.#onOverdue(),
    });
  }

  get restarts(): number {
    return this.#restarts;
  }

  get pid(): number | null {
    return this.session?.process.isAlive ? this.session.process.pid : null;
  }

  /** Bytes of unanswered input in this supervisor. */
  get heldBytes(): number {
    return this.#queue.heldBytes;
  }

  /** Whether a batch of `bytes` may be added. */
  hasRoom(bytes: number): boolean {
    return this.#queue.hasRoom(bytes, this.#options.maxInFlightBytes);
  }

  /** Starts the process; resolves when it can take input (a stateful one: when it is rebuilt). */
  start(): Promise<void> {
    this.#spawn();
    return this.#running.promise;
  }

  /** Adds a batch; `onAnswered` follows when a batch has its answers. */
  add(batch: PendingBatch): void {
    this.#queue.add(batch);
    this.#resume();
  }

  /** Collects the answers so far, even if they cover only a part of the first batch. */
  takeParts(): void {
    if (this.#phase.kind === 'running') this.#exchange.collect(this.#phase.session, true);
  }

  /** Starts a process when there is none. */
  wake(): void {
    if (this.#phase.kind === 'down') this.#spawn();
  }

  /** Ends the input and resolves with the last answer (L7). All input must have been answered. */
  finish(tags?: BatchTags): Promise<LastAnswer> {
    this.#endTags = tags;
    assert(this.#queue.length === 0, 'a supervisor ends when everything is answered');
    this.#lastAnswer ??= Promise.withResolvers();
    this.#lastAnswer.promise.catch(() => {}); // onFailed tells the pool as well
    this.#resume();
    return this.#lastAnswer.promise;
  }

  /** Kills the process group, drops what is unanswered, waits until it is gone. */
  kill(): Promise<void> {
    const session = this.session;
    if (this.#phase.kind === 'leaving') return this.#gone.promise;
    if (this.#phase.kind !== 'closed') this.#become({ kind: 'closed', session });
    this.#queue.clear();
    const closed = fault('OPERATOR_CLOSED', {
      operator: operatorName(this.#options.protocol.command),
    });
    this.#running.reject(closed);
    this.#lastAnswer?.reject(closed);
    session?.process.kill();
    if (session === null || session.process.hasEnded) this.#gone.resolve();
    session?.wake();
    return this.#gone.promise;
  }

  get session(): Session | null {
    return sessionOf(this.#phase);
  }

  #become(phase: SupervisorPhase): void {
    this.#phase = phase;
    this.#timer?.cancel();
    this.#timer = null;
    if (phase.kind === 'down' || phase.kind === 'closed') this.#silence.cancel();
  }

  /** The one place that decides what happens next (L2). */
  #resume(): void {
    const needsProcess = this.#queue.length > 0 || this.#lastAnswer !== null;
    if (this.#phase.kind === 'down' && needsProcess) this.#spawn();
    if (this.#phase.kind === 'replaying') this.#phase.session.wake();
    if (this.#phase.kind !== 'running') return;
    const { session } = this.#phase;
    this.#exchange.advance(session);
    if (this.#lastAnswer !== null && this.#queue.length === 0) this.#endInput(session);
  }

  #spawn(): void {
    const { protocol } = this.#options;
    this.#exits.spawning();
    if (this.#spawnCount > 0) this.#restarts += 1;
    this.#missedInputs = this.#options.rebuild === null && this.#exchange.hasAnswers;
    this.#spawnCount += 1;
    const session: Session = new ProcessSession(
      protocol.start({
        ...this.#options,
        owner: {
          output: (chunk) => this.#onOutput(session, chunk),
          began: () => this.#onBegan(session),
          readsOn: () => this.#onReadsOn(session),
          drained: () => this.#resume(),
          closedStdout: () => this.#onClosedStdout(session),
          exited: (exit) => this.#exits.exited(session, exit),
        },
      }),
      protocol,
    );
    this.#become({ kind: 'starting', session });
    this.#silence.progress();
    this.#options.onEvent({ kind: 'started', pid: session.process.pid });
    if (!protocol.saysBegin && session.process.pid !== 0) this.#onBegan(session);
  }

  /** The process is ready to read. Checks its code and rebuilds its state, where either is needed. */
  #onBegan(session: Session): void {
    if (this.#phase.kind !== 'starting') return;
    const { rebuild, checkLoaded } = this.#options;
    if (rebuild === null && checkLoaded === undefined) return this.#run(session);
    this.#become({ kind: 'replaying', session });
    const isWanted = (): boolean => this.#phase.kind === 'replaying' && this.session === session;
    const prepare = async (): Promise<void> => {
      const code = checkLoaded && (await checkLoaded());
      if (!isWanted()) return;
      // If a file was saved after the process started, it may have loaded the old text. It is
      // replaced only once, because a script may write its own modules.
      const isStale = code?.files.some(({ savedAt }) => session.process.wasRunningAt(savedAt));
      if (isStale && !this.#exits.hasFailedReplay) return session.process.kill();
      if (code) session.protocol.pin?.(code);
      if (rebuild !== null)
        await session.replay(rebuild(), isWanted, () => this.#silence.progress());
      if (isWanted()) this.#run(session);
    };
    prepare().catch((error: unknown) => {
      const reason = reasonOf(error);
      if (isWanted()) this.#fail('OPERATOR_REBUILD_FAILED', { inputs: session.sent, reason });
    });
  }

  /** Handles a script that keeps reading without replying: it replies at the end of input (L8). */
  #onReadsOn(session: Session): void {
    if (this.session !== session) return;
    if (this.#options.rebuild === null) {
      this.#timer?.cancel();
      this.#timer = this.#options.clock.timer(SUPERVISOR_LIMITS.logMs, () => {
        if (!this.#answersToLog(session)) this.#fail('OPERATOR_BUFFERS_OUTPUT', {});
      });
      return;
    }
    session.answerAtEnd();
    this.#resume();
  }

  /** Fails an operator that wrote its answers to its log. */
  #answersToLog({ process }: Session): boolean {
    const breach = this.#options.protocol.answersIn(process.stderr.all());
    if (breach === null) return false;
    this.#fail('OPERATOR_PROTOCOL', { ...breach, key: this.#queue.keyOf(0) });
    return true;
  }

  #run(session: Session): void {
    this.#become({ kind: 'running', session });
    this.#exits.running();
    this.#running.resolve();
    this.#resume();
  }

  #onOutput(session: Session, chunk: Buffer): void {
    const { protocol } = session;
    const before = protocol.progress;
    protocol.push(chunk);
    if (this.#phase.kind === 'closed') return;
    if (protocol.hasBegun) this.#onBegan(session);
    const isEnding = this.#phase.kind === 'ending';
    if (protocol.progress > before) this.#silence.progress();
    if (protocol.breach !== null) return this.#onBreach(session, protocol.breach);
    if (isEnding) {
      if (protocol.hasEnded) this.#leave(session);
      return;
    }
    const isUnasked = protocol.answered > session.sent || session.answersAtEnd;
    if (isUnasked) this.#fail('OPERATOR_TOO_MANY_ANSWERS', {});
    else this.#resume();
  }

  /** The process has violated the protocol, or has refused to continue. */
  #onBreach(session: Session, { answer, line, expected, tooLong, refused }: AnswerBreach): void {
    if (refused?.cause === 'changed')
      return this.#fail('SOURCE_CHANGED', { source: refused.step, how: refused.reason });
    if (refused !== undefined) return this.#fail(REFUSAL_FAULTS[refused.cause], refused);
    const isEnding = this.#phase.kind === 'ending';
    const key = isEnding ? AT_THE_END : this.#queue.keyOf(answer - session.taken);
    if (tooLong) this.#fail('OPERATOR_ANSWER_TOO_LONG', { key });
    else this.#fail('OPERATOR_PROTOCOL', { line, expected, key });
  }

  /** Replaces a process that was still starting at once, and any other when there is work. */
  #restart(exit: Exit): void {
    const needsProcess = this.#phase.kind === 'starting' || this.#phase.kind === 'replaying';
    this.#become({ kind: 'down' });
    this.#options.onEvent({ kind: 'restarting', restarts: this.#restarts + 1, why: exit.how });
    if (needsProcess) this.#spawn();
    else this.#resume();
  }

  // --- the last answer (L7)

  #endInput(session: Session): void {
    this.#become({ kind: 'ending', session });
    this.#silence.progress();
    session.protocol.endInput(this.#endTags);
  }

  #close(session: Session | null): void {
    this.#become({ kind: 'closed', session });
    this.#gone.resolve();
  }

  /** Hands over the last answer. A process that the protocol keeps alive passes to the owner. */
  #leave(session: Session): void {
    this.#become({ kind: 'leaving', session });
    const sawAll = !this.#missedInputs && !session.process.hasForgotten;
    this.#lastAnswer?.resolve({ ...session.takeLast(), sawAll });
    if (!session.protocol.isKept || session.process.hasEnded) return;
    this.#options.keep(session.process);
    this.#close(null);
  }

  #onClosedStdout(session: Session): void {
    const isAtWork = ['running', 'replaying'].includes(this.#phase.kind);
    if (this.session !== session || !isAtWork) return;
    // Usually the process is exiting. On a busy machine, one timer can fire before that exit is
    // noticed, so a second one follows.
    this.#timer = this.#options.clock.timer(SUPERVISOR_LIMITS.closedStdoutMs, () => {
      this.#timer = this.#options.clock.timer(SUPERVISOR_LIMITS.exitMs, () => {
        const { unanswered } = this.#queue;
        if (session.process.isAlive) this.#fail('OPERATOR_CLOSED_STDOUT', { unanswered });
      });
    });
  }

  // --- silence

  /** The process has been silent for too long. Stops it, unless it may only be buffering output. */
  #onOverdue(): void {
    const session = present(this.session, 'only a process can be silent');
    const { process } = session;
    const { protocol } = this.#options;
    const { shim } = protocol.command;
    this.#exits.timedOut(overdueReason(this.#phase, this.#options));
    if (this.#phase.kind === 'starting' || isLeaving(this.#phase)) {
      process.stop();
      return;
    }
    if (shim && !this.#exchange.hasAnswers && this.#answersToLog(session)) return;
    const mayBuffer = !protocol.answersAtOnce && (!shim || !this.#exchange.hasAnswers);
    if (this.#phase.kind === 'replaying' || this.#hasProbed || !mayBuffer) process.stop();
    else this.#probe(session);
  }

  /** Ends the input to see whether answers then appear, which proves that they were buffered. */
  #probe(session: Session): void {
    this.#hasProbed = true;
    this.#become({ kind: 'probing', session, answered: session.protocol.answered });
    session.protocol.endInput();
    this.#timer = this.#options.clock.timer(SUPERVISOR_LIMITS.bufferProbeMs, () =>
      session.process.stop(),
    );
  }

  // --- failing

  #fail<C extends SupervisorFault>(code: C, parameters: SupervisorFaultParameters<C>): void {
    if (this.#phase.kind === 'closed' || this.#phase.kind === 'leaving') return;
    const stderr = this.session?.process.stderr.all() ?? '';
    const error = supervisorFault(code, parameters, {
      command: this.#options.protocol.command,
      stderr,
    });
    this.#running.reject(error);
    this.#options.onFailed(error);
  }
}
