/**
 * The control log of a cluster with several voters. It connects Raft (`raft/`) to the clock, the disk
 * and the network, and applies the committed commands to the cluster's state.
 *
 *   const log = await VoterLog.open(options);
 *   const outcome = await log.propose(command);   // on any voter; resolves once it is applied here
 *
 * 1. A command is applied only when a quorum has committed it and it is durable on this voter. Every
 *    voter applies the commands in the same order.
 * 2. An elected voter acts as the leader only after applying `term-begin`, the first command of its
 *    term. Its state then has all that earlier leaders committed, and `apply` refuses their commands.
 * 3. A follower forwards proposals to the leader. Before a read, it asks the leader for the commit
 *    index and waits until it has applied that much. A proposal is never appended twice.
 * 4. Raft measures time in ticks, and a late tick counts as one. The exception is a leader that was
 *    paused for longer than its followers wait for it. It gets the ticks of a whole timeout at once,
 *    without any grace, and so steps down.
 * 5. The first disk failure stops this voter for good, as it stops a log with one voter.
 */
import { assert, between, fault, reasonOf, systemRandom, type Timer } from '../core/index.ts';
import type { Connection, Receiver } from '../transport/index.ts';
import { encodeCbor, type Message } from '../wire/index.ts';
import { type Command, commandSchema, type Outcome } from './command.ts';
import type { Applied, ControlLog, Role } from './control-log.ts';
import { type Done, type PendingRequest, PendingRequests } from './pending-requests.ts';
import {
  type Answer,
  type Change,
  type Entry,
  type Grace,
  type Members,
  memberOf,
  type Owner,
  type RaftMessage,
  type RaftStore,
  Runner,
  type Snapshot,
} from './raft/index.ts';
import { restore, snapshot } from './snapshot.ts';
import { apply, type ControlState, emptyState } from './state.ts';
import { VoterLinks } from './voter-links.ts';
import { checkMessage, isRaft, readCommand } from './voter-messages.ts';
import { CALL_MS, CLOSE_MS, KEEPER_TICKS, TICK_MS, type VoterOptions } from './voter-options.ts';
import { VoterRole } from './voter-role.ts';
import { type NodeNews, successorOf, VoterRoster } from './voter-roster.ts';
import { openVoterStore } from './voter-store.ts';

/** The ids of the requests that this voter makes itself, for which no caller waits. */
const MEMBERSHIP_REQUEST_ID = 0;
const TERM_BEGIN_REQUEST_ID = 1;
/** Callers' ids start at a random block, so that they repeat neither those above nor an earlier process's. */
const ID_BLOCKS = 2 ** 30;
const IDS_PER_BLOCK = 2 ** 20;

/** A `ControlLog` that several processes agree on. */
export class VoterLog implements ControlLog {
  readonly #options: VoterOptions;
  readonly #store: RaftStore;
  readonly #runner: Runner;
  readonly #links: VoterLinks;
  readonly #waiting: PendingRequests;
  readonly #roster: VoterRoster;
  readonly #role = new VoterRole();
  readonly #listeners = new Set<(applied: Applied) => void>();
  readonly #restoreListeners = new Set<(state: ControlState) => void>();
  #state: ControlState = emptyState;
  /** The last term for which this voter has proposed `term-begin`. */
  #proposedTerm = 0;
  /** The last term for which it has applied its own `term-begin`, and so may lead (2). */
  #ledTerm = 0;
  /** Raft was too busy to accept `term-begin`. The next tick proposes it again. */
  #beginRefused = false;
  /** The log index of the membership for which `#links` was last updated. */
  #linkedMembersIndex = 0;
  /** In milliseconds, by address. */
  #patience: ReadonlyMap<string, number> = new Map();
  #ticks = 0;
  #tickedAt: number;
  #timer: Timer | null = null;

