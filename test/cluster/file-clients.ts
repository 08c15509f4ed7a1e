/**
 * Clients that append to one file at once, each at a node of its own choice, and what may be said of
 * the file afterwards.
 *
 * 1. A client appends its lines one after the other. What was acknowledged must be there once; what
 *    failed may be there, once at most; a client's lines stand in the order in which it wrote them.
 * 2. A node that is stopped for long is silent: what it was asked for may have happened, and its
 *    client goes on, on another connection, when it does.
 * 3. From time to time a client reads the whole file at its node: everything acknowledged to it so
 *    far is there (read-my-writes).
 */

import type { FilePlaces, Service } from '../../src/api/index.ts';
import { isFault, sleep, systemClock } from '../../src/core/index.ts';
import { reachService } from '../../src/node/index.ts';
import { until } from '../helpers/poll.ts';
import { scaled } from '../helpers/soak.ts';
import { type ClusterProcess, LONG_MS } from './cluster.ts';

const COPIES = 3;

/** Appends between two looks at the whole file. */
const LOOK_EVERY = 10;
/** Between two appends of a client: without it, ten of them have all processors for as long as they live. */
const PAUSE_MS = scaled(250, 25);
const SLOW_PAUSE_MS = 10 * PAUSE_MS;

export class FileClient {
  readonly id: string;
  readonly acknowledged: number[] = [];
  readonly unknown: number[] = [];
  /** What was not as it must be. */
  readonly complaints: string[] = [];
  /** How often the file was read. */
  looks = 0;
  /** Why it ended before it was stopped. */
  failure: unknown = null;
  /** Appends seldom, while nothing is expected to happen. */
  isSlow = false;
  readonly #name: string;
  readonly #node: ClusterProcess;
  readonly #ended: Promise<void>;
  #lines = 0;
  #stopped = false;

  constructor(name: string, node: ClusterProcess, id: string) {
    this.id = id;
    this.#name = name;
    this.#node = node;
    this.#ended = this.#run().catch((error: unknown) => {
      this.failure = error;
    });
  }

  /** Ends after the append that is under way. */
  stop(): Promise<void> {
    this.#stopped = true;
    return this.#ended;
  }

  async #run(): Promise<void> {
    while (!this.#stopped) {
      try {
        await this.#talk();
      } catch (error) {
        if (!isSilence(error)) throw error;
      }
    }
  }

  async #talk(): Promise<void> {
    const service = await reachService(this.#node.data, { make: false });
    try {
      while (!this.#stopped) {
        const line = this.#lines++;
        await this.#append(service, line);
        if (line % LOOK_EVERY === LOOK_EVERY - 1) await this.#look(service);
        await sleep(systemClock, this.isSlow ? SLOW_PAUSE_MS : PAUSE_MS);
      }
    } finally {
      await service.close();
    }
  }

  async #append(service: Service, line: number): Promise<void> {
    try {
      await service.append(this.#name, Buffer.from(`${this.id} ${line}\n`));
      this.acknowledged.push(line);
    } catch (error) {
      const isKnown = !isSilence(error) && !isFault(error, 'FILES_UNREACHABLE');
      if (!isKnown) this.unknown.push(line);
      if (!isFault(error, 'FILES_UNREACHABLE')) throw error;
    }
  }

  async #look(service: Service): Promise<void> {
    const wanted = this.acknowledged.length;
    try {
      const text = await textOf(service.read(this.#name));
      this.looks += 1;
      this.complaints.push(...problemsOf(this, text, wanted));
    } catch (error) {
      if (!isFault(error, 'FILES_UNREACHABLE')) throw error;
    }
  }
}

/** A node that is stopped answers nobody. */
function isSilence(error: unknown): boolean {
  return isFault(error, 'PEER_SILENT') || isFault(error, 'PEER_UNREACHABLE');
}

/** What is wrong with `text`, as far as `client` can tell from its first `wanted` acknowledgements. */
export function problemsOf(client: FileClient, text: string, wanted: number): string[] {
  const prefix = `${client.id} `;
  const found = text
    .split('\n')
    .filter((line) => line.startsWith(prefix))
    .map((line) => Number(line.slice(prefix.length)));
  const problems: string[] = [];
  for (let i = 1; i < found.length; i++) {
    if (found[i] <= found[i - 1]) problems.push(`${client.id}: ${found[i]} after ${found[i - 1]}`);
  }
  const there = new Set(found);
  const missing = client.acknowledged.slice(0, wanted).filter((line) => !there.has(line));
  if (missing.length > 0) problems.push(`${client.id}: ${missing.join(', ')} are missing`);
  return problems;
}

export async function textOf(pieces: AsyncIterable<Uint8Array>): Promise<string> {
  const all: Uint8Array[] = [];
  for await (const piece of pieces) all.push(piece);
  return Buffer.concat(all).toString();
}

/** Gives the service of `node` to `body`. */
export async function at<T>(
  node: ClusterProcess,
  body: (service: Service) => Promise<T>,
): Promise<T> {
  const service = await node.serve();
  try {
    return await body(service);
  } finally {
    await service.close();
  }
}

/** Resolves when three living nodes hold the file, and nobody else, as `node` knows it. */
export function replicated(
  node: ClusterProcess,
  name: string,
  living: readonly string[],
): Promise<FilePlaces> {
  return until(
    async () => {
      const places = await at(node, (service) => service.copies.places(name));
      const addresses = places?.replicas.map(({ address }) => address) ?? [];
      const whole = addresses.length === COPIES && addresses.every((each) => living.includes(each));
      return whole ? places : null;
    },
    { what: `${COPIES} replicas of ${name}`, deadlineMs: LONG_MS },
  );
}

export function addressesOf(nodes: readonly ClusterProcess[]): string[] {
  return nodes.map(({ address }) => address);
}
