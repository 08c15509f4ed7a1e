/**
 * Results that are logged in the form that their sink needs, instead of as JSON. A types line (`control-lines.ts`)
 * names the encoding of the puts that follow it. They are still lines, so commits and cuts need not know about them.
 *
 *   declaration = [ "copy" / "parquet" ] types
 *   copy        : a put is one row in the text format of PostgreSQL's COPY
 *   parquet     : a put is `rows SP base64`, a whole Parquet file, and counts as that many results
 */
import { assert } from '../core/index.ts';
import type { ResultEncoding } from '../job/index.ts';

const ENCODINGS: readonly ResultEncoding[] = ['copy', 'parquet'];
const NAME_BYTES_MAX = 8;
const SPACE = 32;

/** The encoding that a declaration names; undefined for JSON. */
export function encodingIn(declaration: string | Buffer): ResultEncoding | undefined {
  const start =
    typeof declaration === 'string'
      ? declaration
      : declaration.toString('latin1', 0, NAME_BYTES_MAX);
  return ENCODINGS.find((name) => start.startsWith(name));
}

/** How many results the put that starts at `at` holds. */
export function resultsIn(bytes: Buffer, at: number, encoding: ResultEncoding | undefined): number {
  if (encoding !== 'parquet') return 1;
  return Number(bytes.toString('latin1', at, bytes.indexOf(SPACE, at)));
}

/** Splice kernel: a put in the encoding `parquet` -> its file. */
export function loggedFile({ put }: { readonly put: Uint8Array }): {
  readonly bytes: Uint8Array<ArrayBuffer>;
} {
  const line = Buffer.from(put.buffer, put.byteOffset, put.length);
  const text = line.toString('latin1', line.indexOf(SPACE) + 1);
  const bytes = Buffer.allocUnsafeSlow(Buffer.byteLength(text, 'base64'));
  assert(bytes.write(text, 'base64') === bytes.length, 'a logged file is valid base64');
  return { bytes };
}
