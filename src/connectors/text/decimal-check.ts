/**
 * Refuses a CSV file whose numbers would depend on the order of its rows.
 *
 * With `decimal: ','`, the first rows decide which columns are *chosen* for conversion
 * (`records/decimals.ts`). `1.234` is a thousand in a chosen column and a fraction in any other. So
 * the source counts the values of the whole file, and fails if a column has such a number and the
 * counts contradict the choice. The counts do not depend on the order of the rows, so all orders
 * that succeed give a number the same meaning. No later task could do this, because each sees only
 * its share of the rows. Columns of text, and those that the job does not read, never fail it.
 *
 * `formats/mixed_decimals.py` applies the same rules without the engine.
 */
import { assert, type Fault, fault } from '../../core/index.ts';
import { type DecimalColumns, isTextColumn, type SourceSpec } from '../../job/index.ts';
import {
  addTally,
  type DecimalTally,
  recordFormatOf,
  type TallyLayout,
  type ValueKind,
} from '../../kernels/index.ts';

export interface CheckedFile {
  readonly name: string;
  /** The settings for this file. */
  readonly source: SourceSpec;
  readonly columns: DecimalColumns;
}

/** What all columns of a comma-separated file that has a decimal point suggest together. */
type Convention = 'points' | 'commas' | null;

const ADDRESS_GROUPS = 4;

export class DecimalCheck {
  /** The offset up to which the text has been counted. */
  countedTo = 0;
  readonly layout: TallyLayout;
  readonly #file: CheckedFile;
  readonly #names: readonly string[];
  readonly #chosen: ReadonlySet<number>;
  readonly #texts: ReadonlySet<string>;
  readonly #totals: readonly DecimalTally[];
  /**
   * All files of a followed log or folder take the choice that was made for the first one, so their
   * values can contradict its thousands too.
   */
  readonly #isInherited: boolean;

  private constructor(file: CheckedFile) {
    const format = recordFormatOf(file.source);
    assert(format.kind === 'table', 'only a table has decimal commas');
    this.#file = file;
    this.#names = format.names;
    this.#chosen = new Set(format.decimals);
    this.#texts = new Set(file.source.checksDecimals?.texts);
    this.#isInherited = file.source.follow && file.source.said === undefined;
    const thousands = new Map(this.#isInherited ? file.source.checksDecimals?.thousands : []);
    this.#totals = format.names.map((name) => {
      const example = thousands.get(name);
      return example === undefined ? {} : { ambiguous: { count: 0, example } };
    });
    this.layout = {
      delimiter: format.delimiter,
      width: format.names.length,
      header: format.repeated,
    };
  }

  /** Undefined if the file needs no check. */
  static of(file: CheckedFile): DecimalCheck | undefined {
    const { checksDecimals, format } = file.source;
    const isTable = format === 'csv' || format === 'tsv';
    return checksDecimals && isTable ? new DecimalCheck(file) : undefined;
  }

  /** Adds the tallies of the text between `countedTo` and `end`. */
  add(tallies: readonly DecimalTally[], end: number): void {
    for (const [column, tally] of tallies.entries()) addTally(this.#totals[column], tally);
    this.countedTo = Math.max(this.countedTo, end);
  }

  /** Passes over text that is no record. */
  skip(start: number, end: number): void {
    if (this.countedTo === start) this.countedTo = end;
  }

  /** The error for the rows so far; null if they agree with the choice. */
  problem(): Fault | null {
    const { name: source, columns } = this.#file;
    const resemblesFirst = this.#resemblesFirstFile();
    const convention = this.#convention(resemblesFirst);
    for (const [place, column] of this.#names.entries()) {
      const use = columns.get(column.toLowerCase()) ?? columns.get('*');
      const isText = this.#texts.has(column) || isTextColumn(this.#file.source, column);
      if (use === undefined || isText) continue;
      const tally = this.#totals[place];
      const isChosen = this.#chosen.has(place);
      let number = isChosen
        ? (wronglyConverted(tally, convention) ?? this.#address(column, tally))
        : this.#missed(tally, convention, resemblesFirst);
      if (!isChosen && use === 'number') number ??= commaAmongPoints(tally);
      if (number === undefined) continue;
      const code = this.#isInherited ? 'FOLLOWED_DECIMALS_UNCLEAR' : 'SOURCE_DECIMALS_UNCLEAR';
      return fault(code, { source, column, number });
    }
    return null;
  }

  /** Nothing shows that `192.168.178.101` is a number among words, or in a column that has no other kind and is not parsed. */
  #address(column: string, tally: DecimalTally): string | undefined {
    const example = tally.millions?.example;
    if (example?.split('.').length !== ADDRESS_GROUPS) return undefined;
    const isMostlyWords = !tally.comma && count(tally, 'word') > count(tally, 'rewritable');
    const parsed = this.#file.source.checksDecimals?.parsed ?? [];
    const isParsed = parsed.includes(column.toLowerCase()) || parsed.includes('*');
    return isMostlyWords || (hasOnlyMillions(tally) && !isParsed) ? example : undefined;
  }

  /**
   * Whether this file may rely on what the first one has shown, because nothing marks it as another
   * kind of export. A log's new file may have only `52.123` so far, or no comma yet.
   */
  #resemblesFirstFile(): boolean {
    const { delimiter, checksDecimals: first } = this.#file.source;
    if (!this.#isInherited || first?.delimiter !== delimiter[0]) return false;
    if (delimiter[0] === ',' && !first.hasCommas && this.#totals.some(provesCommas)) return false;
    return !this.#totals.some((tally, place) =>
      this.#chosen.has(place) ? tally.point && !tally.comma : provesCommas(tally),
    );
  }

  #convention(resemblesFirst: boolean): Convention {
    const { delimiter, checksDecimals: first } = this.#file.source;
    if (delimiter[0] !== ',' || !this.#totals.some(({ point }) => point)) return null;
    if (resemblesFirst && first?.hasCommas) return null;
    return this.#totals.some(provesCommas) ? 'commas' : 'points';
  }

  /** A number of a column that is not chosen, but should be. */
  #missed(
    tally: DecimalTally,
    convention: Convention,
    resemblesFirst: boolean,
  ): string | undefined {
    if (!suggestsCommas(tally, convention)) return undefined;
    const comma = this.#file.source.delimiter[0] === ',' ? tally.sure : tally.comma;
    const hasOwnReason = comma !== undefined || tally.figure !== undefined;
    return hasOwnReason || !resemblesFirst ? withTwoMeanings(tally, convention) : undefined;
  }
}

