/**
 * The role of a voter as its process sees it, and those who listen for changes. Failed and closed
 * are final.
 */
import { fault } from '../core/index.ts';
import type { Role } from './control-log.ts';

export class VoterRole {
  readonly #listeners = new Set<(role: Role) => void>();
  #role: Role = { kind: 'follower', term: 0, leader: null };

  get current(): Role {
    return this.#role;
  }

  get hasEnded(): boolean {
    return this.#role.kind === 'failed' || this.#role.kind === 'closed';
  }

  refuseIfEnded(): void {
    if (this.hasEnded) throw fault('CONTROL_UNAVAILABLE', { reason: this.#role.kind });
  }

  subscribe(listener: (role: Role) => void): () => void {
    this.#listeners.add(listener);
    return () => this.#listeners.delete(listener);
  }

  /** Whether `role` differs from the current one. Always false once the voter has ended. */
  isChange(role: Role): boolean {
    return !this.hasEnded && !equal(this.#role, role);
  }

  become(role: Role): void {
    this.#role = role;
    for (const listener of [...this.#listeners]) listener(role);
  }
}

function equal(a: Role, b: Role): boolean {
  if (a.kind === 'leader') return b.kind === 'leader' && a.term === b.term;
  return (
    a.kind === 'follower' && b.kind === 'follower' && a.term === b.term && a.leader === b.leader
  );
}
