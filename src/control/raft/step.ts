/**
 * The entry point of the Raft state machine. It dispatches one input, such as a tick, a message or
 * a proposal, and returns the effects to carry out. A `Turn` holds the state and collects the
 * effects.
 *
 * 1. `step` is the only way a state changes, and depends on nothing but its arguments (the state's
 *    `Random` included): the same inputs give the same effects.
 * 2. A message with a higher term makes this voter a follower, unless it is part of a pre-vote. One
 *    with a lower term is refused or ignored.
 * 3. Messages for another voter, as after a change of address, are ignored.
 */
import { assert } from '../../core/index.ts';
import type { LogAppend, LogSnapshot } from '../../wire/index.ts';
import {
  campaign,
  countOwnVote,
  heardLeader,
  onTimeoutNow,
  onVote,
  onVoteRequest,
  refuseVote,
} from './election.ts';
import { follow } from './follow.ts';
import { countSilence, NO_GRACE } from './grace.ts';
import { isVoter, votersOf } from './members.ts';
import { probe } from './progress.ts';
import { change, onPropose, onProposeReply, propose, refuseProposal, transfer } from './propose.ts';
import { onReadIndex, onReadIndexReply, read, refuseRead } from './reads.ts';
import { onAppend, refuseAppend } from './receive.ts';
import { onSnapshot } from './receive-snapshot.ts';
import { advance, onAppendReply, tickLeader } from './replicate.ts';
import { sendTo } from './send-log.ts';
import { onSnapshotAck } from './send-snapshot.ts';
import type { RaftState } from './state.ts';
import { persisted, Turn } from './turn.ts';
import type { Effects, Grace, Input, RaftMessage } from './types.ts';

/** Changes `state` in place. The caller carries out the effects in the order given by `Effects`. */
export function step(state: RaftState, input: Input): Effects {
  const turn = new Turn(state);
  dispatch(turn, input);
  return turn.effects();
}

function dispatch(turn: Turn, input: Input): void {
  const { state } = turn;
  switch (input.kind) {
    case 'tick':
      return tick(turn, input.grace ?? NO_GRACE);
    case 'message':
      return receive(turn, input.message);
    case 'persisted':
      return onPersisted(turn, input.seq);
    case 'propose':
      return propose(turn, input.id, input.data);
    case 'change':
      return change(turn, input.id, input.change);
    case 'read':
      return read(turn, input.id);
    case 'transfer':
      return transfer(turn, input.to);
    case 'campaign':
      return campaign(turn);
    case 'compact':
      return state.log.compact(input.index, input.data, state.limits.keepEntries);
    case 'unreachable':
      return onUnreachable(turn, input.id);
  }
}

function tick(turn: Turn, grace: Grace): void {
  const { state } = turn;
  expireForwarded(turn, grace);
  if (state.role.kind === 'leader') return tickLeader(turn, grace);
  countSilence(state, grace);
  const hasTimedOut = state.silent > state.patience;
  // A sole voter has no leader to wait for.
  const isSoleVoter =
    votersOf(state.log.members).length === 1 && isVoter(state.log.members, state.id);
  if (hasTimedOut || (isSoleVoter && state.role.kind === 'follower')) campaign(turn);
}

/** Gives up on requests that were forwarded to the leader and not answered in time. */
function expireForwarded(turn: Turn, grace: Grace): void {
  const { forwarded, limits, leader } = turn.state;
  const graceTicks = leader === null ? 0 : (grace.get(leader) ?? 0);
  for (const [id, ticks] of forwarded) {
    forwarded.set(id, ticks + 1);
    if (ticks < 2 * limits.electionTicks + graceTicks) continue;
    forwarded.delete(id);
    turn.answer({ kind: 'lost', id });
  }
}

function onPersisted(turn: Turn, seq: number): void {
  persisted(turn.state, seq);
  countOwnVote(turn);
  if (turn.state.role.kind === 'leader') advance(turn);
}

/** Appends to voter `id` may have been lost, so the leader probes for the end of its log again. */
function onUnreachable(turn: Turn, id: string): void {
  const { role } = turn.state;
  const progress = role.kind === 'leader' ? role.progress.get(id) : undefined;
  if (progress?.mode.kind === 'stream') probe(progress, progress.match + 1);
  if (progress?.mode.kind === 'probe') sendTo(turn, id, 'data');
}

function receive(turn: Turn, message: RaftMessage): void {
  const { state } = turn;
  if (message.to !== state.id) return;
  if (message.term < state.term) return onStaleMessage(turn, message);
  if (message.term > state.term && !mayBePreVote(message)) adoptTerm(turn, message);
  onMessage(turn, message);
}

/** Whether the message may be part of a pre-vote, whose higher term must not be adopted (2). */
function mayBePreVote(message: RaftMessage): boolean {
  if (message.kind === 'vote-request') return true; // `onVoteRequest` decides about its term
  return message.kind === 'vote' && message.pre && message.granted;
}

function adoptTerm(turn: Turn, message: RaftMessage): void {
  const isFromLeader = message.kind === 'log-append' || message.kind === 'log-snapshot';
  follow(turn, message.term, isFromLeader ? message.from : null);
}

function onStaleMessage(turn: Turn, message: RaftMessage): void {
  switch (message.kind) {
    case 'vote-request':
      return refuseVote(turn, message);
    case 'log-append':
    case 'log-snapshot':
      return refuseAppend(turn, message.from);
    case 'read-index':
      return refuseRead(turn, message);
    case 'log-propose':
      return refuseProposal(turn, message, 'no-leader');
    case 'log-propose-reply':
      return onProposeReply(turn, message);
    default:
      return;
  }
}

function onMessage(turn: Turn, message: RaftMessage): void {
  switch (message.kind) {
    case 'vote-request':
      return onVoteRequest(turn, message);
    case 'vote':
      return onVote(turn, message);
    case 'log-append':
      fromLeader(turn, message);
      return onAppend(turn, message);
    case 'log-snapshot':
      fromLeader(turn, message);
      return onSnapshot(turn, message);
    case 'log-append-reply':
      return onAppendReply(turn, message);
    case 'log-snapshot-ack':
      return onSnapshotAck(turn, message);
    case 'timeout-now':
      return onTimeoutNow(turn, message);
    case 'read-index':
      return onReadIndex(turn, message);
    case 'read-index-reply':
      return onReadIndexReply(turn, message);
    case 'log-propose':
      return onPropose(turn, message);
    case 'log-propose-reply':
      return onProposeReply(turn, message);
  }
}

function fromLeader(turn: Turn, message: LogAppend | LogSnapshot): void {
  assert(turn.state.role.kind !== 'leader', 'a term has one leader');
  heardLeader(turn, message);
}
