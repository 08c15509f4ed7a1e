/**
 * The processes of one task's operator.
 *
 * 1. Batches are answered in the order of `submit`: a batch that is ready waits for those before it.
 * 2. With several processes, a batch goes to the one that holds the least unanswered input. A batch
 *    stays with its process, and comes back to it when that process is started again.
 * 3. A process holds at most `maxInFlightBytes` of unanswered input (or one batch); what is between
 *    dispatch and delivery is at most twice that per process. Everything else waits here: callers
 *    bound what they submit.
 * 4. A stateful pool has one process. `rebuild` yields every input whose answers were delivered (its
 *    `submit` resolved), in order, without the dead ones. It is asked for each fresh process, the
 *    first included.
 * 5. Every `PART_MS` the answers that the first batch has so far are delivered as a part: slow answers
 *    take effect as they come. They count as delivered (4). A batch that was sized for a duration
 *    is cut only when it takes much longer, because each part costs a commit.
 * 6. The first fault ends the pool: every open and later `submit` is rejected with it.
 * 7. Batches wait during a snapshot of spilled state. It has many parts that cost little, and with batches between
 *    them the changelog that a recovery must apply would grow as large as the state.
 */
import { assert, type Fault, fault, type Timer } from '../core/index.ts';
import { BLOCK_TUPLES_MAX, TEXT_TUPLES, type TextForm } from '../tuples/index.ts';
import { WaitingProcess } from './batch/continuation.ts';
import type { BatchTags } from './batch-tags.ts';
import { operatorName } from './command/resolve-operator.ts';
import { PendingBatch } from './pending-batch.ts';
import { GroupsFile } from './process-groups.ts';
import { ProcessSupervisor } from './process-supervisor.ts';
import type { Protocol } from './protocol.ts';
import { removeSpillFolders } from './spill-folders.ts';
import { TaskLog } from './task-log.ts';
import type {
  BatchAnswer,
  InputBatch,
  LastAnswer,
  MemoryLimits,
  Operator,
  OperatorEvent,
  OperatorPoolOptions,
  Preview,
  ReleasedStates,
  SnapshotPart,
  TaskLogSink,
} from './types.ts';

const DEADLINE_MS = 60_000;
const START_DEADLINE_MS = 120_000;
/** Room for the batch that a process works on and for the next, so that it never waits for the engine. */
export const IN_FLIGHT_BYTES_MAX = 8 * 1024 * 1024;
const CRASH_LIMIT = 3;
/** A replica answers a batch only as a whole, so the first ones must be small in case the steps are slow. */
const REPLICATED_FIRST_TUPLES = 256;
/** A query's first answer includes its start-up, so it would pace the next batches far too slowly. */
const QUERY_FIRST_TUPLES = 8 * TEXT_TUPLES;
/** Dispatched and not delivered, as a multiple of what the processes may hold (2, 3). */
const UNDELIVERED_FACTOR = 2;

/** How long an answer waits for those behind it in its batch, at most twice that. */
const PART_MS = 150;
/** A batch may take so many times its `batchMs` before it is delivered in parts (5). */
const OVERRUN = 1.5;

/** Makes the protocol of a pool; `crashLimit` says how often an input may kill its operator. */
export type OpenProtocol = (
  options: OperatorPoolOptions,
  crashLimit: number,
  preview: Preview,
) => Protocol;

interface Ticket {
  readonly job: PendingBatch;
  /** Settled with the next part of the answers. */
  next: PromiseWithResolvers<BatchAnswer>;
}

type State =
  | { readonly kind: 'open' }
  | { readonly kind: 'failed'; readonly fault: Fault }
  | { readonly kind: 'closed' };

export class OperatorPool implements Operator {
  readonly #options: OperatorPoolOptions;
  readonly #protocol: Protocol;
  readonly #supervisors: readonly ProcessSupervisor[];
  readonly #log: TaskLogSink | null;
  readonly #ownLog: TaskLog | null;
  readonly #inFlightMax: number;
  #state: State = { kind: 'open' };
  /** In the order of `submit`; the first `#dispatched` are in supervisors. */
  #tickets: Ticket[] = [];
  #dispatched = 0;
  #undeliveredBytes = 0;
  #wake = Promise.withResolvers<void>();
  #isDeliveryScheduled = false;
  #isCopyingSpill = false;
  /** Runs while something is dispatched (5). */
  #partTimer: Timer | null = null;
  /** When the first batch became the first, or last delivered a part. */
  #partAt = 0;
  #preview: Preview | undefined;
  #leaveBudget: (() => void) | undefined;

