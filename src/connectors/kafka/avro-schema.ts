/**
 * Converts between Avro's binary encoding and plain JSON. Unlike in Avro's own JSON encoding, a union is just its
 * value, bytes are base64, and logical types are strings. Longs keep all their digits in both directions.
 */
import type { Schema, Type, types } from 'avsc';
import { reasonOf } from '../../core/index.ts';
import { type LogicalSchema, type LogicalType, logicalTypeOf } from './avro-logical.ts';
import { BadData, fromBase64, within } from './bad-data.ts';
import { kafka } from './load-kafka.ts';

type Members = Record<string, unknown>;

/** A JSON number as it was written. */
class Digits {
  readonly text: string;

  constructor(text: string) {
    this.text = text;
  }
}

export class AvroSchema {
  readonly #type: Type;
  readonly #logical = new Map<Type, LogicalType>();

  /** @param referenced schemas that define names which `schema` uses, each after those that it uses itself */
  constructor(schema: unknown, referenced: readonly unknown[] = []) {
    const options = {
      wrapUnions: true,
      omitRecordMethods: true,
      registry: {},
      typeHook: (part: unknown, current: object): Type | undefined => {
        if (!isObject(part)) return undefined;
        if (part.logicalType === undefined) return part.type === 'long' ? exactLong() : undefined;
        const type = build({ ...part, logicalType: undefined }, current);
        const logical = logicalTypeOf(part as Members & LogicalSchema);
        if (logical !== null) this.#logical.set(type, logical);
        return type;
      },
    };
    for (const each of referenced) build(each, options);
    this.#type = build(schema, options);
  }

  /** @throws BadData */
  toJson(bytes: Buffer): string {
    try {
      return this.#format(this.#type, this.#type.fromBuffer(bytes));
    } catch (error) {
      throw new BadData(`does not match its Avro schema (${reasonOf(error)})`);
    }
  }

  /** @throws BadData */
  fromJson(json: string): Buffer {
    let value: unknown;
    try {
      value = JSON.parse(json, (_name, parsed, context?: { source: string }) =>
        typeof parsed === 'number' ? new Digits(context?.source ?? String(parsed)) : parsed,
      );
    } catch {
      throw new BadData('is not valid JSON');
    }
    return this.#type.toBuffer(this.#parse(this.#type, value));
  }

  #format(type: Type, value: unknown): string {
    const logical = this.#logical.get(type);
    if (logical !== undefined) return `"${logical.format(value as bigint)}"`;
    if (value === null) return 'null';
    const members = value as Members;
    switch (type.typeName) {
      case 'record':
      case 'error': {
        const { fields } = type as types.RecordType;
        return `{${fields.map((f) => `"${f.name}":${this.#format(f.type, members[f.name])}`)}}`;
      }
      case 'map': {
        const values = (type as types.MapType).valuesType as Type;
        const entry = (key: string): string =>
          `${JSON.stringify(key)}:${this.#format(values, members[key])}`;
        return `{${Object.keys(members).map(entry)}}`;
      }
      case 'array': {
        const { itemsType } = type as types.ArrayType;
        return `[${(value as unknown[]).map((item) => this.#format(itemsType, item))}]`;
      }
      case 'union:wrapped': {
        const [name] = Object.keys(members);
        const branch = branchesOf(type).find(({ branchName }) => branchName === name) as Type;
        return this.#format(branch, members[name]);
      }
      case 'bytes':
      case 'fixed':
        return `"${(value as Buffer).toString('base64')}"`;
      case 'float':
      case 'double':
        // NaN and Infinity are written as Python reads them.
        return Number.isInteger(value) && Math.abs(value as number) < 1e21
          ? `${value}.0`
          : `${value}`;
      default:
        return typeof value === 'string' ? JSON.stringify(value) : String(value);
    }
  }

