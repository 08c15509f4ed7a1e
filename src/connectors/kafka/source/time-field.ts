/**
 * The timestamp of a message as text, and as the field of its value that the option `timeField`
 * names.
 */
import { BadData } from '../../schemas/bad-data.ts';
import { isJsonContainer, memberOf } from '../../schemas/json-bytes.ts';

/** The last millisecond of the year 9999. */
const TIME_MAX = 253_402_300_799_999;
const OPENING = 0x7b;
const CLOSING = 0x7d;

/** JSON for a timestamp in milliseconds since 1970. Kafka writes -1 for a message without one. */
export function timeJson(time: number): string {
  if (time < 0 || time > TIME_MAX) return 'null';
  return `"${new Date(time).toISOString().slice(0, -1)}+00:00"`;
}

/** Appends the member `name`, with the time, to a JSON object. @throws BadData */
export function withTimeField(json: Buffer, name: string, time: number): Buffer {
  const value = json.subarray(afterSpace(json, 0));
  if (value[0] !== OPENING || !isJsonContainer(value))
    throw new BadData('value: is not a JSON object, which timeField needs');
  if (memberOf(value, name) !== undefined)
    throw new BadData(`value: already has the field ${name}; choose another name for timeField`);
  const end = value.lastIndexOf(CLOSING);
  const comma = afterSpace(value, 1) === end ? '' : ',';
  const member = Buffer.from(`${comma}${JSON.stringify(name)}:${timeJson(time)}}`);
  return Buffer.concat([value.subarray(0, end), member]);
}

function afterSpace(json: Buffer, from: number): number {
  let at = from;
  while (json[at] <= 0x20) at += 1;
  return at;
}
