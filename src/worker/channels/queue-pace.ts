/**
 * How many tuples may wait in front of stages whose keys can move: about as many as were acknowledged in the last
 * second. What waits cannot go to another task, so a new one would have nothing to do until a long queue was
 * worked off.
 */

/** So many may always wait: a stage that is slow by itself does not stand still for its producer. */
const LEAST = 256;
const SECOND_MS = 1000;
/** The room is given out in parts of this size, so that what is read follows what is done. */
const PARTS = 4;
/** Between two looks that are remembered. */
const LOOK_MS = 50;

interface Look {
  readonly at: number;
  readonly acked: number;
}

/** What one task has sent to the stages behind it. */
export interface Sent {
  readonly placed: number;
  readonly acked: number;
}

export class QueuePace {
  /** Oldest first; the first one is about a second old. */
  readonly #looks: Look[] = [];

  /** How many more tuples may be sent now. */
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
