/** Warns of a CSV file that ends in a row of totals, which a sum would count on top of the data. */
import type { SourceSpec } from '../../job/index.ts';
import { totalsLabel } from '../../records/index.ts';
import type { SourceOptions } from '../source.ts';

export class TotalsCheck {
  readonly #source: SourceSpec;
  #label: string | undefined;

  constructor(source: SourceSpec) {
    this.#source = source;
  }

  /** Takes the text of the latest records. */
  note(text: Uint8Array): void {
    const { format, footer } = this.#source;
    if ((format === 'csv' || format === 'tsv') && footer === undefined)
      this.#label = totalsLabel(text);
  }

  /** Call it at the end of the file. One warning serves all files of a source. */
  async end(name: string, { warn }: Pick<SourceOptions, 'warn'>): Promise<void> {
    if (this.#label === undefined) return;
    const problem = `the last row of ${name} begins with '${this.#label}', but counts as a record`;
    const remedy = 'skip it with `footer` set to 1, as in csv(..., footer=1), or keep it with 0';
    this.#label = undefined;
    await warn?.({ topic: `totals of ${this.#source.file}`, message: `${problem}; ${remedy}` });
  }
}
