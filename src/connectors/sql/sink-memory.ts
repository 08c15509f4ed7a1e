/** What a table sink stores in its delivery log, about its table: what it has written, and what the database must not lose. */

import { upgradeSinkFacts } from '../../upgrade/connectors/progress.ts';
import type { DestinationOptions } from '../destination.ts';

interface Facts {
  /** A batch was committed while the table existed. */
  readonly hasTable?: boolean;
  /** The job has a row in PostgreSQL's table of crash markers. */
  readonly hasCrashMarker?: boolean;
}

export class SinkMemory {
  readonly #writer: DestinationOptions;
  #facts: Facts | null;

  constructor(writer: DestinationOptions) {
    this.#writer = writer;
    this.#facts = upgradeSinkFacts(writer.remembered) as Facts | null;
  }

  /** Null until the job has a progress row. */
  get facts(): Facts | null {
    return this.#facts;
  }

  /** @throws FENCED */
  async add(facts: Facts): Promise<void> {
    const all = { ...this.#facts, ...facts };
    await this.#writer.remember(all);
    this.#facts = all;
  }
}
