/** The usual spellings of values, for the copy kernel. Each `skip` function returns the end of one at `at`, or -1 if there is none. */

/** Every decimal number of at most 15 digits survives the trip through a double. */
const SHORT_NUMBER_BYTES = 15;
/** The same for a 32-bit float, and the digits that tell any two of them apart. */
const [SHORT_FLOAT_BYTES, FLOAT_DIGITS_MAX] = [6, 9];
const [SPACE, PLUS, MINUS, DOT, ZERO, COLON] = Buffer.from(' +-.0:');
const [LETTER_P, LETTER_S, LETTER_T, LETTER_Z, CAPITAL_A, SMALL_A, ANY_HEX] =
  Buffer.from('PSTZAax');
/** In a pattern, 0 stands for a digit, and x for a hexadecimal one. */
const [DATE, TIME, HOURS, MINUTES, UUID] = [
  '0000-00-00',
  '00:00:00',
  '00',
  ':00',
  'xxxxxxxx-xxxx-xxxx-xxxx-xxxxxxxxxxxx',
].map((pattern) => Buffer.from(pattern));
const YEAR_ZERO = Buffer.from('0000');
const [DATE_UNITS, TIME_UNITS, HEX_START] = ['YMD', 'HMS', '\\\\x'].map((it) => Buffer.from(it));

export function skipInteger(b: Buffer, at: number): number {
  const first = b[at] === MINUS ? at + 1 : at;
  const end = skipDigits(b, first);
  return end === first || (b[first] === ZERO && end > first + 1) ? -1 : end;
}

export function skipFraction(b: Buffer, at: number, placesMax: number): number {
  if (at < 0 || b[at] !== DOT) return at;
  const end = skipDigits(b, at + 1);
  return end === at + 1 || end - at - 1 > placesMax ? -1 : end;
}

export function skipDouble(b: Buffer, at: number): number {
  const point = skipInteger(b, at);
  const end = skipFraction(b, point, Number.POSITIVE_INFINITY);
  if (end - at <= SHORT_NUMBER_BYTES) return end;
  const text = b.toString('latin1', at, end);
  return end > point && String(Number(text)) === text ? end : -1;
}

/** A number that a 32-bit float equals or prints as. */
export function skipFloat(b: Buffer, at: number): number {
  const end = skipDouble(b, at);
  if (end - at <= SHORT_FLOAT_BYTES) return end;
  const text = b.toString('latin1', at, end);
  const float = Math.fround(Number(text));
  if (float === Number(text)) return end;
  const digits = text.replace(/^[-0.]*|\./g, '').length;
  return digits <= FLOAT_DIGITS_MAX && float.toPrecision(digits) === text ? end : -1;
}

function skipDigits(b: Buffer, at: number): number {
  let i = at;
  while (isDigit(b[i])) i++;
  return i;
}

/** PostgreSQL has no year 0. */
export function skipDate(b: Buffer, at: number): number {
  return skipWord(b, at, YEAR_ZERO) < 0 ? skipPattern(b, at, DATE) : -1;
}

export function skipTimestamp(b: Buffer, at: number, placesMax: number): number {
  const day = skipDate(b, at);
  if (day < 0 || (b[day] !== LETTER_T && b[day] !== SPACE)) return -1;
  return skipTime(b, day + 1, placesMax);
}

export function skipTime(b: Buffer, at: number, placesMax: number): number {
  return skipFraction(b, skipPattern(b, at, TIME), placesMax);
}

/** Whether a date, time or interval in any spelling has neither a year before 1 nor more than six decimal places. */
export function isPlainTime(b: Buffer, at: number, end: number): boolean {
  if (b[at] === MINUS || (end - at > YEAR_ZERO.length && skipWord(b, at, YEAR_ZERO) >= 0))
    return false;
  for (let i = at, places = -1; i < end; i++) {
    places = b[i] === DOT ? 0 : places >= 0 && isDigit(b[i]) ? places + 1 : -1;
    if (places > 6) return false;
  }
  return true;
}

/** In ISO 8601, such as `P1Y-2DT3.5S`. */
export function skipInterval(b: Buffer, at: number, placesMax: number): number {
  if (b[at] !== LETTER_P) return -1;
  const days = skipAmounts(b, at + 1, DATE_UNITS, placesMax);
  if (b[days] !== LETTER_T) return days > at + 1 ? days : -1;
  const end = skipAmounts(b, days + 1, TIME_UNITS, placesMax);
  return end > days + 1 ? end : -1;
}

/** Each of the units is optional. */
function skipAmounts(b: Buffer, at: number, units: Buffer, placesMax: number): number {
  let i = at;
  for (let n = 0; n < units.length; n++) {
    const end = skipFraction(b, skipInteger(b, i), units[n] === LETTER_S ? placesMax : 0);
    if (end >= 0 && b[end] === units[n]) i = end + 1;
  }
  return i;
}

export function skipUuid(b: Buffer, at: number): number {
  return skipPattern(b, at, UUID);
}

/** `\\x` and pairs of lowercase digits, which is the same in JSON and in the text of COPY. */
export function skipHex(b: Buffer, at: number): number {
  let i = skipWord(b, at, HEX_START);
  while (i >= 0 && isLowerHex(b[i]) && isLowerHex(b[i + 1])) i += 2;
  return i;
}

export function skipOffset(b: Buffer, at: number): number {
  if (at < 0) return -1;
  if (b[at] === LETTER_Z) return at + 1;
  const end = b[at] === PLUS || b[at] === MINUS ? skipPattern(b, at + 1, HOURS) : -1;
  return end >= 0 && b[end] === COLON ? skipPattern(b, end, MINUTES) : end;
}

function skipPattern(b: Buffer, at: number, pattern: Buffer): number {
  for (let i = 0; i < pattern.length; i++) {
    const byte = b[at + i];
    const wanted = pattern[i];
    if (wanted === ANY_HEX ? !isHex(byte) : wanted === ZERO ? !isDigit(byte) : byte !== wanted)
      return -1;
  }
  return at + pattern.length;
}

export function skipWord(b: Buffer, at: number, word: Uint8Array): number {
  for (let i = 0; i < word.length; i++) if (b[at + i] !== word[i]) return -1;
  return at + word.length;
}

function isDigit(byte: number): boolean {
  return byte >= ZERO && byte <= ZERO + 9;
}

function isLowerHex(byte: number): boolean {
  return isDigit(byte) || (byte >= SMALL_A && byte < SMALL_A + 6);
}

function isHex(byte: number): boolean {
  return isLowerHex(byte) || (byte >= CAPITAL_A && byte < CAPITAL_A + 6);
}
