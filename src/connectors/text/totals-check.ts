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
    if (this.#applies) this.#label = totalsLabel(text);
  }

  /** The same for a range, whose reader has found the label. */
  noteLabel(label: string | undefined): void {
    if (this.#applies) this.#label = label;
  }

  get #applies(): boolean {
    const { format, footer } = this.#source;
    return (format === 'csv' || format === 'tsv') && footer === undefined;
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
