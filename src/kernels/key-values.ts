/**
 * One text for the keys of an upsert sink that have the same value. Plain Python follows the same rules
 * (`operators/rainstorm/hosts/latest.py`); `test/records/writers-differential.job.ts` compares the two.
 */

const NUMBER = /^(-?)(\d+)(?:\.(\d+))?(?:[eE]([+-]?\d{1,3}))?$/;
const INSTANT = /^(\d{4}-\d\d-\d\dT\d\d:\d\d:\d\d)(\.\d+)?([+-]\d\d:\d\d(?::\d\d)?)$/;
export const UTC_OFFSET = '+00:00';

/** A JSON number without an exponent or trailing zeros. Any other text stays as it is. */
export function plainNumber(text: string): string {
  const [match, sign, whole, fraction = '', exponent = '0'] = NUMBER.exec(text) ?? [];
  if (match === undefined) return text;
  const point = whole.length + Number(exponent);
  const digits = '0'.repeat(Math.max(0, 1 - point)) + (whole + fraction).padEnd(point, '0');
  const before = digits.slice(0, Math.max(1, point)).replace(/^0+(?=\d)/, '');
  const after = digits.slice(Math.max(1, point)).replace(/(?<!0)0+$/, '');
  if (after !== '') return `${sign}${before}.${after}`;
  return before === '0' ? before : sign + before;
}

/** The offset of an instant as Python writes it, such as `+02:00`. */
export function offsetOf(text: string): string | undefined {
  return INSTANT.exec(text)?.[3];
}

/** The same instant with another offset. Any other text stays as it is. */
export function atOffset(text: string, offset: string): string {
  const [match, local, fraction = '', own] = INSTANT.exec(text) ?? [];
  if (match === undefined || own === offset) return text;
  const moved = new Date(Date.parse(`${local}Z`) - millisOf(own) + millisOf(offset));
  if (Number.isNaN(moved.getTime())) return text;
  return moved.toISOString().slice(0, -'.000Z'.length) + fraction + offset;
}

function millisOf(offset: string): number {
  const [hours, minutes, seconds = 0] = offset.slice(1).split(':').map(Number);
  return (offset[0] === '-' ? -1000 : 1000) * (3600 * hours + 60 * minutes + seconds);
}
