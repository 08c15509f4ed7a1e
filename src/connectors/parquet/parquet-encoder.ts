/**
 * Turns a job's output log into one Parquet file. The schema comes from all rows, so the log is read for the schema
 * and then for the rows.
 */
import { present } from '../../core/index.ts';
import type { JobWarning, SinkSpec } from '../../job/index.ts';
import type { Blocks, Kernels } from './logged-results.ts';
import { type OutputColumn, OutputSchema, type SchemaSettings } from './output-schema.ts';
import { SchemaSearch, type SearchOptions } from './schema-search.ts';
import { writeParquet } from './write-parquet.ts';

const NO_COLUMNS_NOTE: JobWarning = {
  isNote: true,
  topic: 'no columns',
  message:
    'the Parquet output has no columns, because no result has any fields, and some tools cannot read such a file; declare the columns with --types (`types` in a job file)',
};

export class ParquetEncoder {
  readonly #sink: SinkSpec & SchemaSettings;
  readonly #kernels: Kernels | undefined;
  #warnings: JobWarning[] = [];

  constructor(sink: SinkSpec & SchemaSettings, kernels?: Kernels) {
    this.#sink = sink;
    this.#kernels = kernels;
  }

  /** @param log yields the same results each time @throws RESULT_COLUMNS_TOO_MANY */
  async *file(log: () => Blocks): AsyncGenerator<Uint8Array> {
    const options = this.#options(log);
    yield* writeParquet(this.#conclude(await SchemaSearch.find(options)), log(), options);
  }

  /** The warnings about the file that was encoded last. */
  warnings(): JobWarning[] {
    return this.#warnings;
  }

  #options(log: () => Blocks): SearchOptions {
    const sink = this.#sink;
    return { sink, log, kernels: this.#kernels, newSchema: () => new OutputSchema(sink) };
  }

  #conclude(found: OutputSchema | null): OutputColumn[] {
    const schema = present(found, 'a single file takes every row');
    const { columns } = schema;
    this.#warnings = [
      ...schema.warnings().values(),
      ...(columns.length === 0 ? [NO_COLUMNS_NOTE] : []),
    ];
    return columns;
  }
}
