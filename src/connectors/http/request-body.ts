/** Cuts the body of a POST into records. Their text is kept, so large numbers stay exact. */
import { isUtf8 } from 'node:buffer';
import { encodingOf, unmarkedUtf16 } from '../../records/index.ts';
import { LINE_BYTES_MAX } from '../../tuples/index.ts';
import { encodingNamed, isJsonType, parseMediaType, resemblesAscii } from './media-type.ts';
import { type Answer, refusal } from './post-server.ts';

/** Containers and binary formats. Their bytes may happen to be valid UTF-8, but their lines are not records. */
const NOT_LINES = [
  /^(?:multipart|image|audio|video|font)\//,
  /^application\/(?:.*[.+-])?(?:protobuf|msgpack|cbor|bson|avro|parquet|thrift|json-seq|pdf|tar|g?zip|zstd)$/,
  /^application\/(?:grpc|vnd\.apache\.arrow)|^avro\/binary$/,
];

/**
 * A JSON body is one record, or one per element if it is an array. Any other text has a record on
 * each line that is not empty. Returns the refusal for a body that cannot be decoded.
 */
export function recordsOf(body: Buffer, contentType?: string): Buffer[] | Answer {
  const type = parseMediaType(contentType);
  if (NOT_LINES.some((pattern) => pattern.test(type.essence))) {
    const remedy =
      'send JSON or lines of text as the whole body, as `curl --data-binary @FILE` does';
    return refusal(415, `${type.essence} is not supported; ${remedy}`);
  }
  const text = textOf(body, type.charset ?? 'utf-8');
  if (typeof text !== 'string') return text;
  if (Buffer.byteLength(text) > LINE_BYTES_MAX) {
    return refusal(413, `the limit for a body is ${LINE_BYTES_MAX} bytes in UTF-8`);
  }
  if (!isJsonType(type)) {
    return text.split(/\r?\n/).flatMap((line) => (line === '' ? [] : Buffer.from(line)));
  }
  try {
    JSON.parse(text);
  } catch {
    return refusal(400, 'the body is not valid JSON; send JSON Lines as application/x-ndjson');
  }
  // Valid JSON has line breaks only between its tokens.
  const line = text.replace(/[\r\n][\r\n\t ]*/g, '').trim();
  return (line.startsWith('[') ? elementsOf(line) : [line]).map((value) => Buffer.from(value));
}

function textOf(body: Buffer, charset: string): string | Answer {
  const encoding = encodingFor(body, charset);
  if (encoding === null) return refusal(415, `the charset ${charset} is not supported; send UTF-8`);
  const invalid = refusal(
    400,
    `the body is not valid ${encoding.toUpperCase()}; name its charset in Content-Type`,
  );
  // ASCII text in UTF-16 is also valid UTF-8, with a NUL beside each character.
  if (!encoding.startsWith('utf-16') && utf16Of(body) !== null) return invalid;
  try {
    // The one-call form of some Node.js releases decodes Windows-1252 as Latin-1.
    const decoder = new TextDecoder(encoding, { fatal: true });
    return decoder.decode(body, { stream: true }) + decoder.decode();
  } catch {
    return invalid;
  }
}

function encodingFor(body: Buffer, charset: string): string | null {
  const declared = encodingNamed(charset);
  if (declared?.startsWith('utf-16')) return utf16Of(body) ?? declared;
  // Some clients label any text ISO-8859-1, which is practically never valid UTF-8 unless it is ASCII.
  const isDoubtful = declared === 'windows-1252' || (declared === null && !resemblesAscii(charset));
  return isDoubtful && isUtf8(body) ? 'utf-8' : declared;
}

function utf16Of(body: Buffer): string | null {
  const marked = encodingOf(body.subarray(0, 2));
  return marked?.startsWith('utf-16') ? marked : unmarkedUtf16(body);
}

function elementsOf(array: string): string[] {
  const elements: string[] = [];
  let [depth, start, isQuoted] = [0, 1, false];
  for (let at = 1; at < array.length; at++) {
    const char = array[at];
    if (isQuoted) {
      if (char === '\\') at += 1;
      isQuoted = char !== '"';
    } else if (char === '"') isQuoted = true;
    else if (depth === 0 && (char === ',' || char === ']')) {
      elements.push(array.slice(start, at).trim());
      start = at + 1;
    } else if (char === '[' || char === '{') depth += 1;
    else if (char === ']' || char === '}') depth -= 1;
  }
  return elements.filter((element) => element !== '');
}
