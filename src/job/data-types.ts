/**
 * The types that sources declare, Python steps report and sinks create. A value always travels as JSON, and its type
 * says how to read that JSON; `manual/formats.md` has the table. Every type is nullable.
 *
 *     type   = scalar | "decimal" ["(" (precision | "*") "," scale ")"] | "duration" ["(" unit ")"]
 *            | "binary" ["(" encoding ")"] | "list<" type ">" | "map<" type "," type ">"
 *            | "struct<" [field {"," field}] ">"
 *     field  = (identifier | JSON string) ":" type
 *
 * `operators/rainstorm/formats/data_types.py` implements the same grammar.
 */

const SCALARS = [
  'null',
  'boolean',
  'int8',
  'int16',
  'int32',
  'int64',
  'uint64',
  'integer',
  'float',
  'double',
  'string',
  'json',
  'date',
  'time',
  'time_ns',
  'timestamp',
  'timestamp_ns',
  'timestamptz',
  'timestamptz_ns',
  'interval',
  'uuid',
] as const;
const UNITS = ['s', 'ms', 'us', 'ns'] as const;
const ENCODINGS = ['hex', 'utf8'] as const;

export type ScalarKind = (typeof SCALARS)[number];

export type DataType =
  | { readonly kind: ScalarKind }
  /** Null stands for any number of digits. A precision implies a scale. */
  | { readonly kind: 'decimal'; readonly precision: number | null; readonly scale: number | null }
  /** An integer count of `unit`; without a unit, a number of seconds that may have a fraction. */
  | { readonly kind: 'duration'; readonly unit: (typeof UNITS)[number] | null }
  /** `encoding` is how a JSON string spells the bytes. */
  | { readonly kind: 'binary'; readonly encoding: 'base64' | (typeof ENCODINGS)[number] }
  | { readonly kind: 'list'; readonly item: DataType }
  | { readonly kind: 'map'; readonly key: DataType; readonly value: DataType }
  | { readonly kind: 'struct'; readonly fields: ReadonlyMap<string, DataType> };

/** The types of a record's fields, by name. A field that is not listed is what its JSON says. */
export type FieldTypes = Readonly<Record<string, string>>;

/** DuckDB, Spark and Arrow's 128-bit decimals share this limit. */
export const DECIMAL_DIGITS_MAX = 38;
/** PostgreSQL's limit. */
const PRECISION_MAX = 1000;
const DEPTH_MAX = 64;
/** A word, a JSON string, or any other single character. */
const TOKEN = /\w+|"(?:[^"\\\p{Cc}]|\\["\\/bfnrt]|\\u[\da-fA-F]{4}|[\x7f-\x9f])*"|\S/gu;
const IDENTIFIER = /^\w+$/;

export const COLUMN_TYPES_RULE = `a type such as int64, double, string, date, timestamptz, uuid, list<int64>, or decimal(PRECISION,SCALE) with at most ${DECIMAL_DIGITS_MAX} digits (see \`rainstorm help types\`)`;

/** Whether a sink may declare a column of this type. */
export function isColumnType(text: string): boolean {
  const type = parseType(text);
  if (type?.kind === 'decimal') return (type.precision ?? 0) <= DECIMAL_DIGITS_MAX;
  return type !== null && type.kind !== 'null';
}

/** Null if `text` is not a type. */
export function parseType(text: string): DataType | null {
  const tokens: string[] = (text.match(TOKEN) ?? []).reverse();
  const type = readType(tokens, 0);
  return tokens.length === 0 ? type : null;
}

export function formatType(type: DataType): string {
  switch (type.kind) {
    case 'decimal':
      return type.scale === null ? 'decimal' : `decimal(${type.precision ?? '*'},${type.scale})`;
    case 'duration':
      return type.unit === null ? 'duration' : `duration(${type.unit})`;
    case 'binary':
      return type.encoding === 'base64' ? 'binary' : `binary(${type.encoding})`;
    case 'list':
      return `list<${formatType(type.item)}>`;
    case 'map':
      return `map<${formatType(type.key)},${formatType(type.value)}>`;
    case 'struct': {
      const fields = Array.from(type.fields, ([name, field]) => {
        return `${IDENTIFIER.test(name) ? name : JSON.stringify(name)}:${formatType(field)}`;
      });
      return `struct<${fields.join(',')}>`;
    }
    default:
      return type.kind;
  }
}

/** @param tokens in reverse order; those of the type are removed */
function readType(tokens: string[], depth: number): DataType | null {
  const kind = tokens.pop();
  if (depth > DEPTH_MAX) return null;
  if (kind === 'decimal') return readDecimal(tokens);
  if (kind === 'duration') {
    const unit = skip(tokens, '(') ? readChoice(tokens, UNITS) : null;
    return unit === undefined ? null : { kind, unit };
  }
  if (kind === 'binary') {
    const encoding = skip(tokens, '(') ? readChoice(tokens, ENCODINGS) : 'base64';
    return encoding === undefined ? null : { kind, encoding };
  }
  if (kind === 'list' || kind === 'map' || kind === 'struct') {
    const type = skip(tokens, '<') ? readContainer(kind, tokens, depth + 1) : null;
    return skip(tokens, '>') ? type : null;
  }
  const scalar = SCALARS.find((each) => each === kind);
  return scalar === undefined ? null : { kind: scalar };
}

function readContainer(
  kind: 'list' | 'map' | 'struct',
  tokens: string[],
  depth: number,
): DataType | null {
  if (kind !== 'struct') {
    const first = readType(tokens, depth);
    if (kind === 'list') return first && { kind, item: first };
    const value = skip(tokens, ',') ? readType(tokens, depth) : null;
    return first && value && { kind, key: first, value };
  }
  const fields = new Map<string, DataType>();
  while (fields.size === 0 ? tokens.at(-1) !== '>' : skip(tokens, ',')) {
    const name = tokens.pop() ?? '';
    const type = skip(tokens, ':') ? readType(tokens, depth) : null;
    const isName = IDENTIFIER.test(name) || name.length > 1; // any other long token is a JSON string
    if (type === null || !isName) return null;
    fields.set(name[0] === '"' ? JSON.parse(name) : name, type);
  }
  return { kind, fields };
}

function readDecimal(tokens: string[]): DataType | null {
  if (!skip(tokens, '(')) return { kind: 'decimal', precision: null, scale: null };
  const text = tokens.splice(-4).reverse().join(''); // the next four tokens, such as `10,2)`
  const [match, digits, places] = /^(\*|[1-9]\d*),(\d+)\)$/.exec(text) ?? [];
  const precision = digits === '*' ? null : Number(digits);
  const scale = Number(places);
  const most = precision ?? PRECISION_MAX;
  const isValid = match !== undefined && scale <= most && most <= PRECISION_MAX;
  return isValid ? { kind: 'decimal', precision, scale } : null;
}

function readChoice<T extends string>(tokens: string[], choices: readonly T[]): T | undefined {
  const token = tokens.pop();
  return skip(tokens, ')') ? choices.find((choice) => choice === token) : undefined;
}

/** Consumes the next token if it is `token`, and returns whether it was. */
function skip(tokens: string[], token: string): boolean {
  return tokens.at(-1) === token && tokens.pop() !== undefined;
}
