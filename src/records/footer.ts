/**
 * The last lines of a CSV file, such as a spreadsheet's row of totals. `footer` drops them, and
 * without it, a row of totals is refused. `formats/footer.py` does the same without the engine.
 */

/** Blank lines, and those that have only delimiters, do not count. */
const FILLER = new Set(Buffer.from(' \t\r\n,;|'));
const LINE_ENDS = new Set(Buffer.from('\r\n'));
/** The first field that is not empty is such a label, and a number follows. */
const TOTALS =
  /^[\s",;|]*((?:grand |sub)?total[es]?|totaal|sum|summe|gesamt(?:summe|ergebnis)?):? *"?[,;|\t].*\d/i;

/** Where the last `count` lines of `text` begin; 0 if it has fewer. */
function startOfLast(text: Uint8Array, count: number): number {
  let start = text.length;
  for (let line = 0; line < count; line++) {
    while (start > 0 && FILLER.has(text[start - 1])) start--;
    while (start > 0 && !LINE_ENDS.has(text[start - 1])) start--;
  }
  return start;
}

/** Withholds the last lines of a text until others follow them. */
export class Footer {
  readonly #lines: number;
  #held = Buffer.alloc(0);

  constructor(lines: number) {
    this.#lines = lines;
  }

  write(text: Uint8Array): Uint8Array {
    const all = Buffer.concat([this.#held, text]);
    const start = startOfLast(all, this.#lines);
    this.#held = all.subarray(start);
    return all.subarray(0, start);
  }
}

/** The label of the last line of `text`, if that is a row of totals. */
export function totalsLabel(text: Uint8Array): string | undefined {
  return TOTALS.exec(Buffer.from(text.subarray(startOfLast(text, 1))).toString())?.[1];
}

/** The text without its last line, if that is a row of totals. */
export function withoutTotals(text: Uint8Array): Uint8Array {
  return totalsLabel(text) === undefined ? text : text.subarray(0, startOfLast(text, 1));
}
