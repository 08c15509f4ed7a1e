/** Turns a job's output log into one Parquet file. The log is read twice: for the schema, then for the rows. */
import type { SinkSpec } from '../../job/index.ts';
import type { ResultBlock } from '../result-block.ts';
import { OutputSchema } from './output-schema.ts';
import { type Fields, fieldsOf } from './record-fields.ts';
import { writeParquet } from './write-parquet.ts';

/** Rows that are handled without yielding to the event loop. */
const BATCH_ROWS = 2048;

export interface ParquetWarning {
  readonly topic: string;
  readonly message: string;
}

const NO_COLUMNS_WARNING = {
  topic: 'no columns',
  message:
    'the Parquet output has no columns, because no result has any fields, and some tools cannot read such a file; declare the columns with --types (`types` in a job file)',
};

export class ParquetEncoder {
  readonly #sink: SinkSpec;
  #warnings: ParquetWarning[] = [];

  constructor(sink: SinkSpec) {
    this.#sink = sink;
  }

  /** @param log yields the same lines each time @throws RESULT_COLUMNS_TOO_MANY */
  async *file(log: () => AsyncIterable<ResultBlock>): AsyncGenerator<Uint8Array> {
    const schema = new OutputSchema(this.#sink);
    const rows = (): AsyncGenerator<Fields[]> => fieldBatches(recordsOf(log()), this.#sink.columns);
    for await (const batch of rows()) for (const fields of batch) schema.add(fields);
    const { columns } = schema;
    this.#warnings = [
      ...Array.from(schema.warnings(), ([name, message]) => ({ topic: `column ${name}`, message })),
      ...(columns.length === 0 ? [NO_COLUMNS_WARNING] : []),
    ];
    yield* writeParquet(columns, rows());
  }

  /** About the last file. */
  warnings(): ParquetWarning[] {
    return this.#warnings;
  }
}

/** The fields of all records, in batches between which other work can run. */
export async function* fieldBatches(
  lists: AsyncIterable<readonly Buffer[]> | Iterable<readonly Buffer[]>,
  selection: readonly string[],
): AsyncGenerator<Fields[]> {
  for await (const records of lists) {
    for (let at = 0; at < records.length; at += BATCH_ROWS) {
      yield records.slice(at, at + BATCH_ROWS).map((record) => fieldsOf(record, selection));
      await new Promise((resolve) => setImmediate(resolve));
    }
  }
}

async function* recordsOf(log: AsyncIterable<ResultBlock>): AsyncGenerator<Buffer[]> {
  for await (const block of log) yield block.records();
}
