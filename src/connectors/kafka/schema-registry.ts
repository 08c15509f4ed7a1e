/**
 * A client for the REST API of Confluent's schema registry, which Karapace, Redpanda and Apicurio offer too, and
 * its wire format: a zero byte, the schema's id in four bytes, and the Avro data.
 */
import type { IncomingMessage } from 'node:http';
import { isFault, present, reasonOf } from '../../core/index.ts';
import { failed, unavailable } from '../external/errors.ts';
import { readSecret } from '../external/secrets.ts';
import { AvroSchema } from './avro-schema.ts';
import { kafka } from './load-kafka.ts';
import { type Context, readCertificate } from './security.ts';

export const WIRE_HEADER_BYTES = 5;
const TIMEOUT_MS = 10_000;
const RESPONSE_BYTES_MAX = 16 * 1024 * 1024;
/** The registry's own codes for an unknown subject, version and schema. A plain 404 means a wrong URL. */
const NOT_FOUND: readonly unknown[] = [40401, 40402, 40403];

interface Registered {
  readonly id?: number;
  readonly schema?: string;
  readonly schemaType?: string;
  readonly references?: readonly { readonly subject: string; readonly version: number }[];
  readonly error_code?: number;
}

/** The id of the schema that `bytes` were written with, or null if they are not in the wire format. */
export function schemaIdOf(bytes: Buffer): number | null {
  return bytes.length >= WIRE_HEADER_BYTES && bytes[0] === 0 ? bytes.readUInt32BE(1) : null;
}

export function withSchemaId(id: number, data: Buffer): Buffer {
  const bytes = Buffer.concat([Buffer.alloc(WIRE_HEADER_BYTES), data]);
  bytes.writeUInt32BE(id, 1);
  return bytes;
}

export class SchemaRegistry {
  readonly #context: Context;

  constructor(context: Context) {
    this.#context = context;
  }

  /** Proves that the registry answers and accepts the credentials. */
  async check(): Promise<void> {
    await this.#get('schemas/ids/0');
  }

  /** Null if the subject does not exist. */
  async latestId(subject: string): Promise<number | null> {
    return (await this.#get(`subjects/${encodeURIComponent(subject)}/versions/latest`))?.id ?? null;
  }

  /** Null if the registry has no such schema. */
  async schema(id: number): Promise<AvroSchema | null> {
    const registered = await this.#get(`schemas/ids/${id}`);
    if (registered === null) return null;
    const { schema = '', schemaType = 'AVRO' } = registered;
    if (schemaType !== 'AVRO') {
      const problem = `schema ${id} is of type ${schemaType}, and only Avro is supported`;
      throw failed(this.#context, `${problem}; use valueFormat: base64 and decode it in your code`);
    }
    const referenced = await this.#references(registered, new Set());
    try {
      return new AvroSchema(
        JSON.parse(schema),
        referenced.map((text) => JSON.parse(text)),
      );
    } catch (error) {
      throw failed(
        this.#context,
        `schema ${id} is not valid Avro (${reasonOf(error)}); correct it in the registry`,
      );
    }
  }

  /** The schemas that `registered` depends on, each after its own dependencies. */
  async #references(registered: Registered, seen: Set<string>): Promise<string[]> {
    const texts: string[] = [];
    for (const { subject, version } of registered.references ?? []) {
      const path = `subjects/${encodeURIComponent(subject)}/versions/${Number(version)}`;
      if (seen.has(path)) continue;
      seen.add(path);
      const found = await this.#get(`${path}?deleted=true`);
      if (found === null)
        throw failed(this.#context, `the schema registry lacks ${path}; restore it`);
      texts.push(...(await this.#references(found, seen)), found.schema ?? '');
    }
    return texts;
  }

  async #get(path: string): Promise<Registered | null> {
    const context = this.#context;
    const { url } = present(context.options.registry, 'the options name a registry');
    const name = `the schema registry ${url}`;
    const { status, body } = await this.#request(`${url.replace(/\/+$/, '')}/${path}`).catch(
      (error: unknown) => {
        throw isFault(error) ? error : unavailable(context, `${name}: ${reasonOf(error)}`, error);
      },
    );
    if (status === 200 && body?.schema !== undefined) return body;
    if (status === 404 && NOT_FOUND.includes(body?.error_code)) return null;
    if (status >= 500 || status === 429 || status === 408) {
      throw unavailable(context, `${name} answered with status ${status}`);
    }
    const remedy =
      status === 401 || status === 403 ? 'registry.user and registry.password' : 'registry.url';
    throw failed(context, `${name} answered with status ${status} and no schema; check ${remedy}`);
  }

  async #request(url: string): Promise<{ status: number; body: Registered | null }> {
    const context = this.#context;
    const { user, password, ca } = present(context.options.registry, 'the options name a registry');
    const options = {
      ...{ agent: false, signal: context.signal, timeout: TIMEOUT_MS },
      headers: { accept: 'application/vnd.schemaregistry.v1+json, application/json' },
      ...(password && { auth: `${user}:${await readSecret(context, password)}` }),
      ...(ca && { ca: await readCertificate(context, ca) }),
    };
    const get = url.startsWith('https:') ? kafka().httpsGet : kafka().httpGet;
    const response = await new Promise<IncomingMessage>((resolve, reject) => {
      const request = get(url, options, resolve).on('error', reject);
      request.on('timeout', () => request.destroy(new Error('the request timed out')));
    });
    const chunks: Buffer[] = [];
    let size = 0;
    for await (const chunk of response) {
      size += chunk.length;
      if (size > RESPONSE_BYTES_MAX) throw new Error('the response is larger than 16 MiB');
      chunks.push(chunk);
    }
    return { status: response.statusCode ?? 0, body: parsed(Buffer.concat(chunks).toString()) };
  }
}

/** Null for an error page that is not JSON. */
function parsed(text: string): Registered | null {
  try {
    return JSON.parse(text);
  } catch {
    return null;
  }
}
