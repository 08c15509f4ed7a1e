/**
 * Takes the key of a tuple out of its value: the fields that a stage's `keyBy` names.
 *
 *   const fields = new KeyFields([0, 'geo.country']);
 *   fields.take(value, at, end);                          // bytes[at, end) of `value`
 *   writer.addKey(fields.from, fields.at, fields.end);    // until the next `take`
 *
 * 1. A value that is a JSON object or array has members, by name, path or index (`fields.ts`). Any
 *    other value is a line of CSV, whose columns have indexes only.
 * 2. The key is the field's text without its quotes and escapes. Numbers, true, false and null keep
 *    the text they have, objects and arrays are written without blanks.
 * 3. A key is one line. So a text with a line break is written as a JSON string, `"a\nb"`, and so is a
 *    text that looks like one of these already: no two texts have one key.
 * 4. Several fields are a line of CSV: `a,"b, c"`.
 * 5. A field that the value lacks is empty, and `missing` counts it.
 * 6. Nothing is allocated per tuple. A key that stands in the value as it is is not copied.
 * 7. Where states go with their keys (`worker/state/state-moves.ts`), numbers that Python takes for one key have one text:
 *    5, 5.0 and 5e0, also 1 and true. `operators/rainstorm/_slots.py` finds the same for the values of Python.
 */
import type { FieldRef } from '../job/index.ts';
import { slotOf } from '../tuples/index.ts';
import {
  appendCsv,
  appendUnquoted,
  columnAt,
  columnEnd,
  isPlainQuoted,
  isQuoted,
} from './csv-field.ts';
import { appendCompact, FieldPath, hasEscape } from './fields.ts';
import { ByteSink, type Bytes, bytesOf } from './growable.ts';
import { member, opensJson } from './json-member.ts';
import { appendEscaped, appendUnescaped } from './json-text.ts';
import { atOffset, plainNumber, UTC_OFFSET } from './key-values.ts';
import { pythonNumber } from './python-number.ts';

const SCRATCH_BYTES_KEPT = 64 * 1024;
const LF = 10;
const QUOTE = 34;
const COMMA = 44;
const ZERO = 48;
const comma = { bytes: Buffer.from(','), view: new DataView(new ArrayBuffer(1)) };

/** What gives each value its key. */
export interface TupleKey {
  /** The key lies in `from.bytes[at, end)` until the next `take`. */
  readonly from: Bytes;
  readonly at: number;
  readonly end: number;
  /** Finds the key of the next value, `bytes[at, end)`. */
  take(value: Bytes, at: number, end: number): void;
  slot(): number;
}

export class KeyFields implements TupleKey {
  from: Bytes;
  at = 0;
  end = 0;
  /** for each field, how many values lacked it */
  readonly missing: number[];
  /** For the key of a sink: equal numbers have one text, and so have equal instants in the fields that are true here. */
  byValue: readonly boolean[] | null = null;
  readonly #fields: readonly FieldRef[];
  readonly #wanted: readonly FieldPath[];
  readonly #delimiter: number;
  readonly #isPython: boolean;
  readonly #joined = new ByteSink(256);
  readonly #text = new ByteSink(256);
  readonly #line = new ByteSink(256);

  /**
   * @param delimiter the byte between the columns of a line that is not JSON
   * @param isPython equal numbers are one key (7)
   */
  constructor(fields: readonly FieldRef[], delimiter = COMMA, isPython = false) {
    this.#isPython = isPython;
    this.from = this.#joined;
    this.missing = fields.map(() => 0);
    this.#fields = fields;
    this.#wanted = fields.map((field) => new FieldPath(field));
    this.#delimiter = delimiter;
  }

