/** Turns rows in the text of COPY into one array for each column, so that an upsert needs only that many parameters. */
import { ByteSink, escapedBy } from '../../../kernels/index.ts';

const [TAB, LF, QUOTE, COMMA, BACKSLASH, NULL_MARK] = Buffer.from('\t\n",\\N');

/**
 * Keeps the last row of each key, since one statement cannot update a row twice.
 * @param width the number of cells in a row
 * @param keys the places of the key's cells
 */
export function columnArrays(text: Buffer, width: number, keys: readonly number[]): string[] {
  const starts = [0];
  for (let i = 0; i < text.length; i++) if (text[i] === TAB || text[i] === LF) starts.push(i + 1);
  const characters = text.toString('latin1');
  const latest = new Map<string, number>();
  for (let first = 0; first < starts.length - 1; first += width) {
    let key = '';
    for (const place of keys)
      key += characters.slice(starts[first + place], starts[first + place + 1]);
    latest.delete(key);
    latest.set(key, first);
  }
  const rows = [...latest.values()];
  const out = new ByteSink(64 * 1024);
  return Array.from({ length: width }, (_, place) => {
    out.length = 0;
    for (const first of rows)
      appendElement(out, text, starts[first + place], starts[first + place + 1] - 1);
    return `{${out.bytes.toString('utf8', 0, Math.max(0, out.length - 1))}}`;
  });
}

/** With a comma after it. */
function appendElement(out: ByteSink, text: Buffer, at: number, end: number): void {
  out.reserve(2 * (end - at) + 3);
  const to = out.bytes;
  if (text[at] === BACKSLASH && text[at + 1] === NULL_MARK) {
    out.length += to.write('NULL,', out.length);
    return;
  }
  let length = out.length;
  to[length++] = QUOTE;
  for (let i = at; i < end; i++) {
    const byte = text[i] === BACKSLASH ? unescaped(text[++i]) : text[i];
    if (byte === QUOTE || byte === BACKSLASH) to[length++] = BACKSLASH;
    to[length++] = byte;
  }
  to[length++] = QUOTE;
  to[length++] = COMMA;
  out.length = length;
}

function unescaped(letter: number): number {
  return escapedBy(String.fromCharCode(letter)).charCodeAt(0);
}
