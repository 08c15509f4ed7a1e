import type { SourceInput } from '../source-input.ts';
import { SourceText } from './source-text.ts';

/** The bytes of `input` up to `end`, unpacked and otherwise as they are. */
export function decompressedText(input: SourceInput, end: number): SourceText {
  return new SourceText({
    input,
    source: { format: 'lines', encoding: 'utf-8', skip: 0 },
    extent: { end, findEnd: () => Promise.resolve(end) },
  });
}
