/**
 * Limits the records queued for stages whose keys can move to about the number acknowledged in the
 * last second. Queued records cannot be rerouted, so a new task would be idle until a long queue
 * had drained.
 */

/** This many may always be queued, so that a slow stage is not starved by its producer. */
const LEAST = 256;
const SECOND_MS = 1000;
/** Room is granted in this many parts, so that reading keeps pace with processing. */
const PARTS = 4;
/** The minimum interval between two retained samples. */
const LOOK_MS = 50;

interface Look {
  readonly at: number;
  readonly acked: number;
}

/** What one task has sent to its downstream stages. */
export interface Sent {
  readonly placed: number;
  readonly acked: number;
}

export class QueuePace {
  /** Oldest first; the first one is about a second old. */
  readonly #looks: Look[] = [];

  /** How many more records may be sent now. */
  room({ placed, acked }: Sent, now: number): number {
    const newest = this.#looks.at(-1);
    if (newest === undefined || now - newest.at >= LOOK_MS) this.#looks.push({ at: now, acked });
    while (this.#looks.length > 1 && now - this.#looks[1].at >= SECOND_MS) this.#looks.shift();
    const most = Math.max(LEAST, acked - this.#looks[0].acked);
    const left = most - (placed - acked);
    const part = Math.ceil(most / PARTS);
    return left >= part ? part : 0;
  }
}

/** The sums over `ports`. */
export function sentTo(ports: readonly { placedSeq: number; ackedSeq: number }[]): Sent {
  let [placed, acked] = [0, 0];
  for (const port of ports) {
    placed += port.placedSeq;
    acked += port.ackedSeq;
  }
  return { placed, acked };
}
