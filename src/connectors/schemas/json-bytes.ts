/** Looks into JSON without parsing it, so that its numbers keep their digits. */
import { isUtf8 } from 'node:buffer';
import { findMember, member } from '../../kernels/index.ts';
import { BadData } from './bad-data.ts';

const NO_MEMBER = { name: null, index: -1 };
const LF = 10;
const CR = 13;
const SPACE = 32;

/** Whether `bytes` is a JSON object or array. */
export function isJsonContainer(bytes: Buffer): boolean {
  return findMember(bytes, 0, bytes.length, NO_MEMBER);
}

export function isJson(bytes: Buffer): boolean {
  if (isJsonContainer(bytes)) return true;
  try {
    JSON.parse(bytes.toString());
    return true;
  } catch {
    return false;
  }
}

/** Valid JSON has line breaks only between its tokens. @throws BadData */
export function oneLineJson(bytes: Buffer): Buffer {
  if (!isUtf8(bytes) || !isJson(bytes)) throw new BadData('is not valid JSON');
  if (!bytes.includes(LF) && !bytes.includes(CR)) return bytes;
  return Buffer.from(bytes.map((byte) => (byte === LF || byte === CR ? SPACE : byte)));
}

/** The JSON of the member `name`; undefined if `json` is not an object with such a member. */
export function memberOf(json: Buffer, name: string): Buffer | undefined {
  const isFound = findMember(json, 0, json.length, { name: Buffer.from(name), index: -1 });
  return isFound && member.at >= 0 ? json.subarray(member.at, member.end) : undefined;
}
