/**
 * Turns results into messages. A result is the message's value, unless it is an envelope: an object with `value`
 * and optionally `key`, `headers`, `time` and `topic`. Python's `Message` wraps one as `{"$message": ...}`; with the option
 * `envelope`, every result is one.
 */
import { present } from '../../../core/index.ts';
import { NO_FIELD, type SinkSpec } from '../../../job/index.ts';
import {
  avroRow,
  avroRows,
  bytesOf,
  bytesOfText,
  FieldPath,
  type KernelPool,
  KeyFields,
  member,
} from '../../../kernels/index.ts';
import type { ConnectorContext } from '../../connector.ts';
import type { ResultBlock } from '../../result-block.ts';
import { BadData, fromBase64, within } from '../../schemas/bad-data.ts';
import { isJson, memberOf } from '../../schemas/json-bytes.ts';
import { parseTime } from '../../types/iso-time.ts';
import { RowReader } from '../../types/row.ts';
import { type DataFormat, formatsOf, type KafkaSinkOptions, parseUrl } from '../client/options.ts';
import type { Header, Message } from '../client/record-batch.ts';
import { isPattern } from '../client/topic-pattern.ts';
import { frame, type Part, schemaHeader } from '../client/wire-format.ts';
import type { Schemas } from './sink-schemas.ts';

const WRAPPED = '{"$message":';
const QUOTE = 34;
const DOLLAR = 36;
const NO_HEADERS: readonly Header[] = [];

/** The types of a result, and where in it a value is. */
interface Place {
  readonly types: string;
  readonly path: readonly string[];
}

export class MessageEncoder {
  readonly #spec: SinkSpec;
  readonly #isEnvelope: boolean;
  readonly #hasPattern: boolean;
  readonly #topicField: string | undefined;
  readonly #formats: Record<Part, DataFormat>;
  readonly #schemas: Schemas;
  readonly #keyFields: KeyFields | null;
  readonly #keyPaths: readonly FieldPath[];
  /** A header that was copied from another message would override the schema id that is written. */
  readonly #staleHeaders: readonly string[];
  readonly #reader: RowReader;

  constructor(
    { url, options, spec }: ConnectorContext<KafkaSinkOptions, SinkSpec>,
    schemas: Schemas,
  ) {
    this.#spec = spec;
    this.#isEnvelope = options.envelope === true;
    this.#hasPattern = isPattern(parseUrl(url).topic);
    this.#topicField = options.topicField;
    this.#formats = { ...formatsOf(options, 'text'), ...(schemas.key && { key: 'schema' }) };
    this.#schemas = schemas;
    this.#reader = new RowReader(spec);
    this.#staleHeaders = (Object.keys(schemas) as Part[]).map(schemaHeader);
    this.#keyFields = spec.keyBy.length === 0 ? null : new KeyFields(spec.keyBy);
    this.#keyPaths = spec.keyBy.map((field) => new FieldPath(field));
  }

