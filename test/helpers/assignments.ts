/** Input whose records have two unrelated keys, for tests of the order within a key. */
import { between, seededRandom } from '../../src/core/index.ts';

export interface Assignment {
  readonly seq: number;
  readonly ticket: number;
  readonly agent: string;
}

/** Tickets move between agents. */
export function assignments(seed: number): Assignment[] {
  const random = seededRandom(seed);
  return Array.from({ length: 600 }, (_, seq) => ({
    seq,
    ticket: between(random, 0, 40),
    agent: `agent${between(random, 0, 12)}`,
  }));
}

/** By key, the `seq` of its last record. */
export function lastOfEach(rows: readonly Assignment[], key: 'ticket' | 'agent') {
  return Object.fromEntries(rows.map((row) => [row[key], row.seq]));
}
