/** JSON has no header, so only its rows show that a version of a lookup table has lost or renamed a field. */
import { decodeBlock, noticeOf, TextBlock } from '../../tuples/index.ts';
import type { SourceRecords } from '../source.ts';

/** Those of `fields` that no row has, in any letter case. None if there is no row that is a JSON object. */
export function missingFields(
  steps: readonly SourceRecords[],
  fields: readonly string[],
): string[] {
  let missing: string[] | null = null;
  for (const line of fields.length > 0 ? linesOf(steps) : []) {
    const row = objectOf(line);
    if (row === null) continue;
    const keys = Object.keys(row).map((key) => key.toLowerCase());
    missing = (missing ?? [...fields]).filter(
      (name): boolean => !keys.includes(name.toLowerCase()),
    );
    if (missing.length === 0) break;
  }
  return missing ?? [];
}

function* linesOf(steps: readonly SourceRecords[]): Generator<string> {
  const decoder = new TextDecoder();
  for (const { bytes } of steps.flatMap(({ blocks }) => blocks)) {
    if (noticeOf(bytes)?.layout !== undefined) return;
    const block = decodeBlock(bytes);
    if (block instanceof TextBlock) yield* decoder.decode(block.text).split('\n');
    else {
      for (const [i, end] of block.valueEnds.entries())
        yield decoder.decode(block.values.subarray(block.valueEnds[i - 1] ?? 0, end));
    }
  }
}

/** Null for any other line. The query rejects one that is malformed. */
function objectOf(line: string): object | null {
  if (!line.trimStart().startsWith('{')) return null;
  try {
    return JSON.parse(line);
  } catch {
    return null;
  }
}