  /** True if `encode` would make each of these results the value of a message without a key. */
  isPlain({ text, starts, count }: ResultBlock): boolean {
    if (this.#hasPattern) return false;
    if (this.#isEnvelope || this.#keyFields !== null || this.#formats.value !== 'text')
      return false;
    for (let i = 0; i < count; i++) if (text.bytes[starts[i] + 2] === DOLLAR) return false;
    return true;
  }

  /** Encodes the Avro values of a block at once. The result gives each by its index, or null if `encode` must make it. */
  async valuesOf(
    { text, starts, ends }: ResultBlock,
    kernels?: KernelPool,
  ): Promise<(index: number) => Buffer | null> {
    const { value } = this.#schemas;
    if (this.#isEnvelope || value?.schema.shape === undefined) return () => null;
    const prefix = frame(value.id, Buffer.alloc(0));
    const args = { shape: value.schema.shape, prefix, text: text.bytes, starts, ends };
    const { bytes, offsets } = await (kernels?.run('avro', args) ?? avroRows(args));
    const all = bytesOf(bytes).bytes;
    return (i) => (offsets[i] === offsets[i + 1] ? null : all.subarray(offsets[i], offsets[i + 1]));
  }

  /**
   * @param now the time of a message that has none
   * @param types as the output log has them
   * @param encoded from `valuesOf`
   * @throws BadData
   */
  encode(result: Buffer, now: number, types = '', encoded: Buffer | null = null): Message {
    if (isWrapped(result))
      return this.#fromEnvelope(memberOf(result, '$message') ?? result, now, {
        types,
        path: ['$message'],
      });
    if (this.#isEnvelope) return this.#fromEnvelope(result, now, { types, path: [] });
    const isText = this.#formats.value === 'text';
    const value = isText
      ? result
      : (encoded ?? within('value', () => this.#plainValue(result, types)));
    return { key: this.#keyOf(result), value, headers: NO_HEADERS, time: now };
  }

  /**
   * The topic that a result names; null if it names none. With the option `envelope`, a result may have the topic that
   * it was read from, so that counts only for a sink with a pattern.
   * @throws BadData
   */
  topicOf(result: Buffer): string | null {
    const envelope = isWrapped(result) ? memberOf(result, '$message') : undefined;
    const isRouted = this.#isEnvelope && this.#hasPattern;
    const holder = envelope ?? (isRouted ? result : undefined);
    let topic = holder === undefined ? null : parsed(memberOf(holder, 'topic'));
    if (this.#topicField !== undefined && (envelope === undefined || topic === null)) {
      const value = holder === undefined ? result : memberOf(holder, 'value');
      topic = value === undefined ? null : parsed(memberOf(value, this.#topicField));
    }
    if (topic === null || typeof topic === 'string') return topic;
    throw new BadData('the topic of a result must be a string');
  }

  /** @param key a JSON object of the key fields @throws BadData */
  tombstone(key: Buffer, now: number): Message {
    return { key: this.#keyOf(key), value: null, headers: NO_HEADERS, time: now };
  }

  #plainValue(line: Buffer, types: string): Buffer {
    const format = this.#formats.value;
    if (format === 'schema') return this.#framed('value', line, { types, path: [] });
    if (format === 'base64') return fromBase64(line.toString());
    if (format === 'json' && !isJson(line)) throw new BadData('is not valid JSON');
    return line;
  }

  #fromEnvelope(envelope: Buffer, now: number, place: Place): Message {
    const value = memberOf(envelope, 'value');
    if (value === undefined)
      throw new BadData('an envelope must be a JSON object with the field value');
    const key = this.#bytes('key', memberOf(envelope, 'key'), place);
    const headers = within('headers', () => headersOf(parsed(memberOf(envelope, 'headers'))));
    return {
      key: key ?? this.#keyOf(value),
      value: this.#bytes('value', value, place),
      headers: headers.filter(([name]) => !this.#staleHeaders.includes(name)),
      time: within('time', () => timeOf(parsed(memberOf(envelope, 'time')) ?? null)) ?? now,
    };
  }

  #bytes(part: Part, json: Buffer | undefined, { types, path }: Place): Buffer | null {
    if (json === undefined || (json.length === 4 && json.toString() === 'null')) return null;
    const format = this.#formats[part];
    if (format === 'schema')
      return within(part, () => this.#framed(part, json, { types, path: [...path, part] }));
    if (format === 'base64') return within(part, () => fromBase64(parsed(json)));
    return format === 'text' && json[0] === QUOTE ? textBytes(parsed(json)) : json;
  }

  #framed(part: Part, json: Buffer, { types, path }: Place): Buffer {
    const { id, schema } = present(this.#schemas[part], 'the schema was loaded');
    const usual = schema.shape && avroRow(schema.shape, json);
    return frame(id, usual ?? schema.fromJson(json.toString(), this.#reader.typingAt(types, path)));
  }

  #keyOf(value: Buffer): Buffer | null {
    const fields = this.#keyFields;
    if (fields === null) return null;
    fields.missing.fill(0);
    fields.take(bytesOf(value), 0, value.length);
    const lacking = this.#spec.keyBy.find(
      (field, i) => fields.missing[i] > 0 && field !== NO_FIELD,
    );
    if (lacking !== undefined) throw new BadData(`the result lacks the field ${lacking} of keyBy`);
    if (this.#schemas.key === undefined || this.#spec.keyBy[0] === NO_FIELD)
      return Buffer.from(fields.from.bytes.subarray(fields.at, fields.end));
    // A tombstone has no types, and must get the same key.
    return within('key', () => this.#framed('key', this.#keyJson(value), { types: '', path: [] }));
  }

  /** The fields of `keyBy` as an object, or the only one itself if the key's schema has no fields. */
  #keyJson(value: Buffer): Buffer {
    const { keyBy } = this.#spec;
    const texts = this.#keyPaths.map((path) => {
      if (!path.find(value, 0, value.length)) throw new BadData('the result is not JSON');
      return value.toString('utf8', member.at, member.end);
    });
    if (texts.length === 1 && !this.#schemas.key?.hasFields) return Buffer.from(texts[0]);
    const members = texts.map((text, i) => `${JSON.stringify(String(keyBy[i]))}:${text}`);
    return Buffer.from(`{${members.join(',')}}`);
  }
}

function isWrapped(result: Buffer): boolean {
  return result[2] === DOLLAR && result.toString('latin1', 0, WRAPPED.length) === WRAPPED;
}

function parsed(json: Buffer | undefined): unknown {
  try {
    return json === undefined ? null : JSON.parse(json.toString());
  } catch {
    throw new BadData('is not valid JSON');
  }
}

function textBytes(value: unknown): Buffer {
  return Buffer.from(bytesOfText(typeof value === 'string' ? value : JSON.stringify(value)));
}

/** An object, or a list of pairs, in which a name may repeat. */
function headersOf(headers: unknown): readonly Header[] {
  if (headers === null) return NO_HEADERS;
  const isObject = typeof headers === 'object' && !Array.isArray(headers);
  const pairs = isObject ? Object.entries(headers) : headers;
  const isPair = (pair: unknown): boolean =>
    Array.isArray(pair) &&
    pair.length === 2 &&
    typeof pair[0] === 'string' &&
    (typeof pair[1] === 'string' || pair[1] === null);
  if (!Array.isArray(pairs) || !pairs.every(isPair)) {
    throw new BadData(
      'expected an object or a list of [name, value] pairs, with text or null as values',
    );
  }
  return pairs.map(([name, value]) => [name, value === null ? null : textBytes(value)]);
}

/** A number's unit follows from its size, as for event time in the Python package. */
function timeOf(time: unknown): number | null {
  if (time === null) return null;
  let ms = typeof time === 'string' ? parseTime(time) : null;
  if (typeof time === 'number') {
    if (time < 1e11) ms = Math.round(time * 1000);
    else ms = Math.floor(time / (time < 1e14 ? 1 : time < 1e17 ? 1e3 : 1e6));
  }
  if (ms !== null && ms >= 0 && ms < 1e15) return ms;
  throw new BadData('expected ISO 8601 text or a Unix time, and not before 1970');
}
