/** The first values of JSON text, for those who only want to look at them. */
import { decodeBlock, evenSlots } from '../tuples/index.ts';
import type { RoutedBlock } from './block-writer.ts';
import { splitJson } from './split-json.ts';

/** @param isAll whether nothing follows `text` */
export function jsonValues(text: Uint8Array, isAll: boolean, most: number): string[] {
  const { blocks } = splitJson({
    chunk: text,
    final: isAll,
    sourceIndex: 0,
    keyPrefix: new Uint8Array(),
    firstLine: 0,
    maxTuples: most,
    consumers: 1,
    slots: evenSlots(1, 1).tasks,
    keyBy: [],
  });
  return valuesOf(blocks);
}

/** The values of the records in these blocks, as text. */
export function valuesOf(blocks: readonly RoutedBlock[]): string[] {
  return blocks.flatMap(({ bytes }) => {
    const { values, valueEnds } = decodeBlock(bytes);
    const value = Buffer.from(values.buffer, values.byteOffset, values.length);
    return Array.from(valueEnds, (end, i) => value.toString('utf8', valueEnds[i - 1] ?? 0, end));
  });
}
