/** Stepping down: a voter in any role becomes a follower, and fails the requests it can no longer answer. */
import { become, type Leading, losePatience } from './state.ts';
import type { Turn } from './turn.ts';

/** Leaves whatever role it has; `leader` is null when it is not known. */
export function follow(t: Turn, term: number, leader: string | null): void {
  const { state } = t;
  if (state.role.kind === 'leader') abandon(t, state.role);
  if (term > state.term) {
    state.term = term;
    state.vote = null;
  }
  if (state.leader !== leader || state.role.kind !== 'follower') losePatience(state);
  if (state.leader !== leader) {
    for (const id of state.forwarded.keys()) t.answer({ kind: 'lost', id });
    state.forwarded.clear();
  }
  state.leader = leader;
  become(state, { kind: 'follower' });
}

/** Reads that the leader that is no more has promised an answer. */
function abandon(t: Turn, { reads, early }: Leading): void {
  const { state } = t;
  for (const { id, from } of [...reads, ...early]) {
    if (from === state.id) t.answer({ kind: 'lost', id });
    else t.send({ kind: 'read-index-reply', to: from, term: state.term, id, index: null });
  }
}
