/** The requests that RainStorm sends to a bucket, signed with Signature Version 4. */
import { fault, reasonOf } from '../../core/index.ts';
import { failed, unavailable } from '../external/errors.ts';
import { loadLibrary } from '../external/library.ts';
import {
  type Credentials,
  findCredentials,
  findServer,
  type S3Context,
  type Server,
} from './credentials.ts';
import { HttpConnections, type HttpResponse } from './http-exchange.ts';
import { keyProblem, parseS3Url, REGION } from './options.ts';
import {
  errorCode,
  errorOf,
  type ListingPage,
  parseListing,
  quoted,
  type S3Object,
} from './responses.ts';

/** Far more than a listing of 1,000 keys or an error takes. */
const DOCUMENT_BYTES_MAX = 16 * 1024 * 1024;
/** Temporary credentials last at least 15 minutes; their file or process is asked again well before. */
const CREDENTIALS_MS = 60_000;
const WRONG_MD5 = 'AAAAAAAAAAAAAAAAAAAAAA==';

interface Request {
  readonly method: 'GET' | 'PUT';
  readonly key?: string;
  readonly query?: Readonly<Record<string, string>>;
  readonly headers?: Readonly<Record<string, string>>;
  readonly body?: Uint8Array<ArrayBuffer>;
  /** The length of the expected content. */
  readonly bytes?: number;
}

export interface Listing {
  readonly prefix: string;
  /** Whether to include keys that have a slash after the prefix. */
  readonly isDeep: boolean;
}

/** Every method throws CONNECTOR_UNAVAILABLE or CONNECTOR_FAILED if the server does not do as asked. */
export class Bucket {
  readonly #context: S3Context;
  readonly #name: string;
  readonly #connections = new HttpConnections();
  readonly #signingKeys = new Map<string, ArrayBuffer>();
  #server: Server;
  #credentials: { readonly found: Promise<Credentials | null>; readonly at: number } | null = null;

  constructor(context: S3Context, server: Server) {
    this.#context = context;
    this.#name = parseS3Url(context.url).bucket;
    this.#server = server;
    if (context.signal.aborted) this.close();
    context.signal.addEventListener('abort', () => this.close(), { once: true });
  }

  /** At submission: uses the server that the options and the environment name. */
  static async find(context: S3Context): Promise<Bucket> {
    return new Bucket(context, await findServer(context));
  }

  /** With the bucket's own region, once the server has named it. */
  get server(): Server {
    return this.#server;
  }

  urlOf(key: string): string {
    return `s3://${this.#name}/${key}`;
  }

