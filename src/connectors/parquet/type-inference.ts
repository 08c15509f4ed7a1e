/**
 * Finds a type that holds every value of a column exactly. That is the type that the values declare, or else the first of
 * `INFERRED` that fits. `json` holds anything. Lists, maps and structs have an inference for each of their members.
 *
 *   1, 2 -> int64        1, 2.5 -> double        1, "a" -> json
 */
import { type DataType, DECIMAL_DIGITS_MAX, parseType } from '../../job/index.ts';
import { isInteger, mapLeaves } from '../types/forms.ts';
import { elementsOf, type Field, membersOf } from '../types/row.ts';
import { exactNumber } from '../types/values.ts';
import { type ColumnType, columnType, DEFAULT_SCALE, keyField } from './column-types.ts';

const INFERRED =
  'boolean duration(us) duration(ns) interval int64 double binary uuid time time_ns date timestamp timestamptz timestamp_ns timestamptz_ns string'
    .split(' ')
    .flatMap((text) => parseType(text) ?? []);
/** No plain JSON value is taken for one of these. */
const ONLY_TYPED = /^(?:duration|interval|binary|uuid|time|time_ns)$/;
const JSON_TYPE: DataType = { kind: 'json' };
export const DEPTH_MAX = 16;
export const STRUCT_FIELDS_MAX = 1000;

export interface InferenceRules {
  /** False if later files must have the same type, for values that are not known yet. */
  readonly isFinal: boolean;
  /** Whether plain lists and objects may become lists and structs. */
  readonly nestsPlain: boolean;
  /** Whether a column whose reported type becomes text takes its earlier values as text too, as that of a query does. */
  readonly widensToText?: boolean;
}

export class TypeInference {
  readonly #rules: InferenceRules;
  readonly #depth: number;
  #shape: 'none' | 'scalar' | 'list' | 'map' | 'struct' | 'json' | 'text' = 'none';
  #hasScalars = false;
  /** What the source or step said about the column, even if it has no values. */
  #declared: DataType | undefined;
  /** The type of the first value, while it holds all of them. */
  #first: ColumnType | null = null;
  #candidates: readonly ColumnType[] = [];
  /** The most digits before and after the point; null once a value is not a number. */
  #digits: { whole: number; scale: number } | null = { whole: 0, scale: 0 };
  #hasFloats = false;
  #hasDecimals = false;
  /** The fields of a struct; `item` for a list; `key` and `value` for a map. */
  readonly #inner = new Map<string, TypeInference>();

  constructor(rules: InferenceRules, depth = 0) {
    this.#rules = rules;
    this.#depth = depth;
  }

