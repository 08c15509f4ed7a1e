/** Turns fetched messages into records of one line: their values, or with `envelope` a JSON object for each. */
import { isUtf8 } from 'node:buffer';
import type { SourceSpec } from '../../job/index.ts';
import { type ByteSink, type Bytes, bytesOf, textOfBytes } from '../../kernels/index.ts';
import { LINE_BYTES_MAX } from '../../tuples/index.ts';
import type { ConnectorContext } from '../connector.ts';
import type { RejectedRecord } from '../source.ts';
import type { AvroSchema } from './avro-schema.ts';
import { BadData, within } from './bad-data.ts';
import { isFlatObject, isJson, isJsonContainer } from './json-bytes.ts';
import type { DataFormat, KafkaSourceOptions } from './options.ts';
import type { StoredMessage } from './record-batch.ts';
import { SchemaRegistry, schemaIdOf, WIRE_HEADER_BYTES } from './schema-registry.ts';

const LF = 10;
const CR = 13;
const SPACE = 32;
/** The last millisecond of the year 9999. */
const TIME_MAX = 253_402_300_799_999;

export interface Decoded {
  /** Whole lines, each with its line feed. */
  readonly text: ByteSink;
  count: number;
  readonly rejected: RejectedRecord[];
}

export class MessageDecoder {
  readonly #context: ConnectorContext<KafkaSourceOptions, SourceSpec>;
  readonly #topic: string;
  readonly #keyFormat: DataFormat;
  readonly #valueFormat: DataFormat;
  readonly #schemas = new Map<number, AvroSchema>();
  #tombstones = 0;

  constructor(context: ConnectorContext<KafkaSourceOptions, SourceSpec>, topic: string) {
    const { keyFormat, valueFormat, registry } = context.options;
    const plain = context.spec.format === 'json' ? 'json' : 'text';
    this.#context = context;
    this.#topic = topic;
    this.#keyFormat = keyFormat ?? 'text';
    this.#valueFormat = valueFormat ?? (registry === undefined ? plain : 'avro');
  }

