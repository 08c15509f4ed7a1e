/**
 * Where the page gets its data: a node in this process, any node of a cluster, or the owner of a data directory.
 *
 *   P1  A connection stays open between two questions, and the next node is asked when one dies.
 *       A run asks the node in its own process.
 *   P2  A data directory without an owner is opened briefly, as `rainstorm jobs` does. It is not opened again
 *       until another process has used it.
 */

import type { ClusterService, Service } from '../api/index.ts';
import { type Clock, fault, isFault, sleep } from '../core/index.ts';
import {
  type ClusterNode,
  isFreeSoon,
  isLocal,
  type NodeAddresses,
  type NodeSupervisor,
  ownersSoFar,
  type ReachedNode,
  reachNode,
  reachService,
  serviceHere,
} from '../node/index.ts';
import { dataDir, freeBytes } from '../storage/index.ts';

/** So long a page that was opened at once waits for its run. */
const START_MS = 5000;
const RETRY_MS = 50;

export interface Answering {
  readonly service: Service;
  /** Null without a cluster. */
  readonly cluster: ClusterService | null;
  /** Its display name. */
  readonly name: string;
}

export interface Place {
  /** Each answer is of the same node. */
  readonly isOneNode: boolean;
  /** @throws what the node answers, and PEER_UNREACHABLE when none does */
  ask<T>(body: (node: Answering) => Promise<T>): Promise<T>;
  /** A number that stays the same only while all answers do; null while they may change at any time. */
  revision(): Promise<number | null>;
  /** Bytes that are free where the only copy is; null where that is not known. */
  diskFree(): Promise<number | null>;
  /** The run that was asked has ended. */
  finish(): void;
  close(): void;
}

/** A node of a cluster, in this process. */
export function nodePlace(node: ClusterNode): Place {
  return supervisedPlace({ node });
}

/** The current boot of a node in this process. While it is offline, `ask` rejects with the cause. */
export function supervisedPlace(supervisor: Pick<NodeSupervisor, 'node'>): Place {
  const ask: Place['ask'] = async (body) => {
    const { node } = supervisor;
    return body({ service: node.service, cluster: node, name: node.address });
  };
  return { isOneNode: true, ask, ...always, close: () => undefined };
}

/** Where others may change things at any time. */
const always = {
  revision: async () => null,
  diskFree: async () => null,
  finish: () => undefined,
};

/** After these the next node may know more. */
const losses = [
  'PEER_LOST',
  'PEER_CLOSED',
  'PEER_SILENT',
  'PEER_UNREACHABLE',
  'LOG_CLOSED',
  'DATA_DIR_LOCKED',
  'NODE_NOT_RUNNING',
] as const;

function isLoss(error: unknown): boolean {
  return losses.some((code) => isFault(error, code));
}

/** Any node of a cluster. */
export class ClusterPlace implements Place {
  readonly #target: NodeAddresses;
  /** The nodes of the cluster, once one of them has listed them. */
  #known: readonly string[] = [];
  #link: Promise<ReachedNode & { readonly name: string }> | null = null;
  /** The node that answered until it was lost: the others are tried first. */
  #lost: string | null = null;
  readonly isOneNode = false;
  readonly revision = always.revision;
  readonly diskFree = always.diskFree;
  readonly finish = always.finish;

  constructor(target: NodeAddresses) {
    this.#target = target;
  }

  /** Reuses the open connection, and tries the next node if it is lost (P1). */
  async ask<T>(body: (node: Answering) => Promise<T>): Promise<T> {
    for (let isAgain = false; ; isAgain = true) {
      const link = this.#link ?? this.#reach();
      this.#link = link;
      try {
        return await body(await link);
      } catch (error) {
        if (!isLoss(error)) throw error;
        this.#lost = await link.then(
          ({ name }) => name,
          () => null,
        );
        if (this.#link === link) this.close();
        if (isAgain) throw error;
      }
    }
  }

  close(): void {
    this.#link?.then(({ close }) => close()).catch(() => undefined); // there was none to close
    this.#link = null;
  }

