/**
 * The release of each member. It is requested once per process, when the member appears, so that
 * listing the members never waits for another node.
 */

import { askVersion } from '../../api/index.ts';
import { type Logger, reasonOf, releaseName } from '../../core/index.ts';
import type { MembershipDriver } from '../../membership/index.ts';
import { askNode, type NodeAsker } from '../ask-node.ts';

const ANSWER_MS = 5000;

export interface MemberReleasesOptions extends Pick<NodeAsker, 'transport' | 'clock'> {
  readonly membership: MembershipDriver;
  readonly log: Logger;
}

export class MemberReleases {
  readonly #options: MemberReleasesOptions;
  /** By member id; null while the request is under way. */
  readonly #releases = new Map<string, string | null>();
  readonly #over = new AbortController();
  readonly #unsubscribe: () => void;

  constructor(options: MemberReleasesOptions) {
    this.#options = options;
    this.#releases.set(options.membership.self.id, releaseName());
    this.#unsubscribe = options.membership.subscribe(({ kind }) => {
      if (kind === 'joined' || kind === 'alive') this.refresh();
    });
    this.refresh();
  }

  /** Null until the member has answered. */
  of(id: string): string | null {
    return this.#releases.get(id) ?? null;
  }

  /** Asks the live members whose release is unknown, and forgets those that are no longer listed. */
  refresh(): void {
    const members = new Map(this.#options.membership.members().map((each) => [each.id, each]));
    for (const id of this.#releases.keys()) if (!members.has(id)) this.#releases.delete(id);
    for (const { id, address, status } of members.values()) {
      if (status === 'alive' && !this.#releases.has(id)) void this.#ask(id, address);
    }
  }

  close(): void {
    this.#unsubscribe();
    this.#over.abort();
  }

  async #ask(id: string, address: string): Promise<void> {
    const { transport, clock, log } = this.#options;
    const asker = { transport, clock, answerMs: ANSWER_MS, over: this.#over.signal };
    this.#releases.set(id, null);
    try {
      this.#releases.set(id, (await askNode(asker, address, askVersion)).release);
    } catch (error) {
      this.#releases.delete(id);
      log.debug('cannot get the version of a member', { node: id, reason: reasonOf(error) });
    }
  }
}
