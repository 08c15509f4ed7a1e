/** Reports a followed log as an outage while it is missing for longer than a rotation takes. */
import { fault } from '../../core/index.ts';
import type { SourceOptions } from '../source.ts';
import { DELETED_MS } from './log-folder.ts';

type AbsenceOptions = Pick<SourceOptions, 'clock' | 'waitsFor'>;

export class Absence {
  readonly #path: string;
  readonly #options: AbsenceOptions;
  #missingSince: number | null = null;
  #isReported = false;

  constructor(path: string, options: AbsenceOptions) {
    this.#path = path;
    this.#options = options;
  }

  /** Call it after each read. */
  note(isMissing: boolean): void {
    const { clock, waitsFor } = this.#options;
    const now = clock.now();
    this.#missingSince = isMissing ? (this.#missingSince ?? now) : null;
    const isOutage = now - (this.#missingSince ?? now) >= DELETED_MS;
    if (isOutage === this.#isReported) return;
    this.#isReported = isOutage;
    waitsFor?.(isOutage ? fault('SOURCE_ABSENT', { source: this.#path }) : null);
  }
}
