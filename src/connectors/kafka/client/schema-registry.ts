/** A client for the REST API of Confluent's schema registry, which Karapace, Redpanda and Apicurio offer too. */
import type { IncomingHttpHeaders, IncomingMessage } from 'node:http';
import { isFault, present } from '../../../core/index.ts';
import { failed, timedOut, unavailable } from '../../external/errors.ts';
import { socketFailure, statusFailure } from '../../external/http-failures.ts';
import { retrying } from '../../external/outage.ts';
import { readSecret } from '../../external/secrets.ts';
import { BadData } from '../../schemas/bad-data.ts';
import type { Reference } from '../../schemas/data-schema.ts';
import { kafka } from './load-kafka.ts';
import type { SchemaFormat } from './options.ts';
import { type Context, readCertificate } from './security.ts';

const TIMEOUT_MS = 10_000;
const RESPONSE_BYTES_MAX = 16 * 1024 * 1024;
/** The registry's own codes for an unknown subject, version and schema. A plain 404 means a wrong URL. */
const NOT_FOUND: readonly unknown[] = [40401, 40402, 40403];
const FORMATS: Readonly<Record<string, SchemaFormat>> = {
  AVRO: 'avro',
  PROTOBUF: 'protobuf',
  JSON: 'json-schema',
};

interface Body {
  readonly id?: number;
  readonly schema?: string;
  readonly schemaType?: string;
  readonly references?: readonly { name: string; subject: string; version: number }[] | null;
  readonly error_code?: number;
}

interface Response {
  readonly status: number;
  readonly headers: IncomingHttpHeaders;
  readonly body: Body | null;
}

export interface Registered {
  /** Null for a type of schema that only a plug-in of the registry knows. */
  readonly format: SchemaFormat | null;
  readonly text: string;
  /** Fetches the schemas that it depends on, each after its own dependencies. @throws BadData */
  references(): Promise<Reference[]>;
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

  /**
   * Null if the subject does not exist.
   * @param options.isOptional whether a subject that may not be read counts as missing
   */
  async latest(
    subject: string,
    { isOptional = false } = {},
  ): Promise<(Pick<Registered, 'format' | 'text'> & { readonly id: number }) | null> {
    const path = `subjects/${encodeURIComponent(subject)}/versions/latest`;
    const body = await this.#get(path, isOptional ? [403, 404] : []);
    if (body?.id === undefined) return null;
    return { id: body.id, format: formatOf(body), text: body.schema ?? '' };
  }

  /** Looks up an id or a GUID. Null if the registry has no such schema. */
  async schema(id: number | string): Promise<Registered | null> {
    // A registry without GUIDs answers with a plain 404.
    const body = await (typeof id === 'number'
      ? this.#get(`schemas/ids/${id}`)
      : this.#get(`schemas/guids/${id}`, [404]));
    if (body === null) return null;
    const references = (): Promise<Reference[]> => this.#references(body, new Set());
    return { format: formatOf(body), text: body.schema ?? '', references };
  }

  async #references(body: Body, seen: Set<string>): Promise<Reference[]> {
    const references: Reference[] = [];
    for (const { name, subject, version } of body.references ?? []) {
      if (seen.has(name)) continue;
      seen.add(name);
      const path = `subjects/${encodeURIComponent(subject)}/versions/${Number(version)}`;
      const found = await this.#get(`${path}?deleted=true`);
      if (found === null) throw new BadData(`the registry lacks version ${version} of ${subject}`);
      references.push(...(await this.#references(found, seen)), { name, text: found.schema ?? '' });
    }
    return references;
  }

  /** @param missing further statuses that mean that there is no such schema */
  #get(path: string, missing: readonly number[] = []): Promise<Body | null> {
    const context = this.#context;
    const { url } = present(context.options.registry, 'the options name a registry');
    const name = `the schema registry ${url}`;
    return retrying(context, async () => {
      const response = await this.#request(`${url.replace(/\/+$/, '')}/${path}`).catch(
        (error: NodeJS.ErrnoException) => {
          if (isFault(error)) throw error;
          error.message = `${name}: ${error.message || error.code}`;
          throw socketFailure(context, error, 'set registry.ca to its certificate authority');
        },
      );
      const { status, body } = response;
      if (status === 200 && typeof body?.schema === 'string') return body;
      if (status === 404 && NOT_FOUND.includes(body?.error_code)) return null;
      if (missing.includes(status)) return null;
      const setting = [401, 403].includes(status) ? 'user and registry.password' : 'url';
      throw statusFailure(context, response, {
        answer: `${name} answered with status ${status} and no schema`,
        remedy: `check registry.${setting}`,
      });
    });
  }

  async #request(url: string): Promise<Response> {
    const context = this.#context;
    const { user, password, ca } = present(context.options.registry, 'the options name a registry');
    const options = {
      agent: false,
      signal: context.signal,
      timeout: TIMEOUT_MS,
      headers: { accept: 'application/vnd.schemaregistry.v1+json, application/json' },
      ...(password && { auth: `${user}:${await readSecret(context, password)}` }),
      ...(ca && { ca: await readCertificate(context, ca) }),
    };
    const get = /^https:/i.test(url) ? kafka().httpsGet : kafka().httpGet;
    const response = await new Promise<IncomingMessage>((resolve, reject) => {
      const request = get(url, options, resolve).on('error', reject);
      request.on('timeout', () => {
        const isConnected = request.socket?.connecting === false;
        const silence = timedOut(context, `the schema registry did not answer ${url}`);
        request.destroy(
          isConnected ? silence : unavailable(context, `cannot connect to ${url} in time`),
        );
      });
    });
    const chunks: Buffer[] = [];
    let size = 0;
    for await (const chunk of response) {
      size += chunk.length;
      if (size > RESPONSE_BYTES_MAX) {
        throw failed(context, `the answer to ${url} is larger than 16 MiB; check registry.url`);
      }
      chunks.push(chunk);
    }
    const { statusCode: status = 0, headers } = response;
    return { status, headers, body: parsed(Buffer.concat(chunks).toString()) };
  }
}

function formatOf({ schemaType }: Body): SchemaFormat | null {
  return FORMATS[schemaType ?? 'AVRO'] ?? null;
}

/** Null for an error page that is not JSON. */
function parsed(text: string): Body | null {
  try {
    return JSON.parse(text);
  } catch {
    return null;
  }
}
