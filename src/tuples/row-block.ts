/**
 * A block of consecutive source records as columns (`columns.ts` or `stored-rows.ts`), for a Python process.
 *
 *   row-block = [ 5, count, id-hi, id-lo, key-prefix: bstr, columns: bstr ]
 *
 * It says the same as a text block with a JSON object for each row. That text is made on first access, for example for
 * a dead letter.
 */
import { withoutNotice } from './notice.ts';
import { cutRows, rowsAsJson } from './stored-rows.ts';
import { decodeRun, encodeRun, type RecordRun, TEXT_BLOCK_HEAD, TextBlock } from './text-block.ts';

const VERSION = 5;

type Take = Parameters<typeof encodeRun>[2];

/** Whether an encoded block, which may have a notice, is a row block. */
export function isRowBlock(encoded: Uint8Array): boolean {
  const bytes = withoutNotice(encoded);
  return bytes[0] === TEXT_BLOCK_HEAD && bytes[1] === VERSION;
}

/** @param take where its memory comes from */
export function encodeRowBlock(
  run: RecordRun,
  data: readonly Uint8Array[],
  take?: Take,
): Uint8Array<ArrayBuffer> {
  return encodeRun({ ...run, version: VERSION }, data, take);
}

export class RowBlock extends TextBlock {
  /** The encoded columns. */
  readonly data: Uint8Array;
  readonly run: RecordRun;

  /** @throws fault BLOCK_INVALID */
  constructor(bytes: Uint8Array) {
    const { run, data } = decodeRun(bytes, VERSION);
    let text: Uint8Array | undefined;
    super({
      ...run,
      get text() {
        text ??= rowsAsJson(data, run.count);
        return text;
      },
    });
    this.data = data;
    this.run = run;
  }

  /** An encoded block of its records from `skip` up to `until`. */
  cut(skip: number, until: number, take?: Take): Uint8Array<ArrayBuffer> {
    const run = { ...this.run, first: this.run.first + skip, count: until - skip };
    return encodeRowBlock(run, cutRows(this.data, skip, until), take);
  }
}
