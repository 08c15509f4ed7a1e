/**
 * What this node believes: claims go in, events and news come out.
 *
 * Invariants
 *   L1  A claim that is not higher than what is known (claim.ts C1) changes nothing; the one
 *       exception is another accuser of a suspicion that stands, which confirms it.
 *   L2  What changes the table is passed on, once per change, and is an event at once.
 *   L3  A claim against this node is refuted in a higher incarnation, unless it is leaving.
 *   L4  A suspicion ends with a refutation, a death, or its time; the time shrinks with each
 *       confirmation by another first-hand accuser, of whom at most `wanted` count.
 *   L5  Who is gone stays in the table for `tombstoneMs`, so that older news of its life is refused.
 *   L6  A node that two others suspect is not waited for as somebody who could confirm: of six nodes
 *       three may die at once, and only two of the living can confirm what the third found.
 *   L7  A suspicion lasts at least `deadAfterMs`: this node's or the suspect's, whichever is longer. The
 *       first node to give up decides for all, so the suspect's own value must count everywhere.
 */
import type { Claim, Status } from './claim.ts';
import type { CoreContext } from './core-context.ts';
import type { DeathCause } from './effects.ts';
import { MEMBERS_MAX } from './limits.ts';
import { unpackLoad } from './load.ts';
import { Member } from './member.ts';
import { suspicionSpan } from './rules.ts';

/** First-hand accusers of a suspicion that is more than the opinion of one slow node. */
const CONFIRMED = 2;

export class ClaimProcessor {
  readonly #context: CoreContext;
  /** set once this node leaves: then nothing is refuted (L3) */
  leaving = false;

  constructor(context: CoreContext) {
    this.#context = context;
  }

  /** Takes in what another node says. With `quietly`, others are not told of new members. */
  applyClaim(claim: Claim, quietly = false): void {
    const { self, table, rules } = this.#context;
    if (claim.address === self.address) return this.#hearOfSelf(claim);
    const member = table.at(claim.address);
    if (member === undefined) return this.#meet(claim, quietly);
    if (!rules.supersedes(claim, asStanding(member))) return this.#confirm(member, claim);
    if (claim.boot !== member.boot) return this.#supersede(member, claim, quietly);
    member.incarnation = claim.incarnation;
    this.#become(member, claim.status, claim.by, 'told');
    this.#context.news.push(claim, claim.status === 'alive');
  }

  /** This node's own detector finds that `member` does not answer. */
  suspect(member: Member): void {
    if (!member.isLive) return;
    const { key, mode } = this.#context;
    if (!mode.suspicion) return this.#declareDead(member);
    const { address, boot, incarnation } = member;
    this.applyClaim({ address, boot, incarnation, status: 'suspect', by: key });
  }

  /**
   * Suspects a node that should be running but has not been heard of. Its incarnation is 0, so any
   * packet from its address takes precedence.
   */
  expect({ address, boot }: Pick<Claim, 'address' | 'boot'>): void {
    const { self, table, key, now } = this.#context;
    const isKnown = address === self.address || table.at(address) !== undefined;
    if (isKnown || table.size >= MEMBERS_MAX) return;
    const member = new Member({ address, boot, incarnation: 0 }, now);
    table.add(member);
    this.#revive(member);
    this.#suspect(member, key);
    this.#context.news.push(member.claim());
  }

  /** The time of a suspicion is over. */
  suspicionOver(member: Member): void {
    if (member.standing.kind === 'suspect') this.#declareDead(member);
  }

  /** Gives a suspect `delayMs` from now. */
  prolong(member: Member, delayMs: number): void {
    const { standing } = member;
    if (standing.kind !== 'suspect') return;
    standing.end.cancelled = true;
    standing.end = this.#context.in(delayMs, { kind: 'suspicion-end', member });
  }

  /** Forgets a member that has been gone for long (L5). */
  forget(member: Member): void {
    this.#context.table.remove(member);
  }

