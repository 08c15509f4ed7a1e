/**
 * The `line` of a batch frame: the id of a source record as one number, which a process can add an index to and name
 * in a later failure. Numbers from `LINES_MAX` on stand for a file of the source and a line in it.
 */
import {
  type Block,
  FILE_LINES_MAX,
  fileOf,
  idHiOf,
  idHiOfFile,
  LINES_MAX,
  lineOf,
  sourceOf,
  TextBlock,
} from '../../tuples/index.ts';

/** The number of the first record of a source's block; undefined unless its records are consecutive. */
export function firstRecordNumber(block: Block): number | undefined {
  if (block instanceof TextBlock) return numberOfId(block.firstId);
  const { idHi, idLo, count, fan } = block;
  for (let i = 1; i < count; i++) {
    if (idHi[i] !== idHi[0] || idLo[i] !== idLo[0] + i) return undefined;
  }
  return fan === null ? numberOfId({ hi: idHi[0], lo: idLo[0] }) : undefined;
}

/** The number of each record of a source's block; undefined if one has none. */
export function recordNumbers({ idHi, idLo, fan }: Block): number[] | undefined {
  const numbers = Array.from(idHi, (hi, i) => numberOfId({ hi, lo: idLo[i] }));
  return fan === null && numbers.every((number) => number !== undefined) ? numbers : undefined;
}

function numberOfId({ hi, lo }: TextBlock['firstId']): number | undefined {
  const place = fileOf(hi);
  if (place === null) return lineOf(hi, lo);
  const firstOfFile = LINES_MAX + place.file * FILE_LINES_MAX;
  return Number.isSafeInteger(firstOfFile + FILE_LINES_MAX) ? firstOfFile + lo : undefined;
}

/** A block with one empty record, which has the id of record `number` of source `source`. */
export function blockOfRecord(source: number, number: number): Block {
  const file = Math.floor((number - LINES_MAX) / FILE_LINES_MAX);
  const hi = file < 0 ? idHiOf(source, number) : idHiOfFile(source, file);
  return new TextBlock({
    count: 1,
    source: sourceOf(hi),
    first: lineOf(hi, number % FILE_LINES_MAX),
    keyPrefix: new Uint8Array(0),
    text: Buffer.from('\n'),
  });
}
