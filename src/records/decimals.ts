/**
 * Finds the columns whose numbers have a decimal comma.
 *
 * 1. Where nobody has said how decimals are written, a column has commas when its texts are such numbers (or words
 *    without digits, as `n/a`) and at least one cannot be read otherwise: `10,5`, `0,125` and `1.234,56` can not, `1,234`
 *    could be a thousand. A column that leaves it open stays text and is named, so that the user can say what is meant.
 * 2. Who has said `,` has said what `1.234` is. That holds for all columns but those that show something else: numbers
 *    with a decimal point, or dates, versions and lists. Single texts that are no such number change nothing.
 * 3. No thousands begin with a zero: `0.125` has a decimal point.
 * 4. Who has said `,` may read files from several countries. Between commas, `"1,200"` beside `3.50` is a thousand: that
 *    table has no decimal commas.
 * 5. Except between semicolons, `2,4` may be a list. Such columns are left to a query, unless the table has a number that
 *    is no list, such as `2,05`.
 */
import type { SampleRow } from './sample-rows.ts';

/** Digits, in groups of three or not, and a comma with decimals or not. */
const DIGITS = String.raw`(?:\d+|[1-9]\d{0,2}(?:[. '\u00a0\u202f]\d{3})+)(?:,\d+)?`;
const NUMBER = new RegExp(`^[+-]?${DIGITS}$`);
/** A number with its unit or currency: `1,5 €`. */
const MEASURE = new RegExp(
  String.raw`^(?:(?:[$€£¥]|[A-Z]{3})[ \u00a0\u202f]?)?[+-]?${DIGITS}(?:[ \u00a0\u202f]?(?:[$€£¥%°]|\p{L}{1,4}\.?))?$`,
  'u',
);
const SURE = /,(?:\d{1,2}|\d{4,})$|^[+-]?0,|[. '\u00a0\u202f]\d{3},/;
const NO_LIST = /,0\d|[. '\u00a0\u202f]\d{3},/;
const OPEN = /^[+-]?\d{1,3},\d{3}$/;
const THOUSANDS = /^[+-]?\d{1,3}(?:\.\d{3})+$/;
const MILLIONS = /^[+-]?\d{1,3}(?:\.\d{3}){2,}$/;
/** Without such a field, no column is sure or open, and the start of a job saves the other tests. */
const SUSPECT = /,|^\s*[+-]?\d{1,3}\.\d{3}/;
const POINT = /^[+-]?(?:\d+|\d{1,3}(?:,\d{3})+)\.\d+$/;
/** Digits and what stands between them: a date, a time, a version, a list. */
const FIGURES = /^[+-]?\d[\d.,:;/'\- \u00a0\u202f]*$/;

/** Texts of a column without any number that make it one of words. */
const WORDS = 100;

export interface FoundDecimals {
  /** places from 0 of the columns with a decimal comma */
  readonly sure: readonly number[];
  /** places of the columns that leave it open */
  readonly open: readonly number[];
}

type Kind = 'sure' | 'open' | 'thousands' | 'millions' | 'point' | 'other';

/**
 * The columns with a decimal comma where nobody has said so (1).
 * @param rows the records of the sample
 * @param delimiter `;` is what programs write that have the comma for decimals
 */
export function decimalsOf(
  rows: readonly SampleRow[],
  width: number,
  delimiter: string,
  isQuery = false,
): FoundDecimals {
  if (!rows.some(({ fields }) => fields.some((text) => SUSPECT.test(text))))
    return { sure: [], open: [] };
  const kinds = Array.from({ length: width }, (_, column) => kindOf(textsOf(rows, column)));
  const placesOf = (...wanted: readonly Kind[]): number[] =>
    kinds.flatMap((kind, column) => (wanted.includes(kind) ? [column] : []));
  const commas = placesOf('sure');
  const hasNoList = (column: number): boolean =>
    textsOf(rows, column).some((text) => NO_LIST.test(text));
  // Except between semicolons, `2,4` may be a list, so the query decides (5).
  const mayBeLists = isQuery && delimiter[0] !== ';' && !commas.some(hasNoList);
  const sure = mayBeLists ? [] : commas;
  // 1.234 is a thousand beside decimal commas, and has three decimals beside decimal points
  const isGerman = sure.length > 0 || (delimiter[0] === ';' && !kinds.includes('point'));
  const open = placesOf('open', 'millions', ...(isGerman ? (['thousands'] as const) : []));
  return { sure, open };
}

/** Whether a number of the column has a decimal point and cannot be read otherwise: `1.5`, but not `1.234`. */
export function hasPoint(rows: readonly SampleRow[], column: number): boolean {
  return textsOf(rows, column).some(isPoint);
}

function isPoint(text: string): boolean {
  return POINT.test(text) && !NUMBER.test(text);
}

function textsOf(rows: readonly SampleRow[], column: number): string[] {
  return rows.map(({ fields }) => (fields[column] ?? '').trim()).filter((text) => text !== '');
}

function kindOf(texts: readonly string[]): Kind {
  const numbers = texts.filter((text) => NUMBER.test(text));
  const others = texts.filter((text) => !NUMBER.test(text));
  const measures = others.filter((text) => MEASURE.test(text));
  if (others.some(isPoint)) return 'point';
  if (others.length - measures.length > numbers.length) return 'other';
  if (others.some((text) => /\d/.test(text) && !MEASURE.test(text))) return 'other';
  if (numbers.some((text) => SURE.test(text))) return measures.length === 0 ? 'sure' : 'open';
  if (numbers.some((text) => OPEN.test(text))) return 'open';
  if (numbers.some((text) => MILLIONS.test(text))) return 'millions';
  return numbers.some((text) => THOUSANDS.test(text)) ? 'thousands' : 'other';
}

/** A column of which something stays as it is although the user has said `,`. */
export interface LeftColumn {
  readonly column: number;
  /** the first text of it that is no such number */
  readonly text: string;
  /** whether all of its numbers stay as they are */
  readonly isWhole: boolean;
}

export interface CommaColumns {
  /** places of the columns whose numbers are read with a decimal comma */
  readonly read: readonly number[];
  /** of them, those that have numbers with a comma or with thousands */
  readonly shown: readonly number[];
  readonly left: readonly LeftColumn[];
}

/** The columns whose numbers have a decimal comma because the user has said so (2). */
export function commaColumns(
  rows: readonly SampleRow[],
  width: number,
  delimiter: string,
): CommaColumns {
  const texts = Array.from({ length: width }, (_, column) => textsOf(rows, column));
  const point = delimiter[0] === ',' ? pointAmong(texts) : undefined;
  const columns = texts.map((each, column) => {
    const found = readWithComma(each);
    return point !== undefined && found.isRead && found.isShown
      ? { column, isRead: false, isShown: true, text: point }
      : { column, ...found };
  });
  const placesOf = (wanted: typeof columns): number[] => wanted.map(({ column }) => column);
  return {
    read: placesOf(columns.filter(({ isRead }) => isRead)),
    shown: placesOf(columns.filter(({ isRead, isShown }) => isRead && isShown)),
    left: columns.flatMap(({ column, isRead, text }) =>
      text === undefined ? [] : [{ column, text, isWhole: !isRead }],
    ),
  };
}

/** A number with a decimal point, where no number has a decimal comma for certain (4). */
function pointAmong(columns: readonly (readonly string[])[]): string | undefined {
  const kinds = columns.map(kindOf);
  return kinds.includes('sure') ? undefined : columns.flat().find(isPoint);
}

function readWithComma(texts: readonly string[]): {
  readonly isRead: boolean;
  readonly isShown: boolean;
  readonly text: string | undefined;
} {
  const numbers = texts.filter((text) => NUMBER.test(text));
  const others = texts.filter((text) => !NUMBER.test(text));
  const points = others.filter(isPoint);
  const figures = others.filter((text) => FIGURES.test(text) && !isPoint(text));
  const measures = others.filter((text) => MEASURE.test(text));
  const withSeparator = numbers.filter((text) => /\d\D/.test(text));
  const isOther =
    (figures.length > 0 && figures.length >= withSeparator.length) ||
    (points.length > 0 && !withSeparator.some((text) => text.includes(',')));
  const isText = texts.length >= WORDS && numbers.length + measures.length === 0;
  const words = others.length - points.length - figures.length - measures.length;
  const isOfNumbers = numbers.length + measures.length + points.length > words;
  const isConclusive =
    isOfNumbers && (points.length > 0 || withSeparator.length + measures.length > 0);
  const text = isConclusive ? others.find((each) => /\d/.test(each)) : undefined;
  return { isRead: !isOther && !isText, isShown: withSeparator.length > 0, text };
}