  /** Null if there is no such object. */
  async stat(key: string): Promise<S3Object | null> {
    // Unlike HEAD, GET says why it failed.
    const response = await this.#send({ method: 'GET', key, headers: { range: 'bytes=0-0' } });
    const { status, headers, body } = response;
    if (errorCodeOf(response) === 'NoSuchKey') return null;
    if (status === 416) return { key, size: 0, etag: '' };
    if (status !== 206 && status !== 200) throw errorOf(this.#context, `read ${key}`, response);
    const size = status === 200 ? body.length : Number(headers['content-range']?.split('/')[1]);
    if (size > 0 && headers.etag === undefined) throw this.#notS3();
    return { key, size, etag: quoted(headers.etag ?? '') };
  }

  async *list({ prefix, isDeep }: Listing): AsyncGenerator<ListingPage> {
    const all = {
      'list-type': '2',
      'encoding-type': 'url',
      prefix,
      ...(!isDeep && { delimiter: '/' }),
    };
    let query: Record<string, string> = all;
    for (;;) {
      const response = await this.#send({ method: 'GET', query });
      if (response.status !== 200) throw errorOf(this.#context, 'list the bucket', response);
      const page = parseListing(response.body.toString());
      if (page === null) throw this.#notS3();
      yield page;
      if (page.next === null) return;
      query = { ...all, 'continuation-token': page.next };
    }
  }

  /** Exactly `length` bytes of the listed version of an object. @throws SOURCE_CHANGED */
  async read({ key, etag }: S3Object, start: number, length: number): Promise<Buffer> {
    const headers = { range: `bytes=${start}-${start + length - 1}`, 'if-match': etag };
    const response = await this.#send({ method: 'GET', key, headers, bytes: length });
    const { status, body } = response;
    const changed = (how: string): Error =>
      fault('SOURCE_CHANGED', { source: this.urlOf(key), how });
    if (errorCodeOf(response) === 'NoSuchKey') throw changed('it was deleted');
    if (status === 412 || status === 416) throw changed('it was replaced');
    if (status !== 206 && status !== 200) throw errorOf(this.#context, `read ${key}`, response);
    if (quoted(response.headers.etag ?? etag) !== etag) throw changed('it was replaced');
    if (body.length === length && (status === 206 || start === 0)) return body;
    throw unavailable(
      this.#context,
      `the server sent ${body.length} bytes of ${key} instead of ${length}`,
    );
  }

  /** Stores an object, unless it exists. */
  async create(key: string, body: Uint8Array<ArrayBuffer>, contentType: string): Promise<void> {
    const headers = await createHeaders(body, contentType);
    const response = await this.#send({ method: 'PUT', key, headers, body });
    if (response.status === 200 && response.headers.etag === undefined) throw this.#notS3();
    if (response.status !== 200 && response.status !== 412) {
      throw errorOf(this.#context, `write ${key}`, response);
    }
  }

  /**
   * Sends the request of `create` with a wrong checksum. A server checks the permission first, and then
   * stores nothing.
   */
  async checkWritable(key: string): Promise<void> {
    const body = Buffer.from('RainStorm checks that it may write here.\n');
    const headers = { ...(await createHeaders(body, 'text/plain')), 'content-md5': WRONG_MD5 };
    const response = await this.#send({ method: 'PUT', key, headers, body });
    if (response.status === 403) throw errorOf(this.#context, 'write an object', response);
  }

  close(): void {
    this.#connections.close();
  }

  async #send(request: Request): Promise<HttpResponse> {
    const { region: used } = this.#server;
    const response = await this.#exchange(request);
    const region = String(response.headers['x-amz-bucket-region'] ?? used);
    if (response.status < 300 || region === used || !REGION.test(region)) return response;
    this.#server = { ...this.#server, region };
    return this.#exchange(request);
  }

  async #exchange({
    method,
    key = '',
    query = {},
    headers = {},
    body,
    bytes = 0,
  }: Request): Promise<HttpResponse> {
    const problem = keyProblem(key);
    if (problem !== null)
      throw failed(this.#context, `the key ${key} ${problem}; rename the object`);
    const url = new URL(
      `${bucketUrl(this.#name, this.#server)}/${key.split('/').map(escaped).join('/')}`,
    );
    url.search = Object.entries(query)
      .map(([name, value]) => `${name}=${escaped(value)}`)
      .join('&');
    const signed = await this.#signed(method, url, headers);
    const bytesMax = Math.max(bytes, DOCUMENT_BYTES_MAX);
    return this.#connections
      .send({ method, url, headers: signed, body, bytesMax })
      .catch((error: unknown) => {
        throw unavailable(this.#context, `${url.host}: ${reasonOf(error)}`, error);
      });
  }

  async #signed(
    method: string,
    url: URL,
    headers: Readonly<Record<string, string>>,
  ): Promise<Record<string, string>> {
    const now = this.#context.clock.now();
    if (this.#credentials === null || now - this.#credentials.at > CREDENTIALS_MS) {
      this.#credentials = { found: findCredentials(this.#context), at: now };
    }
    const credentials = await this.#credentials.found;
    if (credentials === null) return headers;
    const { AwsV4Signer } = loadLibrary<typeof import('./library.ts')>('s3');
    const scope = { service: 's3', region: this.#server.region, cache: this.#signingKeys };
    const signer = new AwsV4Signer({ method, url: url.href, headers, ...credentials, ...scope });
    return Object.fromEntries((await signer.sign()).headers);
  }

  #notS3(): Error {
    return failed(this.#context, 'the server does not answer like S3; check the endpoint');
  }
}

/** The certificates of AWS do not cover a bucket with a dot as part of the host name. */
export function bucketUrl(bucket: string, { endpoint, region }: Server): string {
  if (endpoint !== null) return `${endpoint.replace(/\/$/, '')}/${bucket}`;
  const host = `s3.${region}.amazonaws.com${region.startsWith('cn-') ? '.cn' : ''}`;
  return /^[a-z0-9-]+$/.test(bucket) ? `https://${bucket}.${host}` : `https://${host}/${bucket}`;
}

async function createHeaders(
  body: Uint8Array<ArrayBuffer>,
  contentType: string,
): Promise<Record<string, string>> {
  const digest = Buffer.from(await crypto.subtle.digest('SHA-256', body)).toString('hex');
  return { 'if-none-match': '*', 'content-type': contentType, 'x-amz-content-sha256': digest };
}

function errorCodeOf(response: HttpResponse): string | null {
  return response.status >= 400 ? errorCode(response) : null;
}

/** As RFC 3986 and the signature require. */
function escaped(text: string): string {
  return encodeURIComponent(text).replace(
    /[!'()*]/g,
    (c) => `%${c.charCodeAt(0).toString(16).toUpperCase()}`,
  );
}