  constructor(options: OperatorPoolOptions, openProtocol: OpenProtocol) {
    const isStateful = (options.restore ?? options.rebuild) !== undefined;
    const processes = isStateful ? 1 : (options.processes ?? 1);
    assert(processes >= 1, 'a pool has a process');
    this.#options = options;
    this.#protocol = openProtocol(options, options.crashLimit ?? CRASH_LIMIT, (outputs) =>
      this.#preview?.(outputs),
    );
    this.#inFlightMax = options.maxInFlightBytes ?? IN_FLIGHT_BYTES_MAX;
    const { log, clock, logger } = options;
    this.#ownLog = typeof log === 'string' ? new TaskLog({ path: log, clock, logger }) : null;
    this.#log = typeof log === 'string' ? this.#ownLog : (log ?? null);
    const groups = new GroupsFile(options.groupsFile);
    this.#supervisors = Array.from({ length: processes }, () => this.#newSupervisor(groups));
  }

  get form(): TextForm {
    return this.#protocol.form;
  }

  /** A process that answers when it should needs no small batches at first. */
  get firstTuples(): number {
    if (!this.#protocol.answersAtOnce) return 1;
    if (this.#options.opening?.part.plan.replicated === true) return REPLICATED_FIRST_TUPLES;
    if (this.#protocol.form !== 'records') return BLOCK_TUPLES_MAX;
    return this.#options.opening?.queries === undefined ? TEXT_TUPLES : QUERY_FIRST_TUPLES;
  }

  /**
   * Starts every process and waits until each can take input (a script: until it begins to read; a
   * stateful one: until it is rebuilt).
   * @throws OPERATOR_START_FAILED, OPERATOR_REBUILD_FAILED, OPERATOR_PROTOCOL
   */
  async start(): Promise<void> {
    const limit = (limits: MemoryLimits): void => this.#protocol.limitMemory?.(limits);
    if (this.#state.kind === 'open') this.#leaveBudget = this.#options.joinBudget?.(limit);
    await Promise.all(this.#supervisors.map((supervisor) => supervisor.start()));
  }

  /**
   * Queues a batch. Promises settle in the order of the calls. The text must not change until then.
   * @throws the fault that ended the pool; OPERATOR_CLOSED after `end` or `kill`
   */
  submit(batch: InputBatch): Promise<BatchAnswer> {
    if (this.#state.kind !== 'open') return Promise.reject(this.#refusal());
    const next = Promise.withResolvers<BatchAnswer>();
    this.#tickets.push({ job: new PendingBatch(batch, this.#protocol), next });
    this.#dispatch();
    return next.promise;
  }

  async states(mayExtend = false): Promise<SnapshotPart | null> {
    const part = (await this.#keeper?.session?.states(mayExtend)) ?? null;
    this.#isCopyingSpill = part?.spilled !== undefined;
    this.#dispatch();
    return part;
  }

  async release(shares: readonly (readonly number[])[]): Promise<ReleasedStates | null> {
    this.#keeper?.wake();
    const released = await this.#keeper?.session?.release(shares);
    if (this.#state.kind !== 'open') throw this.#refusal();
    return released ?? null;
  }

  async take(states: Uint8Array): Promise<void> {
    this.#keeper?.session?.addState(states);
  }

  /** Who has the process with the operator's state (4). */
  get #keeper(): ProcessSupervisor | null {
    return this.#state.kind === 'open' ? this.#supervisors[0] : null;
  }

  /** Process ids of the live processes. */
  pids(): number[] {
    return this.#supervisors.map((supervisor) => supervisor.pid).filter((pid) => pid !== null);
  }

  /** How many processes were started again after a death. */
  get restarts(): number {
    return this.#supervisors.reduce((sum, supervisor) => sum + supervisor.restarts, 0);
  }

  /**
   * Waits for every answer, closes stdin, and gives what every process says until its end, in the order of the
   * processes. They may still be leaving, which `kill` waits for.
   * @throws the fault that ended the pool, such as OPERATOR_END_FAILED
   */
  async finish(tags?: BatchTags, preview?: Preview): Promise<LastAnswer> {
    this.#preview = preview;
    while (this.#state.kind === 'open' && this.#tickets.length > 0) await this.#wake.promise;
    if (this.#state.kind !== 'open') {
      await this.kill();
      throw this.#refusal();
    }
    try {
      const ends = await Promise.all(
        this.#supervisors.map((supervisor) => supervisor.finish(tags)),
      );
      const outputs = ends.flatMap((end) => end.outputs);
      const failed = ends.flatMap((end) => end.failed);
      const counted = ends.flatMap((end) => end.counted ?? []);
      void this.kill(); // they leave by themselves
      return { outputs, failed, counted, sawAll: ends.every(({ sawAll }) => sawAll) };
    } catch {
      await this.kill();
      throw this.#refusal(); // the supervisor has reported the fault
    }
  }

  /** Kills every process group, rejects what is open, waits until the processes are gone. */
  async kill(): Promise<void> {
    if (this.#state.kind === 'open') this.#state = { kind: 'closed' };
    this.#partTimer?.cancel();
    const gone = Promise.allSettled(this.#supervisors.map((supervisor) => supervisor.kill()));
    this.#rejectAll();
    await gone;
    this.#leaveBudget?.();
    this.#ownLog?.close();
  }

  #newSupervisor(groups: GroupsFile): ProcessSupervisor {
    const { clock, rebuild, restore, deadlineMs, startDeadlineMs, keep, groupsFile, spill } =
      this.#options;
    return new ProcessSupervisor({
      protocol: this.#protocol,
      clock,
      groups,
      log: this.#log,
      rebuild: restore ?? rebuild ?? null,
      checkLoaded: this.#options.checkLoaded,
      memoryShortage: this.#options.memoryShortage,
      crashLimit: this.#options.crashLimit ?? CRASH_LIMIT,
      deadlineMs: deadlineMs ?? DEADLINE_MS,
      startDeadlineMs: startDeadlineMs ?? START_DEADLINE_MS,
      maxInFlightBytes: this.#inFlightMax,
      keep: (process) => {
        if (spill !== undefined) removeSpillFolders(spill.folder, process.pid);
        keep?.(new WaitingProcess(process, groupsFile));
      },
      onAnswered: () => this.#deliverSoon(),
      onFailed: (error) => this.#fail(error),
      onEvent: (event) => this.#notify(event),
    });
  }

  #dispatch(): void {
    const limit = this.#inFlightMax * this.#supervisors.length * UNDELIVERED_FACTOR;
    while (this.#dispatched < this.#tickets.length && !this.#isCopyingSpill) {
      const { job } = this.#tickets[this.#dispatched];
      const bytes = job.text.length;
      const supervisor = this.#idlest();
      const fits = this.#undeliveredBytes === 0 || this.#undeliveredBytes + bytes <= limit;
      if (!fits || !supervisor.hasRoom(bytes)) return;
      if (this.#dispatched === 0) this.#partAt = this.#options.clock.now();
      this.#dispatched += 1;
      this.#undeliveredBytes += bytes;
      supervisor.add(job);
      this.#watchParts();
    }
  }

  /** One timer for all batches, so that fast answers cost none. */
  #watchParts(): void {
    if (this.#partTimer !== null || this.#dispatched === 0) return;
    const { clock } = this.#options;
    this.#partTimer = clock.timer(PART_MS, () => {
      this.#partTimer = null;
      const batchMs = this.#tickets.at(0)?.job.tags?.batchMs ?? 0;
      if (clock.now() - this.#partAt >= Math.max(PART_MS, OVERRUN * batchMs)) this.#deliverPart();
      if (this.#state.kind === 'open') this.#watchParts();
    });
  }

  /** Gives what is answered of the first batch (5). */
  #deliverPart(): void {
    for (const supervisor of this.#supervisors) supervisor.takeParts();
    const [ticket] = this.#tickets;
    if (ticket === undefined || ticket.job.isAnswered || !ticket.job.hasNews) return;
    const rest = Promise.withResolvers<BatchAnswer>();
    rest.promise.catch(() => {}); // the task may ask for the next part later
    ticket.next.resolve(ticket.job.handOver(rest.promise));
    ticket.next = rest;
    this.#partAt = this.#options.clock.now();
  }

  #idlest(): ProcessSupervisor {
    return this.#supervisors.reduce((a, b) => (b.heldBytes < a.heldBytes ? b : a));
  }

  /** Supervisors call in the middle of their own work; delivery waits until they are done. */
  #deliverSoon(): void {
    if (this.#isDeliveryScheduled) return;
    this.#isDeliveryScheduled = true;
    queueMicrotask(() => {
      this.#isDeliveryScheduled = false;
      this.#deliver();
    });
  }

  #deliver(): void {
    if (this.#state.kind === 'failed') return;
    let ready = 0;
    while (ready < this.#dispatched && this.#tickets[ready].job.isAnswered) ready += 1;
    for (const { job, next } of this.#tickets.splice(0, ready)) {
      this.#undeliveredBytes -= job.text.length;
      next.resolve(job.handOver(null));
    }
    if (ready > 0) this.#partAt = this.#options.clock.now();
    this.#dispatched -= ready;
    this.#dispatch();
    this.#signal();
  }

  #fail(error: Fault): void {
    if (this.#state.kind !== 'open') return;
    this.#state = { kind: 'failed', fault: error };
    this.#notify({ kind: 'failed', fault: error });
    for (const supervisor of this.#supervisors) void supervisor.kill();
    this.#rejectAll();
  }

  #rejectAll(): void {
    const tickets = this.#tickets;
    this.#tickets = [];
    this.#dispatched = this.#undeliveredBytes = 0;
    for (const { next } of tickets) next.reject(this.#refusal());
    this.#signal();
  }

  #refusal(): Fault {
    if (this.#state.kind === 'failed') return this.#state.fault;
    return fault('OPERATOR_CLOSED', { operator: operatorName(this.#options.command) });
  }

  #signal(): void {
    this.#wake.resolve();
    this.#wake = Promise.withResolvers<void>();
  }

  #notify(event: OperatorEvent): void {
    this.#options.onEvent?.(event);
    if (event.kind === 'restarting') {
      this.#options.logger.warn('restarting an operator', {
        operator: operatorName(this.#options.command),
        why: event.why,
      });
    }
  }
}
