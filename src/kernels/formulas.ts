/**
 * Finds the results that would put a formula into a CSV file. Unless the sink says what to do with those, they are
 * dead letters. `formats/csv_rows.py` has the same rule.
 *
 * A cell is a formula if it is an expression after `=`, or if it calls a function or a program (`cmd|…!A1`) after one of
 * `=`, `+`, `-` and `@`. So `-12.5`, `+49 (30) 1234`, `- item` and `@ada` are none. `--spreadsheet` escapes more
 * (`csv-cell.ts`), because it must also keep a spreadsheet from misreading text.
 */
import { FieldCursor, FieldPath } from './fields.ts';
import { ByteSink } from './growable.ts';
import { member } from './json-member.ts';
import { appendUnescaped } from './json-text.ts';

const SIGN = /^[ \t\r\n]*([=+@-])(.*)$/s;
const EXPRESSION = /^ *[^ \t\r\n=<>)/;:,]/;
const CALL = /[A-Za-z][0-9]{0,3}\(/;
const PROGRAM_END = /![^ \t\r\n]/;
const QUOTE = 34;
const EQUALS = 61;

export function runsAsFormula(cell: string): boolean {
  const [, sign, rest] = SIGN.exec(cell) ?? [];
  if (sign === undefined) return false;
  if (sign === '=' && EXPRESSION.test(rest)) return true;
  const pipe = rest.indexOf('|');
  if (pipe >= 0 && PROGRAM_END.test(rest.slice(pipe))) return true;
  return CALL.test(sign === '@' ? rest.split(/[ \t\r\n]/, 1)[0] : rest);
}

/** False if no JSON string in `bytes` is a formula. It is much faster than looking at each record. */
export function mayHaveFormula(bytes: Buffer): boolean {
  const text = bytes.toString('latin1');
  if (/"(?: |\\[tnr])*(?:=|\\u00[0-4])/.test(text)) return true;
  return /"(?: |\\[tnr])*[+@-]/.test(text) && /[(|]|\\u00[27]/.test(text);
}

export class RecordFormulas {
  readonly #selected: readonly FieldPath[];

  /** @param columns those that the sink selects; none: all fields */
  constructor(columns: readonly string[]) {
    this.#selected = columns.map((name) => new FieldPath(name));
  }

  /** Whether the row of the JSON object `bytes[at, end)` has a formula. */
  has(bytes: Buffer, at: number, end: number): boolean {
    if (!mayHaveFormula(bytes.subarray(at, end))) return false;
    if (this.#selected.length > 0) {
      return this.#selected.some(
        (path) =>
          path.find(bytes, at, end) && member.at >= 0 && isFormulaAt(bytes, member.at, member.end),
      );
    }
    const cursor = new FieldCursor().open(bytes, at, end);
    while (cursor.next()) {
      // A query names a column after its expression, such as `-sum(n)`.
      const isInHeader =
        bytes[cursor.nameAt + 1] === EQUALS && isFormulaAt(bytes, cursor.nameAt, cursor.nameEnd);
      if (isInHeader || isFormulaAt(bytes, cursor.at, cursor.end)) return true;
    }
    return false;
  }
}

function isFormulaAt(bytes: Buffer, at: number, end: number): boolean {
  if (bytes[at] !== QUOTE) return false;
  const text = new ByteSink(end - at);
  appendUnescaped(text, bytes, at + 1, end - 1);
  return runsAsFormula(text.bytes.toString('latin1', 0, text.length));
}
