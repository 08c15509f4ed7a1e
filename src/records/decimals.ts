/**
 * Finds the CSV columns whose numbers have a decimal comma, as in `1.234,56`.
 *
 * 1. Without a setting (`decimalsOf`), a column is "sure" if it holds such numbers, apart from
 *    words like `n/a`, and at least one is unambiguous: `10,5`, `0,125` or `1.234,56`. With only
 *    numbers like `1,234`, it is "open": it stays text, and the user is asked to choose.
 * 2. If the user has set `,` (`commaColumns`), `1.234` is a thousand. That applies to all columns
 *    except those that clearly hold decimal points, dates, versions or lists, and those of text
 *    that the job does not parse as numbers.
 * 3. A number with thousands separators never begins with a zero: `0.125` has a decimal point.
 * 4. A user who has set `,` may still read files from other countries. A comma-separated file with
 *    `3.50` and no sure column has no decimal commas, so `"1,200"` is a thousand there.
 * 5. Unless the delimiter is a semicolon, `2,4` may be a list. For a query, such columns stay text,
 *    unless the file has a number that cannot be a list, such as `2,05`.
 */
import type { FieldRef, SampledDecimals } from '../job/index.ts';
import type { SampleRow } from './sample-rows.ts';

/** `1234`, `1.234` or `1 234`, optionally followed by a comma and decimals. */
const DIGITS = String.raw`(?:\d+|[1-9]\d{0,2}(?:[. '\u00a0\u202f]\d{3})+)(?:,\d+)?`;
const NUMBER = new RegExp(`^[+-]?${DIGITS}$`);
/** A number with its unit or currency: `1,5 €`. */
const MEASURE = new RegExp(
  String.raw`^(?:(?:[$€£¥]|[A-Z]{3})[ \u00a0\u202f]?)?[+-]?${DIGITS}(?:[ \u00a0\u202f]?(?:[$€£¥%°]|\p{L}{1,4}\.?))?$`,
  'u',
);
/** The comma cannot separate thousands: `1,5`, `1,2345`, `0,125` or `1.234,567`. */
const SURE_COMMA = /,(?:\d{1,2}|\d{4,})$|^[+-]?0,|[. '\u00a0\u202f]\d{3},/;
/** The comma cannot separate the items of a list: `2,05` or `1.234,5`. */
const NO_LIST = /,0\d|[. '\u00a0\u202f]\d{3},/;
/** `1,234` */
const AMBIGUOUS_COMMA = /^[+-]?\d{1,3},\d{3}$/;
/** `1.234`, with one or more groups. */
const THOUSANDS = /^[+-]?\d{1,3}(?:\.\d{3})+$/;
/** `1.234.567`, with two or more groups. */
const MILLIONS = /^[+-]?\d{1,3}(?:\.\d{3}){2,}$/;
/** A quick first test: without such a field, no column can be sure or open. */
const SUSPECT = /,|^\s*[+-]?\d{1,3}\.\d{3}/;
/** `1.5` or `1,234.5` */
const POINT = /^[+-]?(?:\d+|\d{1,3}(?:,\d{3})+)\.\d+$/;
/** Digits with any separators: a date, a time, a version or a list. */
const FIGURES = /^[+-]?\d[\d.,:;/'\- \u00a0\u202f]*$/;

/** A column with this many values and no number among them is text. */
const TEXT_VALUES_MIN = 100;

/** These stand for a missing number, so they are no sign of text. */
const MISSING = new Set(['NA', 'N/A', 'n/a', '#N/A', 'NULL', 'null', 'None', '\\N', '-']);

export interface FoundDecimals {
  /** The indexes of the columns with a decimal comma. */
  readonly sure: readonly number[];
  /** The indexes of the ambiguous columns. */
  readonly open: readonly number[];
}

type Kind = 'sure' | 'open' | 'thousands' | 'millions' | 'point' | 'other';

/**
 * Detects the columns with a decimal comma, if the user has set nothing (1).
 * @param rows the records of the sample
 * @param delimiter a semicolon suggests decimal commas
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
  const isCommaLocale = sure.length > 0 || (delimiter[0] === ';' && !kinds.includes('point'));
  const open = isCommaLocale
    ? placesOf('open', 'millions', 'thousands')
    : placesOf('open', 'millions');
  return { sure, open };
}

/** Whether the column has numbers that a decimal comma would change, and none with a decimal point. */
export function mayHaveComma(rows: readonly SampleRow[], column: number): boolean {
  return !['point', 'other'].includes(kindOf(textsOf(rows, column)));
}

/**
 * Whether a number of the column has a decimal point and cannot be read otherwise: `1.5`, but not
 * `1.234`.
 */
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
  const isMostlyText = others.length - measures.length > numbers.length;
  if (isMostlyText) return 'other';
  const hasOtherFigures = others.some((text) => /\d/.test(text) && !MEASURE.test(text));
  if (hasOtherFigures) return 'other';
  if (numbers.some((text) => SURE_COMMA.test(text))) return measures.length === 0 ? 'sure' : 'open';
  if (numbers.some((text) => AMBIGUOUS_COMMA.test(text))) return 'open';
  if (numbers.some((text) => MILLIONS.test(text))) return 'millions';
  return numbers.some((text) => THOUSANDS.test(text)) ? 'thousands' : 'other';
}

/** A column with values that are not converted, although the user has set `,`. */
export interface LeftColumn {
  readonly column: number;
  /** An example of a value that is no number with a decimal comma. */
  readonly text: string;
  /** Whether the whole column is left unconverted. */
  readonly isWhole: boolean;
}

export interface CommaColumns {
  /** The indexes of the columns that are read with a decimal comma. */
  readonly read: readonly number[];
  /** The subset in which the sample has a number with a comma or a thousands separator. */
  readonly shown: readonly number[];
  readonly left: readonly LeftColumn[];
}

/**
 * The columns whose numbers have a decimal comma because the user has said so (2).
 * @param includesText whether to include the columns that have no number. Job files do not.
 * @param kept the result of `textColumns`
 */
export function commaColumns(
  rows: readonly SampleRow[],
  names: readonly string[],
  delimiter: string,
  { includesText, kept }: { includesText: boolean; kept: readonly string[] },
): CommaColumns {
  const texts = names.map((_, column) => textsOf(rows, column));
  const point = delimiter[0] === ',' ? pointAmong(texts) : undefined;
  const columns = texts.map((values, column) => {
    if (kept.includes(names[column]))
      return { column, isRead: false, isShown: false, text: undefined };
    const found = readWithComma(values, includesText && point === undefined);
    const isOverruled = point !== undefined && found.isRead && found.isShown; // rule 4
    if (isOverruled) return { column, isRead: false, isShown: true, text: point };
    return { column, ...found };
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

/**
 * The columns that have mostly words, and keep every character (2).
 * @param parsed as in `SampledDecimals`. If it is unknown, any number that an operator could parse counts.
 */
export function textColumns(
  rows: readonly SampleRow[],
  names: readonly string[],
  parsed: readonly string[] | undefined,
): string[] {
  return names.filter((name, column) => {
    const texts = textsOf(rows, column).filter((text) => !MISSING.has(text));
    const numbers = texts.filter((text) => MEASURE.test(text));
    const words = texts.filter((text) => !MEASURE.test(text) && !FIGURES.test(text));
    if (words.length <= numbers.length) return false;
    if (parsed !== undefined) return !parsed.includes('*') && !parsed.includes(name.toLowerCase());
    if (numbers.length === 0) return words.length >= TEXT_VALUES_MIN;
    return numbers.every((text) => MILLIONS.test(text));
  });
}

/** @param converted the names of the columns that `commaColumns` has chosen */
export function sampledDecimals(
  rows: readonly SampleRow[],
  names: readonly string[],
  converted: readonly FieldRef[],
  delimiter: string,
): SampledDecimals {
  const columns = names.map((_, column) => textsOf(rows, column));
  const thousands: [string, string][] = [];
  for (const [column, texts] of columns.entries()) {
    const numbers = texts.filter((text) => NUMBER.test(text));
    const example = numbers.find((text) => POINT.test(text));
    const isAssumed = example !== undefined && !numbers.some((text) => text.includes(','));
    if (isAssumed && converted.includes(names[column])) thousands.push([names[column], example]);
  }
  return { delimiter: delimiter[0], hasCommas: columns.map(kindOf).includes('sure'), thousands };
}

/** A number with a decimal point, where no number has a decimal comma for certain (4). */
function pointAmong(columns: readonly (readonly string[])[]): string | undefined {
  const kinds = columns.map(kindOf);
  return kinds.includes('sure') ? undefined : columns.flat().find(isPoint);
}

/** Judges one column by rule 2. The results correspond to `read`, `shown` and `left`. */
function readWithComma(
  texts: readonly string[],
  includesText: boolean,
): {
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
  const isMostlyFigures = figures.length > 0 && figures.length >= withSeparator.length;
  const hasOnlyPoints = points.length > 0 && !withSeparator.some((text) => text.includes(','));
  const isText = texts.length >= TEXT_VALUES_MIN && numbers.length + measures.length === 0;
  const isRead = !isMostlyFigures && !hasOnlyPoints && (includesText || !isText);

  // An unconverted value is worth reporting only in a column that is mostly numbers.
  const words = others.length - points.length - figures.length - measures.length;
  const isMostlyNumbers = numbers.length + measures.length + points.length > words;
  const isConclusive =
    isMostlyNumbers && (points.length > 0 || withSeparator.length + measures.length > 0);
  const text = isConclusive ? others.find((each) => /\d/.test(each)) : undefined;
  return { isRead, isShown: withSeparator.length > 0, text };
}
