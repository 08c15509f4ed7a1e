/**
 * Results that are logged in the form that their sink needs, instead of as JSON. A types line (`control-lines.ts`)
 * names the encoding of the puts that follow it. They are still lines, so commits and cuts need not know about them.
 *
 *   declaration = [ "copy" / "parquet" ] types
 *   copy        : a put is one row in the text format of PostgreSQL's COPY
 *   parquet     : a put is `rows SP base64`, a whole Parquet file, and counts as that many results
 */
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
