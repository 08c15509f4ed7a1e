/**
 * Converts between Avro's binary encoding and plain JSON. Unlike in Avro's own JSON encoding, a union is just its
 * value, bytes are base64, and logical types are strings. Longs keep all their digits in both directions.
 *
 * In the registry's wire format, the data of the schema `bytes` has no length before it.
 */
import type { DataType } from '../../job/index.ts';
import type { AvroShape } from '../../kernels/index.ts';
import type { Typing } from '../types/row.ts';
import { dataTypeOf } from './avro-field-types.ts';
import { avroToJson, binaryJson } from './avro-reader.ts';
import { resolveAvro } from './avro-resolution.ts';
import { avroShape } from './avro-shape.ts';
import { type AvroType, parseAvroType } from './avro-types.ts';
import { avroFromJson, binaryOf } from './avro-writer.ts';
import type { DataSchema, Reference } from './data-schema.ts';
import { parseExactly } from './exact-json.ts';
import type { ResolvedSchema, Resolving } from './resolution.ts';

export class AvroSchema implements DataSchema {
  readonly #type: AvroType;
  #dataType: DataType | undefined;
  #shape: AvroShape | undefined;

  /** @throws Error if the schema is not valid */
  constructor(text: string, references: readonly Reference[] = []) {
    this.#type = parseAvroType(
      text,
      references.map((reference) => reference.text),
    );
  }

  get dataType(): DataType {
    this.#dataType ??= dataTypeOf(this.#type);
    return this.#dataType;
  }

  /** The type of its messages for a query. */
  get decodedType(): DataType {
    return dataTypeOf(this.#type, { isDecoded: true });
  }

  /** Reads its messages for a query that has the columns of `reader`. @throws Unresolvable */
  resolvedTo(reader: AvroSchema, resolving: Resolving): ResolvedSchema {
    const type = resolveAvro(this.#type, reader.#type, resolving);
    const isRecord = this.#type.kind === 'record' || this.#type.kind === 'union';
    return isRecord ? { toJson: (data) => avroToJson(type, data) } : this;
  }

  toJson(data: Buffer): string {
    const type = this.#type;
    return type.kind === 'bytes' ? binaryJson(type, data) : avroToJson(type, data);
  }

  get shape(): AvroShape {
    this.#shape ??= avroShape(this.#type);
    return this.#shape;
  }

  fromJson(json: string, typing?: Typing): Buffer {
    const [type, value] = [this.#type, parseExactly(json)];
    return type.kind === 'bytes'
      ? binaryOf(type, value, typing)
      : avroFromJson(type, value, typing);
  }
}
