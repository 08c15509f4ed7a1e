/**
 * Looks for a field in quotes with a line break inside: whoever takes a table line by line cuts it. The
 * loops compare each byte with one or two others, which takes a second a GiB.
 */
const LF = 10;
const QUOTE = 34;
/** No closing quote stands in front of the next byte. */
const NOWHERE = -2;

export class QuotedBreaks {
  readonly #delimiter: number;
  #isInQuotes = false;
  /** the byte in front of the next piece */
  #before = LF;
  /** where the last closing quote is in the next piece: at -1, in front of it, or nowhere */
  #closedAt = NOWHERE;

  constructor(delimiter: string) {
    this.#delimiter = delimiter.charCodeAt(0);
  }

  /** Whether there is one in `piece`, which follows the one before. */
  isIn(piece: Uint8Array): boolean {
    const size = piece.length;
    if (size === 0) return false;
    let isInQuotes = this.#isInQuotes;
    let closedAt = this.#closedAt;
    const bytes = Buffer.from(piece.buffer, piece.byteOffset, size);
    for (let i = isInQuotes ? 0 : bytes.indexOf(QUOTE); i >= 0 && i < size; i++) {
      if (isInQuotes) {
        while (i < size && piece[i] !== QUOTE && piece[i] !== LF) i += 1;
        if (i === size) break;
        if (piece[i] === LF) return true;
        isInQuotes = false;
        closedAt = i;
      } else {
        while (i < size && piece[i] !== QUOTE) i += 1;
        if (i === size) break;
        const before = i === 0 ? this.#before : piece[i - 1];
        // Behind a closing quote it is the second half of a doubled one.
        isInQuotes = before === LF || before === this.#delimiter || closedAt === i - 1;
      }
    }
    this.#isInQuotes = isInQuotes;
    this.#before = piece[size - 1];
    this.#closedAt = closedAt === size - 1 ? -1 : NOWHERE;
    return false;
  }
}
