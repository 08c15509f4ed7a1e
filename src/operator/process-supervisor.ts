/**
 * One place for an operator process, and the batches that wait for it. Processes come and go; the
 * supervisor stays. What goes over the pipes is up to the protocol (`protocol.ts`).
 *
 * L1. The n-th answer of a process belongs to the n-th input that it was sent. A fresh process has a
 *     fresh session; an incomplete answer dies with its process.
 * L2. Events record facts and call `#resume()`; only it starts, feeds and collects.
 * L3. Inputs have places 0, 1, 2, ... in the order of `add`; `PoisonDetector` reasons about places.
 * L4. A stateless supervisor keeps answers that were complete when its process died. A stateful supervisor
 *     throws away those of a batch that was not delivered: the batch runs again from its start on
 *     the rebuilt state, so answers and state cannot come from different runs.
 * L5. Where a process says when it begins to read, nothing is sent before that: a death until then is
 *     the script's own fault and not an input's.
 * L6. The very first input goes alone: an operator that answers it twice, or only when more input
 *     comes, is found out before anything else is sent. Where the protocol rules that out, nothing waits for it.
 * L7. When the input has ended, everything up to the exit is the last answer. A process that is killed before that takes its
 *     answer with it, and another one is asked. One that lacks inputs which a predecessor had answered says so (`sawAll`).
 *     Where the protocol has a word for the end, nobody waits for the exit but `kill`, which lets the process leave by itself.
 * L8. A script that reads on although it has answered nothing reads everything before it answers. Where
 *     its inputs are kept, each of them counts as dropped; any output before the end would belong to no
 *     input.
 * L9. Faults that a retry cannot cure (wrong protocol, early exit, closed stdout) fail the pool at
 *     once; only `PoisonDetector` gives an input up.
 */
import { assert, fault, present, reasonOf, type Timer } from '../core/index.ts';
import { BatchQueue } from './batch-queue.ts';
import type { BatchTags } from './batch-tags.ts';
import { operatorName, startedBy } from './command/resolve-operator.ts';
import { neverRead, remedyAtEnd, START_TRIES, startTries } from './exit-rules.ts';
import type { Exit } from './operator-process.ts';
import type { PendingBatch } from './pending-batch.ts';
import { DeathRun, PoisonDetector } from './poison-detector.ts';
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
import type { DeadInput, LastAnswer } from './types.ts';

export class ProcessSupervisor {
  readonly #options: SupervisorOptions;
  readonly #poison: PoisonDetector;
  readonly #watch: SilenceTimer;
  readonly #queue = new BatchQueue();
  #phase: SupervisorPhase = { kind: 'down' };
  /** Place before which every input was answered at some time. */
  #highest = 0;
  #restarts = 0;
  #started = 0;
  #startFailures = 0;
  #rebuildFailures = 0;
  readonly #deaths: DeathRun;
  #endDeaths = 0;
  #probed = false;
  /** The present process lacks inputs that were answered before it was started. */
  #forgetful = false;
  #overdue: string | null = null;
  #timer: Timer | null = null;
  readonly #running = Promise.withResolvers<void>();
  readonly #gone = Promise.withResolvers<void>();
  /** The last answer, once `finish` was called. */
  #last: PromiseWithResolvers<LastAnswer> | null = null;
  #endTags: BatchTags | undefined;

