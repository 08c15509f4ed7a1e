/** Who accuses whom, read from what nodes print. */
import { until } from '../helpers/poll.ts';
import type { ClusterProcess } from './cluster.ts';

export interface Accused {
  readonly deaths: readonly string[];
  readonly suspicions: readonly string[];
}

/** The node ids that `text`, printed by a node, says are dead or suspected. */
export function accusations(text: string): Accused {
  return {
    deaths: [...text.matchAll(/(\S+) is declared dead/g)].map(([, id]) => id),
    suspicions: [...text.matchAll(/(\S+) is suspected/g)].map(([, id]) => id),
  };
}

/** What nodes print from now on. */
export class Accusations {
  readonly #from: ReadonlyMap<ClusterProcess, number>;

  constructor(nodes: readonly ClusterProcess[]) {
    this.#from = new Map(nodes.map((node) => [node, node.stderr.length]));
  }

  /** One line for each death in each list. */
  deaths(): string[] {
    return this.#all(({ deaths }) => deaths);
  }

  /**
   * Resolves when each death so far is explained: a node that was stopped for a second, as a busy machine does to
   * anybody, says so when it goes on.
   */
  async onlyOfStopped(): Promise<void> {
    const stopped = (address: string): boolean => {
      const [node, from = 0] = [...this.#from].find(([each]) => each.address === address) ?? [];
      return /this node was paused for \d+ ms/.test(node?.stderr.slice(from) ?? '');
    };
    const unexplained = (): string[] =>
      this.deaths().filter((death) => {
        const [accuser, accused] = death.split(/: |#/);
        return !stopped(accuser) && !stopped(accused);
      });
    await until(() => unexplained().length === 0, { what: 'a reason for each death' }).catch(
      (cause: unknown) => {
        throw new Error(`these lived and were taken for dead: ${unexplained()}`, { cause });
      },
    );
  }

  suspicions(): number {
    return this.#all(({ suspicions }) => suspicions).length;
  }

  #all(which: (accused: Accused) => readonly string[]): string[] {
    return [...this.#from].flatMap(([node, from]) =>
      which(accusations(node.stderr.slice(from))).map((id) => `${node.address}: ${id}`),
    );
  }
}