  take(value: Bytes, at: number, end: number): void {
    const { bytes } = value;
    const isJson = this.#wanted[0].find(bytes, at, end);
    if (this.#wanted.length === 1) {
      this.#find(0, isJson, value, at, end);
      return;
    }
    this.#joined.reset(SCRATCH_BYTES_KEPT);
    for (let i = 0; i < this.#wanted.length; i++) {
      if (i > 0) this.#joined.append(comma, 0, 1);
      if (i > 0 && isJson) this.#wanted[i].find(bytes, at, end);
      this.#find(i, isJson, value, at, end);
      appendCsv(this.#joined, this.from, this.at, this.end);
    }
    this.#place(this.#joined, 0, this.#joined.length);
  }

  slot(): number {
    return slotOf(this.from.bytes, this.at, this.end);
  }

  /** Finds field `i`; in JSON, `member` says where it is. */
  #find(i: number, isJson: boolean, value: Bytes, at: number, end: number): void {
    if (isJson) {
      if (member.at < 0) this.#lack(i, value);
      else if (this.byValue === null) this.#takeMember(value, member.at, member.end);
      else this.#takeValue(value, member.at, member.end, this.byValue[i] === true);
      return;
    }
    const index = this.#fields[i];
    const from =
      typeof index === 'string' ? -1 : columnAt(value.bytes, at, end, index, this.#delimiter);
    if (from < 0) this.#lack(i, value);
    else this.#takeColumn(value, from, columnEnd(value.bytes, from, end, this.#delimiter));
  }

  #takeColumn(value: Bytes, at: number, end: number): void {
    if (!isQuoted(value.bytes, at, end)) this.#place(value, at, end);
    else if (isPlainQuoted(value.bytes, at, end)) this.#place(value, at + 1, end - 1);
    else {
      this.#text.reset(SCRATCH_BYTES_KEPT);
      appendUnquoted(this.#text, value.bytes, at, end);
      this.#placeText();
    }
  }

  #takeValue(value: Bytes, at: number, end: number, isInstant: boolean): void {
    const { bytes } = value;
    const isString = bytes[at] === QUOTE;
    this.#takeMember(value, at, end);
    if (isString ? !isInstant : opensJson(bytes[at]) || hasOnlyDigits(bytes, at, end)) return;
    const text = this.from.bytes.toString('latin1', this.at, this.end);
    const same = isString ? atOffset(text, UTC_OFFSET) : plainNumber(text);
    if (same !== text) this.#place(bytesOf(Buffer.from(same)), 0, same.length);
  }

  #takeMember(value: Bytes, at: number, end: number): void {
    const { bytes } = value;
    if (bytes[at] === QUOTE) {
      if (!hasEscape(bytes, at, end)) {
        this.#place(value, at + 1, end - 1);
        return;
      }
      this.#text.reset(SCRATCH_BYTES_KEPT);
      appendUnescaped(this.#text, bytes, at + 1, end - 1);
      this.#placeText();
    } else if (opensJson(bytes[at])) {
      this.#line.reset(SCRATCH_BYTES_KEPT);
      appendCompact(this.#line, bytes, at, end);
      this.#place(this.#line, 0, this.#line.length);
    } else if (this.#isPython) {
      const text = Buffer.from(pythonNumber(bytes.toString('latin1', at, end)));
      this.#place(bytesOf(text), 0, text.length);
    } else this.#place(value, at, end);
  }

  /** Makes the text in `#text` the key, as one line (3). */
  #placeText(): void {
    const { bytes, length } = this.#text;
    if (!holds(bytes, 0, length, LF) && !looksEscaped(bytes, length)) {
      this.#place(this.#text, 0, length);
      return;
    }
    this.#line.reset(SCRATCH_BYTES_KEPT);
    appendEscaped(this.#line, bytes, 0, length);
    this.#place(this.#line, 0, this.#line.length);
  }

  #lack(i: number, value: Bytes): void {
    this.missing[i] += 1;
    this.#place(value, 0, 0);
  }

  #place(from: Bytes, at: number, end: number): void {
    this.from = from;
    this.at = at;
    this.end = end;
  }
}

/** True for a text in quotes with `\n` in it: what `#placeText` makes of a text with a line break. */
function looksEscaped(bytes: Buffer, length: number): boolean {
  if (length < 2 || bytes[0] !== QUOTE || bytes[length - 1] !== QUOTE) return false;
  return bytes.subarray(0, length).includes('\\n');
}

function holds(bytes: Buffer, at: number, end: number, wanted: number): boolean {
  for (let i = at; i < end; i++) if (bytes[i] === wanted) return true;
  return false;
}

function hasOnlyDigits(bytes: Buffer, at: number, end: number): boolean {
  for (let i = at; i < end; i++) if (bytes[i] < ZERO || bytes[i] > ZERO + 9) return false;
  return true;
}