  constructor(options: SupervisorOptions) {
    this.#options = options;
    this.#running.promise.catch(() => {}); // start() rejects, everybody else is told by onFailed
    this.#poison = new PoisonDetector(options.crashLimit, !options.protocol.answersAtOnce);
    this.#deaths = new DeathRun(options.protocol.failuresMax);
    this.#watch = new SilenceTimer({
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
  add(job: PendingBatch): void {
    this.#queue.add(job);
    this.#resume();
  }

  /** Takes in what the process has answered of the first batch, also when that is not all of it. */
  takeParts(): void {
    if (this.#phase.kind === 'running') this.#collect(this.#phase.session, true);
  }

  /** Starts a process when there is none. */
  wake(): void {
    if (this.#phase.kind === 'down') this.#spawn();
  }

  /** Ends the input and gives the last answer (L7). For a supervisor without unanswered input. */
  finish(tags?: BatchTags): Promise<LastAnswer> {
    this.#endTags = tags;
    assert(this.#queue.length === 0, 'a supervisor ends when everything is answered');
    this.#last ??= Promise.withResolvers();
    this.#last.promise.catch(() => {}); // onFailed tells the pool as well
    this.#resume();
    return this.#last.promise;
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
    this.#last?.reject(closed);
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
    if (phase.kind === 'down' || phase.kind === 'closed') this.#watch.cancel();
  }

  /** The one place that decides what happens next (L2). */
  #resume(): void {
    const wanted = this.#queue.length > 0 || this.#last !== null;
    if (this.#phase.kind === 'down' && wanted) this.#spawn();
    if (this.#phase.kind === 'replaying') this.#phase.session.wake();
    if (this.#phase.kind !== 'running') return;
    const { session } = this.#phase;
    this.#collect(session, false);
    if (session.outstanding === 0) this.#poison.cleared(this.#queue.answered);
    this.#feed(session);
    if (this.#last !== null && this.#queue.length === 0) this.#endInput(session);
  }

  #spawn(): void {
    const { protocol } = this.#options;
    this.#overdue = null;
    if (this.#started > 0) this.#restarts += 1;
    this.#forgetful = this.#options.rebuild === null && this.#highest > 0;
    this.#started += 1;
    const session: Session = new ProcessSession(
      protocol.start({
        ...this.#options,
        owner: {
          output: (chunk) => this.#onOutput(session, chunk),
          began: () => this.#onBegan(session),
          readsOn: () => this.#onReadsOn(session),
          drained: () => this.#resume(),
          closedStdout: () => this.#onClosedStdout(session),
          exited: (exit) => this.#onExit(session, exit),
        },
      }),
      protocol,
    );
    this.#become({ kind: 'starting', session });
    this.#watch.progress();
    this.#options.onEvent({ kind: 'started', pid: session.process.pid });
    if (!protocol.saysBegin && session.process.pid !== 0) this.#onBegan(session);
  }

  #onBegan(session: Session): void {
    if (this.#phase.kind !== 'starting') return;
    const { rebuild, checkLoaded } = this.#options;
    if (rebuild === null && checkLoaded === undefined) return this.#run(session);
    this.#become({ kind: 'replaying', session });
    const isWanted = (): boolean => this.#phase.kind === 'replaying' && this.session === session;
    const prepare = async (): Promise<void> => {
      const code = checkLoaded && (await checkLoaded());
      if (!isWanted()) return;
      // It may have loaded an earlier text. It is replaced only once, because a script may write its own modules.
      const isStale = code?.files.some(({ savedAt }) => session.process.wasRunningAt(savedAt));
      if (isStale && this.#rebuildFailures === 0) return session.process.kill();
      if (code) session.protocol.pin?.(code);
      if (rebuild !== null) await session.replay(rebuild(), isWanted, () => this.#watch.progress());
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
    if (this.#options.protocol.saysBegin) this.#startFailures = 0;
    this.#rebuildFailures = 0;
    this.#running.resolve();
    this.#resume();
  }

  // --- feeding and collecting

  #feed(session: Session): void {
    for (let job = this.#queue.toSend(); job !== undefined; job = this.#queue.toSend()) {
      const allowed = this.#poison.allowance(job.base + job.sent, this.#queue.answered);
      const n = Math.min(job.aliveFrom(job.sent), allowed);
      if (n === 0 || !session.process.canWrite) return;
      if (session.outstanding === 0) this.#watch.progress();
      const tags = job.nextTags(n);
      session.send(job.send(n), n, tags);
    }
  }

  /** Hands finished batches over; with `torn`, also takes answers of unfinished runs. */
  #collect(session: Session, torn: boolean): void {
    for (let { head } = this.#queue; head !== undefined; head = this.#queue.head) {
      head.passDead();
      if (head.isAnswered) {
        this.#queue.shift();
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
      this.#startFailures = 0;
      this.#highest = Math.max(this.#highest, head.base + head.answered);
    }
  }

  #onOutput(session: Session, chunk: Buffer): void {
    const { protocol } = session;
    const before = protocol.progress;
    protocol.push(chunk);
    if (this.#phase.kind === 'closed') return;
    if (protocol.hasBegun) this.#onBegan(session);
    const isEnding = this.#phase.kind === 'ending';
    if (protocol.progress > before) this.#watch.progress();
    if (protocol.breach !== null) this.#onBreach(session, protocol.breach);
    else if (isEnding) {
      if (protocol.hasEnded) this.#leave(session);
    } else if (protocol.answered > session.sent || session.answersAtEnd)
      this.#fail('OPERATOR_TOO_MANY_ANSWERS', {});
    else this.#resume();
  }

  #onBreach(session: Session, { answer, line, expected, tooLong, refused }: AnswerBreach): void {
    if (refused !== undefined) return this.#fail(REFUSAL_FAULTS[refused.cause], refused);
    const isEnding = this.#phase.kind === 'ending';
    const key = isEnding ? AT_THE_END : this.#queue.keyOf(answer - session.taken);
    if (tooLong) this.#fail('OPERATOR_ANSWER_TOO_LONG', { key });
    else this.#fail('OPERATOR_PROTOCOL', { line, expected, key });
  }

  // --- the end of a process

  #onExit(session: Session, exit: Exit): void {
    session.ended();
    this.#options.onEvent({ kind: 'exited', pid: exit.pid, how: exit.how });
    const phase = this.#phase;
    if (phase.kind === 'closed' || phase.kind === 'leaving') return this.#close(session);
    if (session.protocol.rollback !== undefined) {
      this.#queue.takeBack(true); // rerun undelivered batches from the start (L4)
      this.#restart({ ...exit, how: `returned to its last commit ${session.protocol.rollback}` });
      return session.wake();
    }
    if (phase.kind === 'ending') return this.#onEnded(session, exit);
    if (phase.kind === 'starting' || (this.#highest === 0 && neverRead(session, exit))) {
      this.#onFailedStart(exit, session.process.stderr.all());
      return;
    }
    if (phase.kind === 'replaying') return this.#onFailedReplay(session, exit);
    if (phase.kind === 'probing' && session.protocol.answered > phase.answered) {
      this.#fail('OPERATOR_BUFFERS_OUTPUT', {});
      return;
    }
    if (exit.code === 0 && !exit.stopped && phase.kind === 'running') {
      this.#fail('OPERATOR_STOPPED_EARLY', { unanswered: this.#queue.unanswered });
      return;
    }
    this.#onDeath(session, exit);
  }

  #onFailedStart(exit: Exit, said: string): void {
    this.#startFailures += 1;
    if (this.#startFailures >= startTries(exit) || exit.pid === 0) {
      const how = this.#overdue ?? startedBy(this.#options.protocol.command, exit, said);
      this.#fail('OPERATOR_START_FAILED', { how });
      return;
    }
    this.#restart(exit);
  }

  #onFailedReplay(session: Session, exit: Exit): void {
    this.#rebuildFailures += 1;
    if (exit.code === 0 || this.#rebuildFailures >= this.#options.crashLimit) {
      const reason = this.#overdue ?? exit.how;
      this.#fail('OPERATOR_REBUILD_FAILED', { inputs: session.sent, reason });
      return;
    }
    this.#restart(exit);
    session.wake();
  }

  #onDeath(session: Session, exit: Exit): void {
    this.#collect(session, true);
    const first = this.#queue.answered;
    const end = this.#queue.endOfSent(session.outstanding);
    const verdict = this.#poison.died({ ...exit, first, end });
    const { head } = this.#queue;
    if (verdict === 'dead' && head !== undefined) {
      const reason = this.#overdue ?? exit.how;
      const trace = session.process.stderr.sinceMark();
      const handling = this.#options.protocol.objection?.(head) ?? null;
      if (handling !== null) return this.#fail('OPERATOR_CRASH_UNTRACED', { reason, handling });
      this.#bury(head, { index: first - head.base, reason, trace });
    }
    if (this.#phase.kind === 'closed') return;
    this.#queue.takeBack(this.#options.rebuild !== null); // stateful: discard answers (L4)
    this.#restart(exit);
  }

  /** Gives an input up; with too many in a row, the operator too. */
  #bury(job: PendingBatch, dead: DeadInput): void {
    const { reason, trace } = dead;
    job.bury(dead);
    this.#options.onEvent({ kind: 'dead-input', reason, trace });
    const first = this.#deaths.add(job.base + dead.index, dead, () => job.quote(dead.index));
    if (first !== null && !job.isRetried) this.#fail('OPERATOR_CRASHES_ALWAYS', first);
  }

  /** Without waiting batches, the process is started again with the next one. */
  #restart(exit: Exit): void {
    const wanted = this.#phase.kind === 'starting' || this.#phase.kind === 'replaying';
    this.#become({ kind: 'down' });
    this.#options.onEvent({ kind: 'restarting', restarts: this.#restarts + 1, why: exit.how });
    if (wanted) this.#spawn();
    else this.#resume();
  }

  // --- the last answer (L7)

  #endInput(session: Session): void {
    this.#become({ kind: 'ending', session });
    this.#watch.progress();
    session.protocol.endInput(this.#endTags);
  }

  #onEnded(session: Session, exit: Exit): void {
    const { rebuild, crashLimit } = this.#options;
    const killed = exit.signal !== null && this.#overdue === null;
    const isLost = rebuild === null && session.protocol.hasOutput; // no other process can repeat it
    this.#endDeaths += 1;
    if (killed && !isLost && this.#endDeaths < crashLimit) return this.#restart(exit);
    if (session.answersAtEnd && this.#answersToLog(session)) return;
    const how = this.#overdue ?? session.protocol.faultAtEnd(exit, session.process.stderr.all());
    const remedy = remedyAtEnd(this.#options);
    if (how !== null) return this.#fail('OPERATOR_END_FAILED', { how, remedy });
    this.#leave(session);
    this.#close(session);
  }

  #close(session: Session | null): void {
    this.#become({ kind: 'closed', session });
    this.#gone.resolve();
  }

  #leave(session: Session): void {
    this.#become({ kind: 'leaving', session });
    const sawAll = !this.#forgetful && !session.process.hasForgotten;
    this.#last?.resolve({ ...session.takeLast(), sawAll });
    if (!session.protocol.isKept || session.process.hasEnded) return;
    this.#options.keep(session.process);
    this.#close(null);
  }

  #onClosedStdout(session: Session): void {
    const isAtWork = ['running', 'replaying'].includes(this.#phase.kind);
    if (this.session !== session || !isAtWork) return;
    // On a busy machine the first timer fires before an exit is read that came long ago.
    this.#timer = this.#options.clock.timer(SUPERVISOR_LIMITS.closedStdoutMs, () => {
      this.#timer = this.#options.clock.timer(SUPERVISOR_LIMITS.exitMs, () => {
        const { unanswered } = this.#queue;
        if (session.process.isAlive) this.#fail('OPERATOR_CLOSED_STDOUT', { unanswered });
      });
    });
  }

  // --- silence

  #onOverdue(): void {
    const session = present(this.session, 'only a process can be silent');
    const { process } = session;
    const { protocol } = this.#options;
    const { shim } = protocol.command;
    this.#overdue = overdueReason(this.#phase, this.#options);
    if (this.#phase.kind === 'starting') this.#startFailures = START_TRIES;
    if (this.#phase.kind === 'starting' || isLeaving(this.#phase)) {
      process.stop();
      return;
    }
    if (shim && this.#highest === 0 && this.#answersToLog(session)) return;
    const mayBuffer = !protocol.answersAtOnce && (!shim || this.#highest === 0);
    if (this.#phase.kind === 'replaying' || this.#probed || !mayBuffer) process.stop();
    else this.#probe(session);
  }

  /** Once per supervisor: does the operator answer as soon as its input ends? */
  #probe(session: Session): void {
    this.#probed = true;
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
