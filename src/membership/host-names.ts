/**
 * Resolves the host names of members without making a datagram wait for DNS.
 *
 * Node.js runs only a few lookups at once, and the name of a stopped container can take seconds to fail. If each datagram
 * waited for a lookup of its own, those for live members would queue behind such names, and probes would time out.
 */

/** More names than a cluster has members; beyond it, the cache starts again. */
const HOSTS_MAX = 4096;

/** Rejects if the name has no address. */
export type Lookup = (host: string) => Promise<string>;

export class HostNames {
  readonly #lookup: Lookup;
  readonly #known = new Map<string, string>();
  readonly #pending = new Map<string, Promise<string | null>>();

  constructor(lookup: Lookup) {
    this.#lookup = lookup;
  }

  /** The last known address, which a lookup refreshes for later calls. Null if the name has never had one. */
  async resolve(host: string): Promise<string | null> {
    const refreshed = this.#pending.get(host) ?? this.#refresh(host);
    return this.#known.get(host) ?? refreshed;
  }

  #refresh(host: string): Promise<string | null> {
    const found = (address: string): string => {
      if (this.#known.size >= HOSTS_MAX) this.#known.clear();
      this.#known.set(host, address);
      return address;
    };
    // A name without an address is a member that cannot be reached, which the failure detector reports.
    const pending = this.#lookup(host)
      .then(found, () => null)
      .finally(() => this.#pending.delete(host));
    this.#pending.set(host, pending);
    return pending;
  }
}
