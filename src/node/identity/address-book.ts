/** The addresses at which a cluster has had nodes, kept in `peers.json`. */
import { type Logger, reasonOf } from '../../core/index.ts';
import type { Peers } from './peers-file.ts';

/** Addresses without a node that are kept. The leader calls each of them four times a second. */
const ABSENT_MAX = 32;

export class AddressBook {
  readonly #write: (peers: Peers) => Promise<void>;
  readonly #log: Logger;
  #peers: Peers;
  #saved: Peers;
  #saving: Promise<void> | null = null;
  #hasWarned = false;

  constructor(peers: Peers, write: (peers: Peers) => Promise<void>, log: Logger) {
    this.#peers = peers;
    this.#saved = peers;
    this.#write = write;
    this.#log = log;
  }

  get addresses(): readonly string[] {
    return this.#peers.addresses;
  }

  get displacedBy(): Peers['displacedBy'] {
    return this.#peers.displacedBy;
  }

  update(change: Partial<Peers>): void {
    this.#peers = { ...this.#peers, ...change };
  }

  /** Adds the addresses that another node of the cluster knows. */
  merge(addresses: readonly string[]): void {
    const added = addresses.filter((address) => !this.addresses.includes(address));
    if (added.length > 0) this.update({ addresses: [...added, ...this.addresses] });
  }

  /** Adds the addresses of the current nodes. A new one may displace the longest absent. */
  noteCurrent(current: readonly string[]): void {
    if (current.every((address) => this.addresses.includes(address))) return;
    const absent = this.addresses.filter((address) => !current.includes(address));
    this.update({ addresses: [...absent.slice(-ABSENT_MAX), ...new Set(current)] });
  }

  /** Writes any changes. A failure is logged, and the next call tries again. */
  save(): Promise<void> {
    this.#saving ??= this.#writeChanges().finally(() => {
      this.#saving = null;
    });
    return this.#saving;
  }

  async #writeChanges(): Promise<void> {
    try {
      while (this.#saved !== this.#peers) {
        const peers = this.#peers;
        await this.#write(peers);
        this.#saved = peers;
        this.#hasWarned = false;
      }
    } catch (error) {
      const level = this.#hasWarned ? 'debug' : 'warn';
      this.#log[level]('cannot store the addresses of the nodes', { reason: reasonOf(error) });
      this.#hasWarned = true;
    }
  }
}