  add(field: Field): void {
    if (field.kind === 'null') {
      if (this.#shape === 'none') this.#declared ??= field.type ?? field.hint;
      return;
    }
    const isWidened = field.type?.kind === 'string' && this.#declared?.kind !== 'string';
    if (isWidened && this.#rules.widensToText && this.#shape !== 'none') this.#shape = 'text';
    if (this.#shape === 'text') return;
    const isFirst = this.#shape === 'none';
    const hasType = field.type !== undefined || (!isFirst && this.#declared !== undefined);
    const isPlainNested = field.kind === 'nested' && !hasType;
    const staysJson = isPlainNested && this.#depth === 0 && !this.#rules.nestsPlain;
    const shape = staysJson ? 'json' : shapeOf(field);
    if (isFirst || this.#declared === undefined) this.#declared = field.type;
    this.#hasScalars ||= shape === 'scalar';
    this.#shape = (isFirst || this.#shape === shape) && this.#depth < DEPTH_MAX ? shape : 'json';
    if (this.#shape === 'scalar') this.#addScalar(field, isFirst);
    else if (this.#shape === 'struct') this.#addStruct(field, isFirst);
    else if (this.#shape === 'list') {
      const items = this.#child('item', field.type?.kind === 'list' ? field.type.item : undefined);
      for (const element of elementsOf(field)) items.add(element);
    } else if (this.#shape === 'map' && field.type?.kind === 'map') {
      const keys = this.#child('key', field.type.key);
      const values = this.#child('value', field.type.value);
      for (const [name, member] of membersOf(field)) {
        keys.add(keyField(name, field.type.key));
        values.add(member);
      }
    }
  }

  get type(): DataType {
    const shape = this.#shape;
    if (shape === 'none') return typeWithoutValues(this.#declared ?? { kind: 'null' });
    if (shape === 'scalar') return this.#scalarType();
    if (shape === 'text') return { kind: 'string' };
    const fields = new Map([...this.#inner].map(([name, { type }]) => [name, type]));
    // A query reports the type of such a member with its first value, but a Python step may then give any shape.
    const mayHaveGaps = this.#rules.isFinal || this.#rules.widensToText === true;
    const hasGaps = !mayHaveGaps && [...fields.values()].some(({ kind }) => kind === 'null');
    const isMixed = [...this.#inner.values()].some((inner) => inner.isMixed);
    if (shape === 'json' || isMixed || fields.size === 0 || hasGaps) {
      return JSON_TYPE;
    }
    if (shape === 'struct') return { kind: shape, fields };
    const [first, value] = fields.values();
    if (shape === 'list') return { kind: shape, item: first };
    return first.kind === 'null' || first.kind === 'json'
      ? JSON_TYPE
      : { kind: shape, key: first, value };
  }

  /** True if the column is JSON because no other type holds all of its scalars. */
  get isMixed(): boolean {
    return this.#hasScalars && this.type.kind === 'json';
  }

  /** Whether it has decimals, or later files may have, with more digits than Spark and Polars read. They become text. */
  get hasWideDecimals(): boolean {
    if (!this.#rules.isFinal && isWide(this.#declared)) return true;
    if (!this.#hasDecimals || this.#digits === null) return false;
    return this.#digits.whole + this.#digits.scale > DECIMAL_DIGITS_MAX;
  }

  /** The type that some values have and the column does not keep; null if nothing is lost. */
  get lostType(): DataType | null {
    const declared = this.#declared;
    const { kind } = this.type;
    if (declared === undefined || declared.kind === kind || isInteger(declared)) return null;
    const isPlain = /^(?:null|json|float)$/.test(declared.kind);
    return !isPlain && /^(?:string|json|double)$/.test(kind) ? declared : null;
  }

  #child(name: string, declared: DataType | undefined): TypeInference {
    const child = this.#inner.get(name) ?? new TypeInference(this.#rules, this.#depth + 1);
    this.#inner.set(name, child);
    if (child.#shape === 'none') child.#declared ??= declared;
    return child;
  }

  /** Plain objects with different keys stay JSON: a struct would give each of them the keys of all. */
  #addStruct(field: Field, isFirst: boolean): void {
    const members = membersOf(field);
    const known = this.#inner.size;
    for (const [name, member] of members) {
      if (!name.isWellFormed() || this.#inner.size > STRUCT_FIELDS_MAX) this.#shape = 'json';
      if (this.#shape === 'json') return;
      this.#child(name, undefined).add(member);
    }
    const isSame = isFirst || (members.size === known && this.#inner.size === known);
    if (!isSame && this.#declared === undefined) this.#shape = 'json';
  }

  #addScalar(field: Field, isFirst: boolean): void {
    const { text, type } = field;
    if (isFirst) {
      const possible = INFERRED.filter(
        ({ kind }) => !ONLY_TYPED.test(kind) || isOfFamily(type, kind),
      );
      this.#candidates = possible.map((each) => columnType(each, true));
      this.#first = type !== undefined && isComplete(field, type) ? columnType(type, true) : null;
    }
    const fits = (column: ColumnType): boolean => column.convert(field) !== undefined;
    const isFloat = field.kind === 'number' && type === undefined && /[.eE]/.test(text);
    if (this.#first !== null && (!fits(this.#first) || (isFloat && isInteger(this.#first.type)))) {
      this.#first = null;
    }
    if (!this.#candidates.every(fits)) this.#candidates = this.#candidates.filter(fits);
    if (this.#digits === null) return;
    const number = field.kind === 'number' || type?.kind === 'decimal' ? exactNumber(text) : null;
    if (number === null) {
      this.#digits = null;
      return;
    }
    this.#hasFloats ||= /[.eE]/.test(text);
    this.#hasDecimals ||= type?.kind === 'decimal';
    const isOpen = type?.kind === 'decimal' && !isComplete(field, type);
    const scale = isOpen ? (type.scale ?? 0) : 0;
    this.#digits.whole = Math.max(this.#digits.whole, number.digits.length - number.scale);
    this.#digits.scale = Math.max(this.#digits.scale, number.scale, scale);
  }

  #scalarType(): DataType {
    if (this.#first !== null) return this.#first.type;
    if (this.hasWideDecimals) return { kind: 'string' };
    const { whole, scale } = this.#digits ?? { whole: Number.POSITIVE_INFINITY, scale: 0 };
    // Later files may have more decimal places, so they get what the whole digits leave.
    const room =
      this.#rules.isFinal || !this.#hasDecimals
        ? 0
        : Math.min(DEFAULT_SCALE, DECIMAL_DIGITS_MAX - whole);
    const decimal: DataType | null =
      whole + scale > DECIMAL_DIGITS_MAX
        ? null
        : { kind: 'decimal', precision: DECIMAL_DIGITS_MAX, scale: Math.max(scale, room) };
    if (decimal !== null && this.#hasDecimals) return decimal;
    // 3.0 fits an integer column, but suggests a float; 2 ** 70 fits a double, but is an integer.
    const hasOnlyIntegers = !this.#hasFloats && this.#digits !== null;
    const isMisleading = ({ kind }: DataType): boolean =>
      (kind === 'int64' && this.#hasFloats) || (kind === 'double' && hasOnlyIntegers);
    return this.#candidates.find(({ type }) => !isMisleading(type))?.type ?? decimal ?? JSON_TYPE;
  }
}

/** The type of a column for which only this declaration is known. */
export function typeWithoutValues(declared: DataType): DataType {
  return columnType(mapLeaves(declared, (leaf) => (isWide(leaf) ? { kind: 'string' } : leaf))).type;
}

function isWide(type: DataType | undefined): boolean {
  return type?.kind === 'decimal' && (type.precision ?? 0) > DECIMAL_DIGITS_MAX;
}

function shapeOf({ kind, text, type }: Field): 'scalar' | 'list' | 'map' | 'struct' | 'json' {
  if (type?.kind === 'json') return 'json';
  if (kind !== 'nested' || type?.kind === 'interval') return 'scalar';
  if (text[0] === '[') return 'list';
  return type?.kind === 'map' ? 'map' : 'struct';
}

function isOfFamily(type: DataType | undefined, kind: string): boolean {
  const family = (name: string): string => name.replace('interval', 'duration').replace('_ns', '');
  return type !== undefined && family(type.kind) === family(kind);
}

/** Whether the type says how to store the value. PostgreSQL's intervals are stored as durations where they are ones. */
function isComplete({ kind }: Field, type: DataType): boolean {
  if (type.kind === 'decimal') return type.precision !== null && !isWide(type);
  return type.kind === 'interval' ? kind === 'nested' : type.kind !== 'integer';
}
