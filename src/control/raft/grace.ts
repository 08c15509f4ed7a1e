/**
 * Stretches Raft's timeouts for voters that may be stalled rather than dead.
 *
 * Each tick says how long the failure detector would wait for each voter. That is its *grace*. It only delays
 * elections, so safety does not depend on it, and voters need not agree on it.
 *
 * G1 A follower waits out the grace of a silent leader. The random part of its timeout comes afterwards, so followers
 *    do not campaign at the same moment when the failure detector ends the grace early.
 * G2 A leader counts a silent voter towards its quorum for that voter's grace.
 * G3 Each term without a leader doubles the timeout, up to this voter's own grace. Otherwise no election would
 *    ever end in time on disks that sync more slowly than the timeout.
 * G4 A leader that asks for votes has stepped down or restarted, and so has no grace.
 */
import type { RaftState } from './state.ts';
import type { Grace } from './types.ts';

export const NO_GRACE: Grace = new Map();

/** Counts one tick of silence at a voter that does not lead (G1, G3). */
export function countSilence(state: RaftState, grace: Grace): void {
  const { electionTicks } = state.limits;
  const isAboutToDoubt = state.silent === electionTicks - 1;
  const hasGraceLeft = electionTicks + state.excused < timeoutTicks(state, grace);
  if (isAboutToDoubt && hasGraceLeft) state.excused += 1;
  else state.silent += 1;
}

function timeoutTicks(state: RaftState, grace: Grace): number {
  const { id, leader, limits, rules } = state;
  if (leader !== null) return rules.graceOfLeader(grace.get(leader) ?? 0);
  const failedTerms = state.term - state.ledTerm;
  return Math.min(grace.get(id) ?? 0, rules.backoffTicks(limits.electionTicks, failedTerms));
}

/** Whether a leader still counts on voter `id`, which has missed `checks` checks of the quorum (G2). */
export function isExcused(state: RaftState, grace: Grace, id: string, checks: number): boolean {
  return checks * state.limits.electionTicks < state.rules.graceOfVoter(grace.get(id) ?? 0);
}
