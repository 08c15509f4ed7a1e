import { ResultBlock, ResultReader } from '../../src/connectors/index.ts';
import type { LogFormat } from '../../src/job/index.ts';

/** The block that delivery would pass with these records. */
export function blockOf(records: readonly Buffer[]): ResultBlock {
  const log = Buffer.concat(records.flatMap((one) => [one, Buffer.from('\n')]));
  const lineFeeds = new Int32Array(records.length);
  for (const [i, { length }] of records.entries())
    lineFeeds[i] = (lineFeeds[i - 1] ?? -1) + length + 1;
  return ResultBlock.of(log, lineFeeds, 'plain');
}

/** The results of a whole output log, such as `a\t{"id": "a"}\n\\Da\t{"id": "a"}\n\\X\n` with keys. */
export function parseLog(log: Buffer | string, format: LogFormat): ResultBlock {
  const reader = new ResultReader(format, { offset: 0 });
  reader.add(Buffer.from(log));
  return reader.before(reader.readTo);
}
