/** The XML in the responses of S3: listings and errors. Both are flat, so no XML parser is needed. */
import { type Clock, truncate } from '../../core/index.ts';
import { failed, temporary } from '../external/errors.ts';
import { statusFailure } from '../external/http-failures.ts';
import type { HttpResponse } from './http-exchange.ts';

export interface S3Object {
  readonly key: string;
  readonly size: number;
  /** With its quotes. */
  readonly etag: string;
  /** Only in a listing. */
  readonly modifiedMs?: number;
}

export interface ListingPage {
  readonly objects: readonly S3Object[];
  /** The common prefixes, each with its final slash. */
  readonly folders: readonly string[];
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
const LISTING_TAGS = ['Contents', 'Key', 'Size', 'CommonPrefixes', 'IsTruncated'];
/** The start of a listing or an error, or a document that ends before its root element. */
const S3_DOCUMENT = /^\s*(?:<\?xml[^>]*>\s*)?(?:<ListBucketResult|<Error>|<[^>]*$|$)/;
/** S3 answers 400 to an upload that was too slow or was damaged on its way. */
const TRANSFER_CODES = [
  'RequestTimeout',
  'IncompleteBody',
  'BadDigest',
  'XAmzContentSHA256Mismatch',
];
const REMEDIES: Readonly<Record<string, string>> = {
  NoSuchBucket: 'check the name of the bucket, or create it',
  InvalidAccessKeyId: 'check the AWS key id and the endpoint',
  SignatureDoesNotMatch: 'check the AWS secret key',
  AccessDenied: 'check the credentials and their permissions',
  ExpiredToken: 'renew the AWS session token',
  RequestTimeTooSkewed: "correct this machine's clock",
  InvalidObjectState:
    'the object is archived (Glacier or Intelligent-Tiering), so restore it with `aws s3api restore-object` and run the job again once that has finished',
  NotImplemented: 'use a server that supports ListObjectsV2 and conditional requests',
};

/** Null if `xml` is not a complete listing. */
export function parseListing(xml: string): ListingPage | null {
  if (!xml.includes('</ListBucketResult>')) return null;
  const isEncoded = textIn(xml, 'EncodingType') === 'url';
  const decoded = (key: string): string =>
    isEncoded ? decodeURIComponent(key.replaceAll('+', ' ')) : key;
  const entries = (name: string): string[] => xml.split(`<${name}>`).slice(1);
  const objects = entries('Contents').map((entry) => {
    const [key, size, etag] = ['Key', 'Size', 'ETag'].map((name) => textIn(entry, name) ?? '');
    const modifiedMs = Date.parse(textIn(entry, 'LastModified') ?? '');
    return {
      key: decoded(key),
      size: Number(size),
      etag: quoted(etag),
      ...(modifiedMs > 0 && { modifiedMs }),
    };
  });
  const folders = entries('CommonPrefixes').map((entry) => decoded(textIn(entry, 'Prefix') ?? ''));
  if (textIn(xml, 'IsTruncated') !== 'true') return { objects, folders, next: null };
  const next = textIn(xml, 'NextContinuationToken');
  return next ? { objects, folders, next } : null;
}

/** S3 sends the status 200 before it has the listing, so the body may break off, or be an error. */
export function isDamagedListing({ headers, body }: HttpResponse): boolean {
  const xml = body.toString();
  const count = (text: string): number => xml.split(text).length - 1;
  if (xml.includes('</ListBucketResult>'))
    return LISTING_TAGS.some((name) => count(`<${name}>`) !== count(`</${name}>`));
  return 'x-amz-request-id' in headers || S3_DOCUMENT.test(xml);
}

export function quoted(etag: string): string {
  return etag.endsWith('"') ? etag : `"${etag}"`;
}

export function errorCode({ status, body }: HttpResponse): string | null {
  return status >= 300 ? textIn(body.toString(), 'Code') : null;
}

/**
 * The server's own message is left out, because some of them repeat the session token.
 * @param action such as `list the bucket`
 */
export function errorOf(
  context: { readonly url: string; readonly clock: Clock },
  action: string,
  response: HttpResponse,
): Error {
  const code = errorCode(response) ?? '';
  const status = `HTTP ${response.status} ${truncate(code.replace(/[^\w.]/g, ''), 64)}`.trim();
  const answer = `the server answered ${status} to the request to ${action}`;
  if (TRANSFER_CODES.includes(code)) return temporary(context, answer);
  const remedy = remedyFor(code);
  if (response.status === 501) return failed(context, `${answer}; ${remedy}`);
  return statusFailure(context, response, { answer, remedy });
}

function remedyFor(code: string): string {
  if (Object.hasOwn(REMEDIES, code)) return REMEDIES[code];
  return code.startsWith('KMS.')
    ? "check the bucket's KMS key"
    : 'check the endpoint and the region';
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
