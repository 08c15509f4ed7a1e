/** What the schemas of Avro, Protobuf and JSON Schema have in common. */
import type { AvroShape } from '../../kernels/index.ts';
import { LINE_BYTES_MAX } from '../../tuples/index.ts';
import type { Typing } from '../types/row.ts';
import { BadData } from './bad-data.ts';

/** Converts between JSON and the data that follows a schema id in Confluent's wire format. */
export interface DataSchema {
  /** One line. @throws BadData */
  toJson(data: Buffer): string;
  /** @param typing only Avro uses it @throws BadData */
  fromJson(json: string, typing?: Typing): Buffer;
  /** For the kernel that encodes most messages several times as fast. */
  readonly shape?: AvroShape;
}

/** A schema that another one uses, under the name by which it is imported. */
export interface Reference {
  readonly name: string;
  readonly text: string;
}

/** Deeper values would overflow the stack, here or in an operator. */
export const DEPTH_MAX = 500;

/** Counts the JSON of one message while it is built, because a few bytes can stand for gigabytes. */
export class JsonBudget {
  #left = LINE_BYTES_MAX;

  /** @throws BadData */
  spend(characters: number): void {
    this.#left -= characters;
    if (this.#left < 0) throw new BadData('is longer than 16 MiB as JSON');
  }

  /** @throws BadData */
  counted(json: string): string {
    this.spend(json.length);
    return json;
  }
}

/** @throws BadData */
export function checkDepth(depth: number): void {
  if (depth > DEPTH_MAX) throw new BadData(`is nested more than ${DEPTH_MAX} levels deep`);
}

/** Python reads the result as a float, also for whole numbers, NaN and the infinities. */
export function floatJson(value: number): string {
  return Number.isInteger(value) && Math.abs(value) < 1e21 ? `${value}.0` : `${value}`;
}
