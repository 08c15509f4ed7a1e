/**
 * Paces a source whose transactions a query reads. Each step that ends a transaction costs the query's task a batch, some
 * statements and a commit, however few records it has. While a small step is unacknowledged, transactions
 * therefore wait in the source, and its next step has all of them.
 */
import type { SourceRecords } from '../../connectors/index.ts';
import type { OutputPort } from '../channels/output-port.ts';
import { RoundPace } from '../channels/round-pace.ts';

/** A second step would wait for the whole flush of the first, and so delay all later transactions by one flush. */
const STEPS_MAX = 1;
/** A step that continues a transaction is cut at its end, so it is small even in a backlog. More of these may be sent. */
const CUT_STEPS_MAX = 4;
/** The records of a larger step outweigh its fixed cost. */
const SMALL_BYTES = 256 * 1024;

type Ports = readonly Pick<OutputPort, 'placedSeq' | 'ackedSeq'>[];

export class TransactionPace {
  readonly #rounds = new RoundPace(STEPS_MAX);
  readonly #cutRounds = new RoundPace(CUT_STEPS_MAX);
  readonly #ports: Ports;
  #isOpen = false;

  /** @param ports those of the stages with a query */
  constructor(ports: Ports) {
    this.#ports = ports;
  }

  /** The source should not be read until a consumer acknowledges. */
  get isFull(): boolean {
    return this.#rounds.isFull(this.#ports) || this.#cutRounds.isFull(this.#ports);
  }

  /** Call it once the blocks of `step` have been placed. */
  sent(step: Pick<SourceRecords, 'bytes' | 'tables' | 'transaction'>): void {
    const transactions = (step.tables ?? [step]).flatMap(({ transaction }) => transaction ?? []);
    if (transactions.length === 0) return;
    const rounds = this.#isOpen ? this.#cutRounds : this.#rounds;
    this.#isOpen = !transactions.some(({ hasEnded }) => hasEnded);
    if (!this.#isOpen && step.bytes < SMALL_BYTES) rounds.committed(this.#ports);
  }
}
