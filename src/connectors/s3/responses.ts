/** The XML in the responses of S3: listings and errors. Both are flat, so no XML parser is needed. */
import { truncate } from '../../core/index.ts';
import { failed, unavailable } from '../external/errors.ts';
import type { HttpResponse } from './http-exchange.ts';

export interface S3Object {
  readonly key: string;
  readonly size: number;
  /** With its quotes. */
  readonly etag: string;
}

export interface ListingPage {
  readonly objects: readonly S3Object[];
  /** The token for the next page; null after the last one. */
  readonly next: string | null;
}

const ENTITIES: Readonly<Record<string, string>> = {
  amp: '&',
  lt: '<',
  gt: '>',
  quot: '"',
  apos: "'",
};
const PASSING_STATUSES = [408, 409, 429, 500, 502, 503, 504];
const PASSING_CODES = ['RequestTimeout', 'IncompleteBody'];
const REMEDIES: Readonly<Record<string, string>> = {
  NoSuchBucket: 'check the name of the bucket, or create it',
  InvalidAccessKeyId: 'check the AWS key id and the endpoint',
  SignatureDoesNotMatch: 'check the AWS secret key',
  AccessDenied: 'check the credentials and their permissions',
  ExpiredToken: 'renew the AWS session token',
  RequestTimeTooSkewed: "correct this machine's clock",
  NotImplemented: 'use a server that supports ListObjectsV2 and conditional requests',
};

/** Null if `xml` is not a complete listing. */
export function parseListing(xml: string): ListingPage | null {
  if (!xml.includes('</ListBucketResult>')) return null;
  const isEncoded = textIn(xml, 'EncodingType') === 'url';
  const objects = xml
    .split('<Contents>')
    .slice(1)
    .map((entry) => {
      const [key, size, etag] = ['Key', 'Size', 'ETag'].map((name) => textIn(entry, name) ?? '');
      return {
        key: isEncoded ? decodeURIComponent(key.replaceAll('+', ' ')) : key,
        size: Number(size),
        etag: quoted(etag),
      };
    });
  if (textIn(xml, 'IsTruncated') !== 'true') return { objects, next: null };
  const next = textIn(xml, 'NextContinuationToken');
  return next ? { objects, next } : null;
}

export function quoted(etag: string): string {
  return etag.endsWith('"') ? etag : `"${etag}"`;
}

export function errorCode({ body }: HttpResponse): string | null {
  return textIn(body.toString(), 'Code');
}

/**
 * The server's own message is left out, because some of them repeat the session token.
 * @param action such as `list the bucket`
 */
export function errorOf(
  context: { readonly url: string },
  action: string,
  response: HttpResponse,
): Error {
  const code = errorCode(response) ?? '';
  const answer = `HTTP ${response.status} ${truncate(code.replace(/\W/g, ''), 64)}`.trim();
  if (PASSING_STATUSES.includes(response.status) || PASSING_CODES.includes(code)) {
    return unavailable(context, `the server answered ${answer}`);
  }
  const remedy = Object.hasOwn(REMEDIES, code)
    ? REMEDIES[code]
    : 'check the endpoint and the region';
  return failed(context, `the server answered ${answer} to the request to ${action}; ${remedy}`);
}

function textIn(xml: string, name: string): string | null {
  const start = xml.indexOf(`<${name}>`);
  const end = start < 0 ? -1 : xml.indexOf(`</${name}>`, start);
  if (end < 0) return null;
  return xml
    .slice(start + name.length + 2, end)
    .replace(/&(#?\w{1,7});/g, (entity, code: string) => {
      if (code[0] === '#') return String.fromCodePoint(Number(`0${code.slice(1)}`));
      return Object.hasOwn(ENTITIES, code) ? ENTITIES[code] : entity;
    });
}
