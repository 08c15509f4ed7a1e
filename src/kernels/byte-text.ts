import { isUtf8 } from 'node:buffer';
import { ByteSink, bytesOf } from './growable.ts';
import { appendJsonString } from './json-string.ts';

/**
 * The text of `bytes`, from which they can be made again: what is not UTF-8 becomes the halves of
 * surrogate pairs `\udc80` to `\udcff`, which JSON writes as such.
 */
export function textOfBytes(bytes: Uint8Array): string {
  if (isUtf8(bytes)) return Buffer.from(bytes).toString();
  const json = new ByteSink(bytes.length + 64);
  appendJsonString(json, bytesOf(bytes), 0, bytes.length);
  return JSON.parse(json.bytes.toString('utf8', 0, json.length)) as string;
}

/** The bytes that `textOfBytes` has made `text` of. */
export function bytesOfText(text: string): Uint8Array {
  if (text.isWellFormed()) return Buffer.from(text);
  const parts = text.split(/([\udc80-\udcff])/u); // every second one is half a pair
  return Buffer.concat(
    parts.map((part, i) =>
      i % 2 === 0 ? Buffer.from(part) : Buffer.of(part.charCodeAt(0) & 0xff),
    ),
  );
}

/** Escapes the lone surrogates in JSON text, which UTF-8 would replace with U+FFFD. */
export function wellFormedJson(json: string): string {
  if (json.isWellFormed()) return json;
  return json.replace(/\p{Surrogate}/gu, (half) => JSON.stringify(half).slice(1, -1));
}
