/** Adds constant fields to records that are JSON objects. A record keeps its own field of the same name. */
import type { PartitionField } from '../job/index.ts';
import { ByteSink, type Bytes, bytesOf } from './growable.ts';
import { findMember, type MemberRef, member } from './json-member.ts';

const BLANK = 32;
const OPEN_OBJECT = 123;
const CLOSE_OBJECT = 125;

export class AddedFields {
  /** The result of the last `add`. */
  readonly record = new ByteSink(1024);
  /** `text` starts with a comma. */
  readonly #fields: readonly (MemberRef & { readonly text: Bytes })[];

  constructor(fields: readonly PartitionField[]) {
    this.#fields = fields.map(({ name, value, isInteger }) => {
      const text = Buffer.from(
        `,${JSON.stringify(name)}:${isInteger ? value : JSON.stringify(value)}`,
      );
      return { name: Buffer.from(name), index: -1, text: bytesOf(text) };
    });
  }

  /** Like `add`, for an object whose field `line` has the text `value.bytes[from, to)`. */
  addToLine({ bytes }: Bytes, from: number, to: number): boolean {
    const object = Buffer.from(JSON.stringify({ line: bytes.toString('utf8', from, to) }));
    return this.add(bytesOf(object), 0, object.length);
  }

  /** False if `value.bytes[from, to)` is not a JSON object. */
  add(value: Bytes, from: number, to: number): boolean {
    const { bytes } = value;
    let [at, close] = [from, to - 1];
    while (at < close && bytes[at] <= BLANK) at += 1;
    while (close > at && bytes[close] <= BLANK) close -= 1;
    if (close <= at || bytes[at] !== OPEN_OBJECT || bytes[close] !== CLOSE_OBJECT) return false;
    let last = close - 1;
    while (bytes[last] <= BLANK) last -= 1;
    const { record } = this;
    record.length = 0;
    record.append(value, at, last + 1 - at);
    for (const field of this.#fields) {
      if (!findMember(bytes, at, close + 1, field)) return false;
      if (member.at >= 0) continue;
      const skipped = record.length === 1 ? 1 : 0; // an empty object needs no comma
      record.append(field.text, skipped, field.text.bytes.length - skipped);
    }
    record.append(value, close, 1);
    return true;
  }
}