  /** Adds the records and dead letters of `messages` to `decoded`. */
  async decode(
    partition: number,
    messages: readonly StoredMessage[],
    decoded: Decoded,
  ): Promise<void> {
    if (this.#copyValues(messages, decoded)) return;
    await this.#loadSchemas(messages);
    for (const message of messages) {
      try {
        const line = this.#line(partition, message);
        if (line === null) continue;
        appendLine(decoded.text, bytesOf(line), 0, line.length);
        decoded.count += 1;
      } catch (error) {
        if (!(error instanceof BadData)) throw error;
        const id = `${this.#topic}/${partition}@${message.offset}`;
        decoded.rejected.push({
          id,
          value: message.value === null ? '' : textOfBytes(message.value),
          reason: error.message,
        });
      }
    }
  }

  logSkipped(): void {
    if (this.#tombstones === 0) return;
    const { log, url } = this.#context;
    log.info('skipped tombstones; set envelope: true to read them', {
      url,
      count: this.#tombstones,
    });
  }

  /** The usual case, in which every value is a record as it is. Otherwise it adds nothing, and returns false. */
  #copyValues(messages: readonly StoredMessage[], decoded: Decoded): boolean {
    const { options, spec } = this.#context;
    const isJsonRead = this.#valueFormat === 'json';
    const isTextRead = this.#valueFormat === 'text' && spec.format !== 'json';
    if (options.envelope || !(isJsonRead || isTextRead)) return false;
    const { text } = decoded;
    const start = text.length;
    let areFlat = isJsonRead;
    const isCopied = messages.every(({ records, valueAt: at, valueLength: length }) => {
      if (length < 0 || length > LINE_BYTES_MAX) return false;
      areFlat &&= isFlatObject(records.bytes, at, at + length);
      if (isJsonRead && !areFlat && !isJsonContainer(records.bytes, at, at + length)) return false;
      appendLine(text, records, at, length);
      return true;
    });
    const lines = text.bytes.subarray(start, text.length);
    const areLines = (): boolean =>
      (isTextRead || (isUtf8(lines) && !lines.includes(CR))) &&
      countOf(LF, lines) === messages.length;
    if (isCopied && (areFlat || areLines())) {
      decoded.count += messages.length;
      return true;
    }
    text.length = start;
    return false;
  }

  async #loadSchemas(messages: readonly StoredMessage[]): Promise<void> {
    const ids = new Set<number | null>();
    const hasAvroKeys = this.#keyFormat === 'avro' && this.#context.options.envelope;
    for (const { key, value } of messages) {
      if (hasAvroKeys && key !== null) ids.add(schemaIdOf(key));
      if (this.#valueFormat === 'avro' && value !== null) ids.add(schemaIdOf(value));
    }
    for (const id of ids) {
      if (id === null || this.#schemas.has(id)) continue;
      const schema = await new SchemaRegistry(this.#context).schema(id);
      if (schema !== null) this.#schemas.set(id, schema);
    }
  }

  #line(partition: number, message: StoredMessage): Buffer | null {
    const { envelope } = this.#context.options;
    const line = envelope ? this.#envelope(partition, message) : this.#value(message.value);
    if (line !== null && line.length > LINE_BYTES_MAX)
      throw new BadData('the record is longer than 16 MiB');
    return line;
  }

  #value(value: Buffer | null): Buffer | null {
    if (value === null) {
      this.#tombstones += 1;
      return null;
    }
    const format = this.#valueFormat;
    const isJsonWanted = this.#context.spec.format === 'json';
    if (format === 'json') return within('value', () => oneLineJson(value));
    if (format === 'avro' || isJsonWanted) return Buffer.from(this.#json('value', value, format));
    if (format === 'base64') return Buffer.from(value.toString('base64'));
    const newline = value.indexOf(LF);
    if (newline < 0) return value;
    if (newline === value.length - 1) return value.subarray(0, newline);
    throw new BadData('value: has several lines; set envelope: true to read such messages');
  }

  #envelope(partition: number, { key, value, headers, time, offset }: StoredMessage): Buffer {
    const pairs = headers.map(([name, bytes]) => [
      name,
      bytes === null ? null : textOfBytes(bytes),
    ]);
    const iso =
      time < 0 || time > TIME_MAX ? null : `"${new Date(time).toISOString().slice(0, -1)}+00:00"`;
    return Buffer.from(
      `{"key":${this.#json('key', key, this.#keyFormat)},"value":${this.#json('value', value, this.#valueFormat)}` +
        `,"headers":${JSON.stringify(pairs)},"time":${iso},"partition":${partition},"offset":${offset}}`,
    );
  }

  #json(part: string, bytes: Buffer | null, format: DataFormat): string {
    if (bytes === null) return 'null';
    if (format === 'text') return JSON.stringify(textOfBytes(bytes));
    if (format === 'base64') return `"${bytes.toString('base64')}"`;
    return within(part, () =>
      format === 'json' ? oneLineJson(bytes).toString() : this.#avro(bytes),
    );
  }

  #avro(bytes: Buffer): string {
    const id = schemaIdOf(bytes);
    if (id === null) throw new BadData('is not in the wire format of the schema registry');
    const schema = this.#schemas.get(id);
    if (schema === undefined)
      throw new BadData(`has the schema ${id}, which is not in the registry`);
    return schema.toJson(bytes.subarray(WIRE_HEADER_BYTES));
  }
}

function appendLine(text: ByteSink, from: Bytes, at: number, length: number): void {
  text.reserve(length + 1);
  text.append(from, at, length);
  text.bytes[text.length++] = LF;
}

function countOf(byte: number, bytes: Buffer): number {
  let count = 0;
  for (let at = bytes.indexOf(byte); at >= 0; at = bytes.indexOf(byte, at + 1)) count += 1;
  return count;
}

/** Valid JSON has line breaks only between its tokens. */
function oneLineJson(bytes: Buffer): Buffer {
  if (!isUtf8(bytes) || !isJson(bytes)) throw new BadData('is not valid JSON');
  if (!bytes.includes(LF) && !bytes.includes(CR)) return bytes;
  return Buffer.from(bytes.map((byte) => (byte === LF || byte === CR ? SPACE : byte)));
}
