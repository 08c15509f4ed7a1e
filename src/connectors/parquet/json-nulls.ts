/** Puts JSON's null between tabs, by which a query tells it from NULL (`sql/read/marked_values.py`). */
import { formatType } from '../../job/index.ts';
import type { ByteSink } from '../../kernels/index.ts';
import { appendAscii } from './json-values.ts';
import type { FieldReader, FileField } from './row-writer.ts';

const [TAB, SPACE, LETTER_N] = Buffer.from('\t n');

/** The tabs of a document, which could pass for marks, become spaces. */
export function withMarkedNulls({ reader, flat, cursors }: FileField): FieldReader {
  const plain = reader();
  if (!formatType(plain.type).includes('json')) return plain;
  const write = (out: ByteSink): void => {
    const start = out.length;
    const isPresent = flat?.repetition_type === 'REQUIRED' || cursors[0].definition > 0;
    plain.write(out);
    const text = out.bytes.subarray(start, out.length);
    for (let at = text.indexOf(TAB); at >= 0; at = text.indexOf(TAB, at)) text[at] = SPACE;
    if (!isPresent || text.find((byte) => byte !== SPACE) !== LETTER_N) return;
    out.length = start;
    appendAscii(out, '\tnull\t');
  };
  return { type: plain.type, write };
}
