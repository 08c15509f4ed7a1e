/**
 * The leader's side of the log (section 5.3 of the paper): it handles replies, commits entries and checks
 * that it still has a quorum. `send-log.ts` does the sending.
 *
 * R1 An entry is decided when a quorum of the voters in force has it durable, the leader counted like
 *    any other, and it, or one behind it, is of the leader's own term.
 * R2 A message lost, doubled or late costs time only: whatever a reply says is true of the moment it
 *    was sent, and the next heartbeat finds what is missing.
 */
import type { LogAppendReply } from '../../wire/index.ts';
import { follow } from './follow.ts';
import { isExcused } from './grace.ts';
import { agree, isVoter, memberOf, quorumOf, votersOf } from './members.ts';
import { matched, newProgress, type Progress, probe, stream } from './progress.ts';
import { confirmReads, earlyReads } from './reads.ts';
import { broadcast, leading, sendTo, sizeOf } from './send-log.ts';
import type { Turn } from './turn.ts';
import type { Grace } from './types.ts';

/** Handles a reply, which may be late or a duplicate (R2). */
export function onAppendReply(t: Turn, reply: LogAppendReply): void {
  const { state } = t;
  const { role, log } = state;
  if (role.kind !== 'leader') return;
  const progress = role.progress.get(reply.from);
  if (progress === undefined) return;
  progress.silent = 0;
  progress.round = Math.max(progress.round, reply.round);
  if (reply.ok) accepted(t, progress, reply);
  else rejected(t, progress, reply);
  if (state.role !== role) return;
  confirmReads(t);
  if (role.transfer?.to === reply.from && progress.match === log.last) {
    t.send({ kind: 'timeout-now', to: reply.from, term: state.term });
  }
}

function accepted(t: Turn, progress: Progress, { from, index }: LogAppendReply): void {
  const { log } = t.state;
  const news = matched(progress, index);
  const { mode, match } = progress;
  const arrived =
    mode.kind === 'snapshot' &&
    (match >= mode.snapshot.index || (match > 0 && log.termAt(match) !== null));
  const placed = mode.kind === 'probe' || arrived;
  if (placed) stream(progress);
  // Whoever was being probed has not been told what is decided.
  if (!news || !advance(t)) sendTo(t, from, placed ? 'commit' : 'data');
}

function rejected(t: Turn, progress: Progress, reply: LogAppendReply): void {
  const { mode } = progress;
  const stale =
    mode.kind === 'snapshot' ||
    reply.index <= progress.match ||
    (mode.kind === 'probe' && reply.index !== progress.next - 1);
  if (stale) return;
  const { index } = t.state.log.lastBelow(reply.hintIndex, reply.hintTerm);
  probe(progress, Math.min(index, reply.index - 1) + 1);
  sendTo(t, reply.from, 'data');
}

/** Decides what a quorum has (R1); true when something was decided. */
export function advance(t: Turn): boolean {
  const { state } = t;
  const { log } = state;
  const { progress } = leading(t);
  const voters = votersOf(log.members);
  const matches = voters
    .map(({ id }) => (id === state.id ? log.stable : (progress.get(id)?.match ?? 0)))
    .sort((a, b) => b - a);
  const index = matches[quorumOf(log.members) - 1] ?? 0;
  if (index <= log.commit) return false;
  if (!state.rules.counts(log.termAt(index), state.term)) return false;
  decide(t, index);
  return true;
}

function decide(t: Turn, index: number): void {
  const { state } = t;
  const { log } = state;
  const role = leading(t);
  const before = log.commit;
  role.uncommitted -= sizeOf(log.range(before + 1, index));
  log.commit = index;
  broadcast(t, 'commit');
  if (role.begun > before && role.begun <= index) earlyReads(t);
  if (log.membersIndex > before && log.membersIndex <= index) completeMemberChange(t);
}

/** A change of members is decided: who has left hears no more, and a leader that left hands over. */
function completeMemberChange(t: Turn): void {
  const { state } = t;
  const { members } = state.log;
  const { progress } = leading(t);
  for (const id of [...progress.keys()]) if (memberOf(members, id) === null) progress.delete(id);
  if (isVoter(members, state.id)) return;
  const ready = votersOf(members)
    .map(({ id }) => ({ id, match: progress.get(id)?.match ?? 0 }))
    .sort((a, b) => b.match - a.match);
  if (ready.length > 0) t.send({ kind: 'timeout-now', to: ready[0].id, term: state.term });
  follow(t, state.term, null);
}

/** The members in force have changed: whoever is new is sent the log. */
export function followMembers(t: Turn): void {
  const { state } = t;
  const { progress } = leading(t);
  for (const { id } of state.log.members) {
    if (id === state.id || progress.has(id)) continue;
    progress.set(id, newProgress(state.log.last));
  }
}

/** Time passes for a leader: heartbeats, and whether a quorum is still there. */
export function tickLeader(t: Turn, grace: Grace): void {
  const { state } = t;
  const role = leading(t);
  const { heartbeatTicks, electionTicks } = state.limits;
  role.sinceHeartbeat += 1;
  role.sinceQuorum += 1;
  if (role.transfer !== null && ++role.transfer.ticks >= electionTicks) role.transfer = null;
  if (role.sinceQuorum >= electionTicks) {
    role.sinceQuorum = 0;
    if (!hasQuorum(t, grace)) return follow(t, state.term, null);
    for (const each of role.progress.values()) each.silent += 1;
  }
  if (role.sinceHeartbeat >= heartbeatTicks) {
    role.sinceHeartbeat = 0;
    broadcast(t, 'heartbeat');
  }
}

/** Whether a quorum has answered since the last check, or is excused. */
function hasQuorum(t: Turn, grace: Grace): boolean {
  const { state } = t;
  const { progress } = leading(t);
  return agree(state.log.members, (id) => {
    if (id === state.id) return true;
    const checks = progress.get(id)?.silent;
    return checks !== undefined && (checks === 0 || isExcused(state, grace, id, checks));
  });
}
