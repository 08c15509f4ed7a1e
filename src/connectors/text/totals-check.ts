/** Refuses a CSV file that ends in a row of totals, which a sum would count on top of the data. */
import { fault } from '../../core/index.ts';
import type { SourceSpec } from '../../job/index.ts';
import { totalsLabel } from '../../records/index.ts';

/** Whether the user has not said what the last row of this source's files is. */
export function checksTotals({ format, footer }: SourceSpec): boolean {
  return (format === 'csv' || format === 'tsv') && footer === undefined;
}

export class TotalsCheck {
  readonly applies: boolean;
  #label: string | undefined;

  constructor(source: SourceSpec) {
    this.applies = checksTotals(source);
  }

  /** Whether the latest records end with such a row. */
  get isSuspect(): boolean {
    return this.#label !== undefined;
  }

  /** Takes the text of the latest records. */
  note(text: Uint8Array): void {
    if (this.applies) this.#label = totalsLabel(text);
  }

  /** The same for a range, whose reader has found the label. */
  noteLabel(label: string | undefined): void {
    if (this.applies) this.#label = label;
  }

  /** Call it at the end of the file. @throws SOURCE_TOTALS_UNCLEAR */
  end(source: string): void {
    if (this.#label !== undefined)
      throw fault('SOURCE_TOTALS_UNCLEAR', { source, label: this.#label });
  }
}