function count(tally: DecimalTally, kind: ValueKind): number {
  return tally[kind]?.count ?? 0;
}

/** Whether every number has several points, as `192.168.178.101` does. */
function hasOnlyMillions(tally: DecimalTally): boolean {
  return !tally.integer && count(tally, 'millions') === count(tally, 'rewritable');
}

function provesCommas(tally: DecimalTally): boolean {
  if (tally.sure === undefined || tally.list !== undefined) return false;
  const isMostlyNumbers =
    count(tally, 'integer') + count(tally, 'rewritable') >= count(tally, 'word');
  return isMostlyNumbers && count(tally, 'comma') >= count(tally, 'figure');
}

function suggestsCommas(tally: DecimalTally, convention: Convention): boolean {
  if (convention === 'points') return false;
  if (tally.point !== undefined) return count(tally, 'comma') >= count(tally, 'figure');
  return count(tally, 'rewritable') > count(tally, 'figure');
}

/** `1.234`, or `1,200` in a comma-separated file that has a decimal point. */
function withTwoMeanings(tally: DecimalTally, convention: Convention): string | undefined {
  return tally.ambiguous?.example ?? (convention === null ? undefined : tally.unsure?.example);
}

/** A value of a column that is chosen, but should not be. */
function wronglyConverted(tally: DecimalTally, convention: Convention): string | undefined {
  if (tally.point && tally.unconfirmed) return tally.unconfirmed.example;
  const hasNoEvidence = !(tally.rewritable || tally.point) && convention !== 'points';
  if (hasNoEvidence || suggestsCommas(tally, convention)) return undefined;
  return withTwoMeanings(tally, convention) ?? falseNumber(tally);
}

/** A value that only looks like a number: `1,2` beside `1,2,3`, or an IP address beside others. */
function falseNumber(tally: DecimalTally): string | undefined {
  if (tally.comma && tally.comma.count <= count(tally, 'list')) return tally.comma.example;
  return hasDatesOrLists(tally) ? tally.millions?.example : undefined;
}

/** A number such as `2,50`, which would have been converted in the first rows. */
function commaAmongPoints(tally: DecimalTally): string | undefined {
  return hasDatesOrLists(tally) ? undefined : tally.sure?.example;
}

function hasDatesOrLists(tally: DecimalTally): boolean {
  return count(tally, 'figure') > count(tally, 'point');
}