  #declareDead(member: Member): void {
    this.#become(member, 'dead', 0, 'unanswered');
    this.#context.news.push(member.claim());
  }

  #meet(claim: Claim, quietly: boolean): void {
    const { table, order, random, news, now } = this.#context;
    if (table.size >= MEMBERS_MAX) return;
    const member = new Member(claim, now);
    table.add(member);
    if (claim.status === 'dead' || claim.status === 'left') return this.#bury(member, claim.status);
    table.setLive(member, true);
    order.added(member, random);
    this.#context.event({ kind: 'joined', node: refOf(member) });
    if (claim.status === 'suspect') this.#suspect(member, claim.by);
    if (!quietly) news.push(claim);
  }

  #hearOfSelf(claim: Claim): void {
    const context = this.#context;
    const { self, rules } = context;
    if (this.leaving) return;
    const own = { ...self, status: 'alive' as const };
    const isPredecessor = claim.boot !== self.boot;
    const same = claim.boot === self.boot && claim.status === 'alive';
    if (same && claim.incarnation <= self.incarnation) return;
    if (!rules.supersedes(claim, own) && !(isPredecessor && claim.incarnation >= self.incarnation))
      return;
    const incarnation = rules.refutation(self.incarnation, claim.incarnation);
    context.self = { ...self, incarnation };
    context.news.push(context.claim(), true);
    if (isPredecessor) return;
    context.health.change(1);
    context.event({ kind: 'refuted', node: context.self, accused: claim.status });
  }

  /** Another first-hand accuser of the same suspicion (L4). */
  #confirm(member: Member, claim: Claim): void {
    const { standing } = member;
    if (standing.kind !== 'suspect' || claim.status !== 'suspect') return;
    if (claim.incarnation !== member.incarnation || claim.boot !== member.boot) return;
    const { accusers } = standing;
    const { wanted } = this.#span(member);
    if (accusers.length > wanted || accusers.includes(claim.by)) return;
    accusers.push(claim.by);
    this.#context.news.push(claim);
    this.#plan(member);
    if (accusers.length !== CONFIRMED) return;
    // stop waiting for this member to confirm other suspicions (L6)
    for (const other of this.#context.table.live) if (other !== member) this.#plan(other);
  }

  /** Ends the suspicion of `member` when its time is over, by those who confirm it. */
  #plan(member: Member): void {
    const { standing } = member;
    if (standing.kind !== 'suspect') return;
    const span = this.#suspicionMs(member, standing.accusers.length);
    this.prolong(member, standing.since + span - this.#context.now);
  }

  /** A node that was started again takes the address of its predecessor. */
  #supersede(member: Member, claim: Claim, quietly: boolean): void {
    const { table, news } = this.#context;
    if (member.isLive)
      this.#context.event({ kind: 'dead', node: refOf(member), cause: 'superseded' });
    this.#cancelTimers(member);
    table.remove(member);
    news.drop(member.address);
    this.#meet(claim, quietly);
  }

  #become(member: Member, status: Status, by: number, cause: DeathCause): void {
    const was = member.standing.kind;
    this.#cancelTimers(member);
    if (status === 'dead' || status === 'left') {
      this.#bury(member, status);
      // Who was dead already and is now known to have left, left: that is no second end.
      const node = refOf(member);
      if (was === 'dead' || was === 'left') return;
      if (status === 'left') return this.#context.event({ kind: 'left', node });
      return this.#context.event({ kind: 'dead', node, cause });
    }
    this.#revive(member);
    if (was !== 'alive' && (status === 'alive' || was !== 'suspect'))
      this.#context.event({ kind: 'alive', node: refOf(member), was });
    if (status === 'suspect') this.#suspect(member, by);
  }

  #revive(member: Member): void {
    const { table, order, random, now } = this.#context;
    member.standing = { kind: 'alive' };
    if (member.place >= 0) return;
    member.heardAt = now;
    table.setLive(member, true);
    order.added(member, random);
  }

  #suspect(member: Member, by: number): void {
    const context = this.#context;
    const end = context.in(this.#suspicionMs(member, 1), { kind: 'suspicion-end', member });
    member.standing = { kind: 'suspect', since: context.now, accusers: [by], end };
    context.event({ kind: 'suspected', node: refOf(member), by, first: by === context.key });
  }

  #bury(member: Member, kind: 'dead' | 'left'): void {
    const { table, config, now } = this.#context;
    table.setLive(member, false);
    const forget = this.#context.in(config.tombstoneMs, { kind: 'forget', member });
    member.standing = { kind, since: now, forget };
  }

  /** Ends what belongs to the member's standing. */
  #cancelTimers({ standing }: Member): void {
    if (standing.kind === 'suspect') standing.end.cancelled = true;
    if (standing.kind === 'dead' || standing.kind === 'left') standing.forget.cancelled = true;
  }

  /** The suspicion timeout, without waiting for nodes that are themselves suspected (L6). */
  #span(member: Member): ReturnType<typeof suspicionSpan> {
    const { config, count, table } = this.#context;
    const silenced = table.live.filter((other) => other !== member && isConfirmed(other));
    return suspicionSpan(config, count, silenced.length);
  }

  #suspicionMs(member: Member, accusers: number): number {
    const { rules, config } = this.#context;
    const asked = member.load === null ? 0 : unpackLoad(member.load.figures).deadAfterMs;
    const patienceMs = rules.patienceMs(config.deadAfterMs, asked); // L7
    return Math.max(patienceMs, rules.suspicionMs(this.#span(member), accusers - 1));
  }
}

function isConfirmed({ standing }: Member): boolean {
  return standing.kind === 'suspect' && standing.accusers.length >= CONFIRMED;
}

function asStanding(member: Member): Pick<Claim, 'boot' | 'incarnation' | 'status'> {
  return { boot: member.boot, incarnation: member.incarnation, status: member.status };
}

function refOf({
  address,
  boot,
  incarnation,
}: Member): Pick<Claim, 'address' | 'boot' | 'incarnation'> {
  return { address, boot, incarnation };
}