  #parse(type: Type, json: unknown): unknown {
    if (type.typeName === 'union:wrapped') return this.#parseUnion(type, json);
    if (type.typeName === 'record' && isObject(json)) return this.#parseRecord(type, json);
    if (type.typeName === 'array' && Array.isArray(json)) {
      return json.map((item) => this.#parse((type as types.ArrayType).itemsType, item));
    }
    if (type.typeName === 'map' && isObject(json)) {
      const values = (type as types.MapType).valuesType as Type;
      return Object.fromEntries(Object.entries(json).map(([k, v]) => [k, this.#parse(values, v)]));
    }
    const value = this.#parseScalar(type, json);
    if (value !== undefined && type.isValid(value)) return value;
    throw new BadData(`expected ${nameOf(type)}`);
  }

  #parseScalar(type: Type, json: unknown): unknown {
    const logical = this.#logical.get(type);
    const isBinary = type.typeName === 'bytes' || type.typeName === 'fixed';
    if (typeof json === 'string')
      return logical?.parse(json) ?? (isBinary ? fromBase64(json) : json);
    if (!(json instanceof Digits)) return json;
    if (isBinary) return logical?.parse(json.text);
    if (type.typeName === 'float' || type.typeName === 'double') return Number(json.text);
    const whole = /^(-?\d+)(?:\.0+)?$/.exec(json.text)?.[1];
    if (whole === undefined) return undefined;
    return type.typeName === 'int' ? Number(whole) : BigInt(whole);
  }

  #parseRecord(type: Type, json: Members): Members {
    const { fields } = type as types.RecordType;
    const unknown = Object.keys(json).find((key) => !fields.some(({ name }) => name === key));
    if (unknown !== undefined) throw new BadData(`the schema has no field ${unknown}`);
    const entries = fields.map((field) => {
      const { name } = field;
      if (Object.hasOwn(json, name))
        return [name, within(name, () => this.#parse(field.type, json[name]))];
      if (field.defaultValue() === undefined) throw new BadData(`the field ${name} is missing`);
      return [name, field.defaultValue()];
    });
    return Object.fromEntries(entries);
  }

  /** Takes the first branch that the value fits. */
  #parseUnion(type: Type, json: unknown): unknown {
    const branches = branchesOf(type);
    if (json === null && branches.some(({ typeName }) => typeName === 'null')) return null;
    const problems: string[] = [];
    for (const branch of branches.filter(({ typeName }) => typeName !== 'null')) {
      try {
        return { [branch.branchName as string]: this.#parse(branch, json) };
      } catch (error) {
        if (!(error instanceof BadData)) throw error;
        problems.push(error.message);
      }
    }
    throw new BadData(problems.join(', or ') || 'expected null');
  }
}

function build(schema: unknown, options: object): Type {
  return kafka().avro.Type.forSchema(schema as Schema, options);
}

function branchesOf(union: Type): Type[] {
  return (union as types.WrappedUnionType).types;
}

function nameOf(type: Type): string {
  if (type.typeName === 'enum') return `one of ${(type as types.EnumType).symbols.join(', ')}`;
  return `a value of type ${type.branchName}`;
}

function isObject(value: unknown): value is Members {
  return (
    typeof value === 'object' &&
    value !== null &&
    !Array.isArray(value) &&
    !(value instanceof Digits)
  );
}

/** The library's own long is a double, and fails above 2^53. */
function exactLong(): Type {
  return kafka().avro.types.LongType.__with({
    fromBuffer: (bytes: Buffer) => bytes.readBigInt64LE(),
    toBuffer(value: bigint) {
      const bytes = Buffer.allocUnsafe(8);
      bytes.writeBigInt64LE(value);
      return bytes;
    },
    fromJSON: BigInt,
    toJSON: Number,
    isValid: (value: unknown) => typeof value === 'bigint' && BigInt.asIntN(64, value) === value,
    compare: (a: bigint, b: bigint) => Math.sign(Number(a - b)),
  });
}
