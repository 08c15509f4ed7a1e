/** Marks JSON's null with tabs, by which a query tells it from NULL (`sql/read/marked_values.py`). */
import type { ByteSink } from '../../kernels/index.ts';
import { appendAscii } from './json-values.ts';

type Write = (out: ByteSink) => void;

const [TAB, SPACE, LETTER_N] = Buffer.from('\t n');

/** For a JSON value that is present. Its own tabs, which could pass for marks, become spaces. */
export function markingNull(write: Write): Write {
  return (out) => {
    const start = out.length;
    write(out);
    const text = out.bytes.subarray(start, out.length);
    for (let at = text.indexOf(TAB); at >= 0; at = text.indexOf(TAB, at)) text[at] = SPACE;
    if (text.find((byte) => byte !== SPACE) !== LETTER_N) return;
    out.length = start;
    appendAscii(out, 'null\t');
  };
}

/** Puts a field between tabs if it holds a marked null. */
export function markingField(write: Write): Write {
  return (out) => {
    const start = out.length;
    write(out);
    if (!out.bytes.subarray(start, out.length).includes(TAB)) return;
    appendAscii(out, out.bytes[start] === LETTER_N ? '\t' : '\t\t');
    out.bytes.copyWithin(start + 1, start, out.length - 1);
    out.bytes[start] = TAB;
  };
}
