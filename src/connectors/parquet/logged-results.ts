/**
 * Reads the results for a Parquet sink. Its log mixes JSON objects with puts that hold a query's row groups
 * (`kernels/encodings.ts`), and these functions give both as JSON or as typed rows.
 */
import { setImmediate as nextTurn } from 'node:timers/promises';
import { CONTROL, type KernelPool, LoggedFile, MARK } from '../../kernels/index.ts';
import type { ResultBlock } from '../result-block.ts';
import { ResultReader } from '../result-reader.ts';
import type { Row, RowReader } from '../types/row.ts';
import { jsonReader, type LoggedGroup, loggedGroups } from './logged-groups.ts';

/** The rows that are read without yielding to the event loop. So few are garbage before the next collection. */
export const BATCH_ROWS = 256;
const LINE_FEED = Buffer.from('\n');

export interface Results extends Pick<ResultBlock, 'count' | 'at' | 'lines' | 'typeRuns'> {
  /** The columns to leave out of its row groups. Its JSON lacks them already. */
  readonly omitted?: readonly string[] | undefined;
}

export type Blocks = AsyncIterable<Results> | Iterable<Results>;
export type Kernels = Pick<KernelPool, 'run'>;

/** Consecutive results with the same types. */
interface JsonRun {
  readonly rows: number;
  readonly types: string;
  /** The JSON of its next row, which is valid until the next call. */
  next(): Buffer;
}

/** The row groups in the puts from index `from` up to `to`. */
export function* groupsIn(
  block: Results,
  { from, to, types }: Results['typeRuns'][number],
): Generator<LoggedGroup> {
  for (let index = from; index < to; index++) {
    for (const { rows, columns } of loggedGroups(new LoggedFile(block.at(index)), types)) {
      yield { rows, columns: columns.filter(({ name }) => !block.omitted?.includes(name)) };
    }
  }
}

/** All results as JSON, in whichever form they were logged. */
export async function* jsonRuns(blocks: Blocks): AsyncGenerator<JsonRun> {
  for await (const block of blocks) {
    for (const run of block.typeRuns) {
      const { from, to, types } = run;
      if (run.encoding === undefined) {
        let index = from;
        yield { rows: to - from, types, next: () => block.at(index++) };
        continue;
      }
      for (const { rows, columns } of groupsIn(block, run)) {
        yield { rows, types, next: jsonReader(columns) };
      }
    }
  }
}

/** The rows of all results, in batches between which other work can run. The sink kernel has checked their JSON. */
export async function* rowBatches(blocks: Blocks, reader: RowReader): AsyncGenerator<Row[]> {
  for await (const { rows, types, next } of jsonRuns(blocks)) {
    for (let first = 0; first < rows; first += BATCH_ROWS) {
      const length = Math.min(BATCH_ROWS, rows - first);
      yield Array.from({ length }, () => reader.read(next(), types));
      await nextTurn();
    }
  }
}

/** The block as it would be if all its results had been logged as JSON. */
export async function decodedBlock(block: Results): Promise<ResultBlock> {
  const reader = new ResultReader('controlled', { offset: 0 });
  for await (const { rows, types, next } of jsonRuns([block])) {
    reader.add(Buffer.concat([Buffer.of(MARK, CONTROL.types), Buffer.from(types), LINE_FEED]));
    for (let first = 0; first < rows; first += BATCH_ROWS) {
      const length = Math.min(BATCH_ROWS, rows - first);
      const lines = Array.from({ length }, () => Buffer.concat([next(), LINE_FEED]));
      reader.add(Buffer.concat(lines));
      await nextTurn();
    }
  }
  return reader.before(reader.readTo);
}
