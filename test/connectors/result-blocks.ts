import { ResultBlock } from '../../src/connectors/index.ts';

/** The block that delivery would pass with these records. */
export function blockOf(records: readonly Buffer[]): ResultBlock {
  const starts = new Int32Array(records.length + 1);
  for (const [i, { length }] of records.entries()) starts[i + 1] = starts[i] + length + 1;
  return new ResultBlock(Buffer.concat(records.flatMap((one) => [one, Buffer.from('\n')])), starts);
}