  /**
   * Opens the log in `dir` and joins the Raft group. Resolves when the stored state is restored.
   * A sole voter becomes the leader soon afterwards.
   * @throws Fault CONTROL_LOG_INVALID when a record cannot be read; the disk's own faults
   */
  static async open(options: VoterOptions): Promise<VoterLog> {
    const opened = new VoterLog(options, await openVoterStore(options));
    opened.#tick();
    options.log.info('control log opened', { voter: opened.id, term: opened.#runner.state.term });
    return opened;
  }

  private constructor(options: VoterOptions, store: RaftStore) {
    const { clock, log, random = systemRandom, transport, limits = {} } = options;
    this.#options = options;
    this.#tickedAt = clock.now();
    this.#store = store;
    this.#roster = new VoterRoster(options);
    this.#links = new VoterLinks({
      transport,
      clock,
      random,
      log,
      handler: (connection) => ({ message: (message) => this.#receive(connection, message) }),
      lost: (id) => this.#runner.take({ kind: 'unreachable', id }),
    });
    this.#waiting = new PendingRequests({
      clock,
      callMs: (options.callMs ?? CALL_MS) + (options.deadAfterMs ?? 0),
      firstId: between(random, 1, ID_BLOCKS) * IDS_PER_BLOCK,
      ask: (id, request) => this.#ask(id, request),
      applied: () => this.#runner.applied,
    });
    this.#runner = new Runner({
      store,
      owner: this.#owner(),
      random,
      limits,
      ...(options.compactEntries === undefined ? {} : { compactEntries: options.compactEntries }),
    });
  }

  /** The id of this voter, for `addVoter` at the leader. */
  get id(): string {
    return this.#runner.state.id;
  }

  get state(): ControlState {
    return this.#state;
  }

  get role(): Role {
    return this.#role.current;
  }

  get term(): number {
    return this.role.kind === 'leader' ? this.role.term : this.#state.term;
  }

  /** The highest term that this voter has seen, for the `hello` message. */
  get newestTerm(): number {
    return this.#runner.state.term;
  }

  /** The voters and learners, according to this voter's log. */
  get members(): Members {
    return this.#runner.state.log.members;
  }

  /**
   * As `ControlLog.propose`; a follower forwards the command to the leader.
   * @throws Fault CONTROL_UNAVAILABLE when it was not committed in time, or may have been lost
   */
  async propose(command: Command): Promise<Outcome> {
    this.#role.refuseIfEnded();
    const data = encodeCbor(commandSchema.parse(command));
    const done = await this.#waiting.call({ kind: 'decide', data });
    const outcome = done?.outcome ?? null;
    assert(outcome !== null, 'a proposal is a command');
    return outcome;
  }

  async read(): Promise<ControlState> {
    this.#role.refuseIfEnded();
    await this.#waiting.call({ kind: 'read' });
    return this.#state;
  }

  subscribe(listener: (applied: Applied) => void): () => void {
    this.#listeners.add(listener);
    return () => this.#listeners.delete(listener);
  }

  onRole(listener: (role: Role) => void): () => void {
    return this.#role.subscribe(listener);
  }

  onRestore(listener: (state: ControlState) => void): () => void {
    this.#restoreListeners.add(listener);
    return () => this.#restoreListeners.delete(listener);
  }

  /** Handles the Raft messages of an incoming connection, and leaves the rest to other receivers. */
  receiver(connection: Connection): Receiver {
    return {
      receive: (message) => {
        if (!isRaft(message)) return false;
        this.#receive(connection, message);
        return true;
      },
      closed: () => this.#links.left(connection),
    };
  }

  /** Records a node's status, from which the leader decides who should vote. */
  noteNode(node: NodeNews): void {
    this.#roster.note(node);
    if (node.alive) this.#links.found(node.id, node.address);
  }

  /** Records the current address of a voter, which may be newer than the one in the log. */
  foundVoter(id: string, address: string): void {
    this.#links.found(id, address);
  }

  /** Sets how long elections wait for the silent voter at each address, in milliseconds (`raft/grace.ts`). */
  setPatience(patience: ReadonlyMap<string, number>): void {
    this.#patience = patience;
  }

  /** Forgets a node that has left and will not return under this id. */
  forgetNode(id: string): void {
    this.#roster.forget(id);
  }

  /**
   * Makes one membership change, and resolves when it is committed.
   * @throws Fault CONTROL_UNAVAILABLE when this voter does not lead, or the change is refused
   */
  async change(change: Change): Promise<void> {
    this.#role.refuseIfEnded();
    await this.#waiting.call({ kind: 'change', change });
  }

  /** Transfers leadership as `successorOf` chooses. Waits up to an election timeout for this one to step down. */
  async handOver(among?: readonly string[]): Promise<void> {
    const { state } = this.#runner;
    const next = successorOf(state, among);
    if (next === null) return;
    this.#runner.take({ kind: 'transfer', to: next });
    await this.#awaitStepDown(state.limits.electionTicks * this.#tickMs);
  }

  async close(): Promise<void> {
    if (this.role.kind === 'closed') return this.#store.close();
    if (this.role.kind !== 'failed') {
      await this.#atMost(CLOSE_MS, this.#waiting.idle());
      await this.handOver();
      this.#role.become({ kind: 'closed' });
    }
    this.#end('the log is closed');
    await this.#store.close();
  }

  get #tickMs(): number {
    return this.#options.tickMs ?? TICK_MS;
  }

  #awaitStepDown(ms: number): Promise<void> {
    const { promise, resolve } = Promise.withResolvers<void>();
    const stop = this.onRole((role) => {
      if (role.kind !== 'leader') resolve();
    });
    return this.#atMost(ms, promise).finally(stop);
  }

  /** Resolves with `work`, or after `ms`. */
  #atMost(ms: number, work: Promise<void>): Promise<void> {
    const { promise, resolve } = Promise.withResolvers<void>();
    const timer = this.#options.clock.timer(ms, resolve);
    return Promise.race([work, promise]).finally(() => timer.cancel());
  }

  #ask(id: number, request: PendingRequest): void {
    switch (request.kind) {
      case 'decide':
        return this.#runner.take({ kind: 'propose', id, data: request.data });
      case 'read':
        return this.#runner.take({ kind: 'read', id });
      case 'change':
        return this.#runner.take({ kind: 'change', id, change: request.change });
    }
  }

  /** Advances Raft by one tick. After a long pause, a leader also gets the ticks of an election timeout (4). */
  #tick(): void {
    const { clock } = this.#options;
    const { role, limits } = this.#runner.state;
    const longestTimeoutTicks = 2 * limits.electionTicks;
    const grace = this.#grace();
    const awaitedTicks = longestTimeoutTicks + (grace.get(this.id) ?? 0);
    const wasPaused = clock.now() - this.#tickedAt > awaitedTicks * this.#tickMs;
    this.#tickedAt = clock.now();
    this.#timer = clock.timer(this.#tickMs, () => this.#tick());
    if (wasPaused && role.kind === 'leader') {
      for (let n = 0; n < longestTimeoutTicks; n++) this.#runner.take({ kind: 'tick' });
    }
    this.#ticks += 1;
    if (this.#beginRefused) this.#proposedTerm = 0; // `#stepped` then proposes it again
    this.#beginRefused = false;
    this.#runner.take({ kind: 'tick', grace });
    if (this.#runner.state.leader !== null) this.#waiting.askAgain();
    if (this.#ticks % KEEPER_TICKS === 0) this.#adjustMembership();
  }

  #grace(): Grace {
    const grace = new Map<string, number>();
    for (const { id, address } of this.members) {
      grace.set(id, Math.ceil((this.#patience.get(address) ?? 0) / this.#tickMs));
    }
    return grace;
  }

  /** On the leader, proposes the next membership change that the roster calls for. */
  #adjustMembership(): void {
    if (this.role.kind !== 'leader') return;
    const change = this.#roster.wantedChange(this.#runner.state);
    if (change === null) return;
    this.#options.log.info('changing the Raft membership', { kind: change.kind, voter: change.id });
    // If Raft refuses the change, the next periodic check proposes it again.
    this.#runner.take({ kind: 'change', id: MEMBERSHIP_REQUEST_ID, change });
  }

  /** Passes another voter's message to Raft. @throws Fault WIRE_INVALID for any other message */
  #receive(connection: Connection, message: Message): void {
    if (!isRaft(message) || connection.remote.role !== 'node') {
      throw fault('WIRE_INVALID', { problem: `${message.kind} is an unexpected message` });
    }
    checkMessage(message);
    this.#links.heard(message.from, connection);
    this.#runner.take({ kind: 'message', message });
  }

  /** The callbacks through which Raft acts. */
  #owner(): Owner {
    return {
      apply: (entry) => this.#apply(entry),
      restore: (from) => this.#restore(from),
      snapshot: () => snapshot(this.#state),
      answer: (answer) => this.#answer(answer),
      send: (message) => this.#send(message),
      stepped: () => this.#stepped(),
      failed: (error) => this.#fail(error),
    };
  }

  /** Applies an entry that a quorum has committed and that is durable here (1). */
  #apply({ index, term, type, data }: Entry): void {
    const done: Done = { index, term, outcome: null };
    if (type !== 'command') {
      this.#waiting.applied(done);
      // Propose the next change at once, because the nodes of a new cluster all join at the same time.
      if (type === 'members') this.#adjustMembership();
      return;
    }
    const command = readCommand(data, this.#options.dir);
    const { state, outcome } = apply(this.#state, command);
    this.#state = state;
    if (command.kind === 'term-begin' && command.term === this.#proposedTerm) {
      this.#ledTerm = command.term;
    }
    const applied: Applied = { index: state.index, command, outcome, state };
    for (const listener of [...this.#listeners]) listener(applied);
    this.#waiting.applied({ ...done, outcome });
  }

  #restore({ data, index }: Snapshot): void {
    this.#state = data.length === 0 ? emptyState : restore(data);
    this.#options.log.info('control state restored', { index, entries: this.#state.index });
    for (const listener of [...this.#restoreListeners]) listener(this.#state);
    // The first restore happens in the constructor, before `#runner` is set.
    this.#waiting.restored(index);
  }

  #answer(answer: Answer): void {
    if (answer.id === TERM_BEGIN_REQUEST_ID) this.#beginRefused = answer.kind === 'refused';
    else this.#waiting.answered(answer);
  }

  #send(message: RaftMessage): void {
    const member = memberOf(this.members, message.to);
    if (member !== null) this.#links.send(member, message);
    else this.#links.answer(message.to, message);
  }

  /** Updates the links and the role after a Raft step. An elected voter leads once `term-begin` is applied (2). */
  #stepped(): void {
    const { state } = this.#runner;
    const { term, leader, log } = state;
    if (this.#linkedMembersIndex !== log.membersIndex) {
      this.#linkedMembersIndex = log.membersIndex;
      this.#links.keepOnly(new Set(log.members.map(({ id }) => id)));
    }
    if (state.role.kind === 'leader') {
      if (this.#proposedTerm < term) this.#beginTerm(term);
      if (this.#ledTerm === term) return this.#setRole({ kind: 'leader', term });
    }
    const isLedByOther = leader !== null && leader !== this.id;
    const member = isLedByOther ? memberOf(this.members, leader) : null;
    this.#setRole({ kind: 'follower', term, leader: member?.address ?? null });
  }

  #beginTerm(term: number): void {
    this.#proposedTerm = term;
    const command: Command = { kind: 'term-begin', term, at: this.#options.clock.wall() };
    this.#runner.take({ kind: 'propose', id: TERM_BEGIN_REQUEST_ID, data: encodeCbor(command) });
  }

  /** Adopts `role` and notifies the listeners, unless it is unchanged. */
  #setRole(role: Role): void {
    if (!this.#role.isChange(role)) return;
    if (role.kind !== this.role.kind) {
      const { log } = this.#options;
      log.info(`this voter is now ${role.kind}`, { voter: this.id, term: this.newestTerm });
    }
    this.#role.become(role);
  }

  /** Stops this voter for good at the first disk failure (5). */
  #fail(error: unknown): void {
    if (this.#role.hasEnded) return;
    this.#options.log.error('the control log failed', { reason: reasonOf(error) });
    this.#role.become({ kind: 'failed', reason: error });
    this.#end('the log has failed', error);
  }

  #end(reason: string, cause?: unknown): void {
    this.#runner.end();
    this.#timer?.cancel();
    this.#links.close();
    this.#waiting.failAll(reason, cause);
  }
}
