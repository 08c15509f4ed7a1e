/** Cuts the body of a POST into records. Their text is kept, so large numbers stay exact. */
import { isUtf8 } from 'node:buffer';

const JSON_TYPE = /^application\/(?:[\w.-]+\+)?json\s*(?:;|$)/i;

/**
 * A JSON body is one record, or one per element if it is an array. Any other body has a record on
 * each line that is not empty. A string says why the body is refused.
 */
export function recordsOf(body: Buffer, contentType = ''): Buffer[] | string {
  if (!isUtf8(body)) return 'the body is not valid UTF-8';
  const text = body.toString().replace(/^\ufeff/, '');
  if (!JSON_TYPE.test(contentType)) {
    return text.split(/\r?\n/).flatMap((line) => (line === '' ? [] : Buffer.from(line)));
  }
  try {
    JSON.parse(text);
  } catch {
    return 'the body is not valid JSON; send JSON Lines as application/x-ndjson';
  }
  // Valid JSON has line breaks only between its tokens.
  const line = text.replace(/[\r\n][\r\n\t ]*/g, '').trim();
  return (line.startsWith('[') ? elementsOf(line) : [line]).map((value) => Buffer.from(value));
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