  async #reach(): Promise<ReachedNode & { readonly name: string }> {
    const { addresses, keyFile } = this.#target;
    const known = [...new Set([...addresses, ...this.#known])];
    const all = known.toSorted((a, b) => Number(a === this.#lost) - Number(b === this.#lost));
    const reached = await reachNode({ addresses: all, keyFile });
    const members = await reached.cluster.members();
    const name = members.find(({ isSelf }) => isSelf)?.address ?? all[0];
    // a socket of this machine opens one node, and no other without the key
    const isNetwork = addresses.every((address) => !address.startsWith('unix:'));
    const living = members.filter(({ status }) => status === 'alive');
    if (isNetwork) this.#known = living.map(({ address }) => address);
    return { ...reached, name };
  }
}

/** The data directory of a machine without a cluster. */
export class DataPlace implements Place {
  readonly isOneNode = true;
  readonly #dir: string;
  readonly #clock: Clock;
  #mayOpen: boolean;
  #link: Service | null = null;
  /** Ends when the directory was given back (P2). */
  #turn: Promise<unknown> = Promise.resolve();
  /** How many of the directory's owners were this object, which changes nothing. */
  #ownVisits = 0;
  /** An owner may change things after its last answer. */
  #ownersLost = 0;

  /** @param mayOpen false: it is asked only while a run has it */
  constructor(dir: string, mayOpen: boolean, clock: Clock) {
    this.#clock = clock;
    this.#dir = dir;
    this.#mayOpen = mayOpen;
  }

  ask<T>(body: (node: Answering) => Promise<T>): Promise<T> {
    if (!this.#mayOpen || this.#link !== null) return this.#askOnce(body);
    const answered = this.#turn.then(() => this.#askOnce(body));
    this.#turn = answered.catch(() => undefined); // the caller gets the error
    return answered;
  }

  finish(): void {
    this.#mayOpen = true;
  }

  /** It grows whenever another process takes the directory, or leaves it while it is asked. */
  async revision(): Promise<number | null> {
    await this.#turn;
    const owners = (await ownersSoFar(this.#dir)) - this.#ownVisits;
    const isResting = this.#link === null && this.#runHere === null;
    return isResting && (await isFreeSoon(this.#dir)) ? owners + this.#ownersLost : null;
  }

  diskFree(): Promise<number | null> {
    return freeBytes(dataDir(this.#dir).root);
  }

  close(): void {
    if (this.#link !== null) this.#ownersLost += 1;
    void this.#link?.close();
    this.#link = null;
  }

  /** The node of the run in this process; one that was opened here to look is closed at any moment. */
  get #runHere(): Service | null {
    return this.#mayOpen ? null : serviceHere(this.#dir);
  }

  /** The run that is to be asked may not have begun yet, or its job goes on in another process. */
  async #askOnce<T>(body: (node: Answering) => Promise<T>): Promise<T> {
    const clock = this.#clock;
    const deadline = clock.now() + (this.#mayOpen ? 0 : START_MS);
    for (let isAgain = false; ; isAgain = true) {
      try {
        const service = this.#runHere ?? this.#link ?? (await this.#reach());
        return await this.#askAt(service, body);
      } catch (error) {
        if (!isLoss(error)) throw error;
        this.close();
        if (isAgain && clock.now() >= deadline) throw error;
        await sleep(clock, RETRY_MS);
      }
    }
  }

  async #askAt<T>(service: Service, body: (node: Answering) => Promise<T>): Promise<T> {
    const answering = { service, cluster: null, name: 'this machine' };
    if (!isLocal(service)) this.#link = service;
    if (this.#link === service || this.#runHere === service) return body(answering);
    this.#ownVisits += 1;
    try {
      return await body(answering);
    } finally {
      await service.close();
    }
  }

  async #reach(): Promise<Service> {
    if (!this.#mayOpen && (await isFreeSoon(this.#dir))) {
      throw fault('NODE_NOT_RUNNING', { dir: this.#dir });
    }
    return reachService(this.#dir, { make: false, idle: true });
  }
}
