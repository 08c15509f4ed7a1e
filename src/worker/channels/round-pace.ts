/**
 * Paces the task that reads for a partitioned query. Each of its commits is a round, for which every keyed task must
 * flush. While a few are unacknowledged, input therefore accumulates, and the next round is larger. The later
 * parts of a query with exchanges are paced too, so that the slowest of them sets the size of the rounds.
 */
import { isScanningPart, type JobPlan, queriesOf, stageSpecOf } from '../../job/index.ts';
import type { OutputPort } from './output-port.ts';

/** One is being flushed, and the next is waiting. */
const ROUNDS_MAX = 2;

type Ports = readonly Pick<OutputPort, 'placedSeq' | 'ackedSeq'>[];

export class RoundPace {
  /** For each commit that has unacknowledged outputs, the last number placed by then at each port. */
  #rounds: (readonly number[])[] = [];
  readonly #roundsMax: number;

  constructor(roundsMax = ROUNDS_MAX) {
    this.#roundsMax = roundsMax;
  }

  /** Null unless the stage reads for a partitioned query, or sends rows to an exchange. */
  static of(plan: JobPlan, stage: number): RoundPace | null {
    const spec = stageSpecOf(plan, stage);
    if (isScanningPart(spec.part)) return null;
    const sendsRounds = spec.part?.mode === 'serial' || spec.part?.plan.queryParts !== undefined;
    const isSender = sendsRounds && spec.part?.outputs[0].kind === 'part';
    return isSender && queriesOf(plan.spec, spec).length > 0 ? new RoundPace() : null;
  }

  committed(ports: Ports): void {
    const last = this.#rounds.at(-1);
    if (ports.every(({ placedSeq }, i) => placedSeq === last?.[i])) return;
    this.#rounds.push(ports.map(({ placedSeq }) => placedSeq));
  }

  isFull(ports: Ports): boolean {
    this.#rounds = this.#rounds.filter((placed) =>
      ports.some((port, i) => port.ackedSeq < placed[i]),
    );
    return this.#rounds.length >= this.#roundsMax;
  }
}
