/**
 * Finds the Parquet schema that holds all results. Showing every value to `OutputSchema` would do that too, but parsing
 * them costs more than writing the file, so most values of declared types are skipped.
 *
 * 1. The first rows give a guess, such as `id: int64`.
 * 2. A column of a row group is skipped if its results declare the guessed type, all of its values were converted to that
 *    type (`row-groups.ts`), and the schema has already seen a value of the column. Such values cannot change the type.
 * 3. If other values do change the type, the skipped ones may not fit the new one. The search is then repeated without
 *    skipping that column.
 */
import { formatType, type SinkSpec } from '../../job/index.ts';
import type { LeafChunk } from '../../kernels/index.ts';
import { type Row, RowReader } from '../types/row.ts';
import { BATCH_ROWS, type Blocks, type Kernels, rowBatches } from './logged-results.ts';
import { type OutputColumn, type OutputSchema, storedType } from './output-schema.ts';
import { type Group, rowGroups } from './row-groups.ts';
import { fitsDouble, leavesOf } from './wider-types.ts';

export interface SearchOptions {
  readonly sink: SinkSpec;
  /** Yields the same results each time. */
  readonly log: () => Blocks;
  readonly kernels?: Kernels | undefined;
  newSchema(): OutputSchema;
  /** Whether the schema may take this row, or part of a row. Default: yes. */
  accepts?(schema: OutputSchema, row: Row): boolean;
}

export class SchemaSearch {
  readonly guess: readonly OutputColumn[];
  readonly schema: OutputSchema;
  readonly #options: SearchOptions;
  readonly #reader: RowReader;
  readonly #sample: readonly Row[];
  readonly #neverSkipped: ReadonlySet<string>;
  readonly #skipped = new Set<OutputColumn>();
  readonly #withValues = new Set<string>();
  #hasRefusedRow = false;

  private constructor(options: SearchOptions, sample: readonly Row[], neverSkipped: string[]) {
    const first = options.newSchema();
    for (const row of sample) first.add(row);
    this.guess = first.columns;
    this.schema = options.newSchema();
    this.#options = options;
    this.#reader = new RowReader(options.sink);
    this.#sample = sample;
    this.#neverSkipped = new Set(neverSkipped);
    for (const row of sample) this.#add(row);
  }

  /** @throws RESULT_COLUMNS_TOO_MANY */
  static async start(options: SearchOptions): Promise<SchemaSearch> {
    const sample: Row[] = [];
    for await (const batch of rowBatches(options.log(), new RowReader(options.sink))) {
      if (sample.push(...batch) >= BATCH_ROWS) break;
    }
    return new SchemaSearch(options, sample, []);
  }

  /** Null if a row is not accepted. @throws RESULT_COLUMNS_TOO_MANY */
  static async find(options: SearchOptions): Promise<OutputSchema | null> {
    return (await SchemaSearch.start(options)).#run();
  }

  #groups(): AsyncGenerator<Group> {
    return rowGroups(this.#options.log(), {
      columns: this.guess,
      reader: this.#reader,
      kernels: this.#options.kernels,
      encodes: () => false,
      skips: (column, leaves, types) => this.#skips(this.guess[column], leaves, types),
      take: (row, _, number) => {
        if (number >= this.#sample.length) this.#add(row);
      },
    });
  }

  /** Null if a row is not accepted. */
  async #finish(): Promise<OutputSchema | null> {
    if (this.#hasRefusedRow) return null;
    const types = new Map(this.schema.columns.map(({ name, type }) => [name, type]));
    const warnings = this.schema.warnings();
    const changed = [...this.#skipped]
      .filter(({ name, type }) => types.get(name) !== type || warnings.has(name))
      .map(({ name }) => name);
    if (changed.length === 0) return this.schema;
    const neverSkipped = [...this.#neverSkipped, ...changed];
    // Skipped values count once their column's type has changed, so read it again (3).
    return new SchemaSearch(this.#options, this.#sample, neverSkipped).#run();
  }

  async #run(): Promise<OutputSchema | null> {
    for await (const _ of this.#groups()) if (this.#hasRefusedRow) break;
    return this.#finish();
  }

  #add(row: Row): void {
    this.#hasRefusedRow ||= this.#options.accepts?.(this.schema, row) === false;
    if (this.#hasRefusedRow) return;
    this.schema.add(row);
    for (const [name, { kind }] of row) if (kind !== 'null') this.#withValues.add(name);
  }

  /** Whether the schema need not see this column of a row group, whose values cannot change its type (2). */
  #skips(column: OutputColumn, leaves: readonly LeafChunk[], reported: readonly string[]): boolean {
    const { name, type } = column;
    const isDeclared = reported.every((types) => {
      const declared = this.#reader.typingOf(name, types)?.type;
      return declared && (declared.kind === 'integer' ? 'int64' : formatType(declared)) === type;
    });
    const isNull = leaves[0].count === 0 && !/^(?:list|struct)/.test(type);
    const isKnown = isNull || this.#withValues.has(name);
    if (!isDeclared || !isKnown || this.#neverSkipped.has(name)) return false;
    this.#skipped.add(column);
    this.#addExtremes(column, leaves);
    return true;
  }

  /** The extremes of skipped integers decide whether later files may have doubles. */
  #addExtremes({ name, type }: OutputColumn, chunks: readonly LeafChunk[]): void {
    for (const [i, [path, leaf]] of leavesOf(storedType(type).type).entries()) {
      for (const bound of leaf.kind === 'int64' ? chunks[i].bounds : []) {
        const extreme = Buffer.from(bound).readBigInt64LE();
        if (path === '')
          this.#add(new Map([[name, { kind: 'number', text: String(extreme), type: leaf }]]));
        else if (!fitsDouble(extreme)) this.schema.addLargeIntegers(name, [path]);
      }
    }
  }
}
