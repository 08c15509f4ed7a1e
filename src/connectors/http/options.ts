/** The options of the HTTP connector, and what its URL may be. */
import * as z from 'zod';
import { parseDuration } from '../../job/index.ts';
import { LINE_BYTES_MAX } from '../../tuples/index.ts';
import { invalid } from '../external/errors.ts';
import { secretSchema } from '../external/secrets.ts';

const HEADER_NAME = /^[!#$%&'*+.^_`|~0-9A-Za-z-]+$/;
export const HEADER_VALUE = /^[\t\x20-\x7e]*$/;
const SECRET_HEADER = /authorization|cookie|token|secret|password|api-?key/i;
/** The connector sets these itself. */
const OWN_HEADER = /^(?:idempotency-key|content-length|transfer-encoding|connection)$/i;

const path = z.string().min(1).describe('the path of a PEM file');

const timeout = (usual: string) =>
  z
    .string()
    .refine((text) => (parseDuration(text) ?? 0) > 0 && (parseDuration(text) ?? 0) <= 3_600_000)
    .default(usual)
    .describe('a duration of at most 1h, such as 30s');

const clientFields = {
  token: secretSchema.optional(),
  headers: z.record(z.string(), z.union([z.string(), secretSchema])).default({}),
  suffix: secretSchema.optional(),
  ca: path.optional(),
  timeout: timeout('30s'),
};

export const sourceOptions = z.strictObject({
  listen: z.boolean().default(false).describe('true or false'),
  followNext: z.boolean().default(true).describe('true or false'),
  maxBytes: z
    .int()
    .min(1)
    .max(LINE_BYTES_MAX)
    .default(1024 * 1024)
    .describe(`a number of bytes from 1 to ${LINE_BYTES_MAX}`),
  cert: path.optional(),
  key: secretSchema.optional(),
  ...clientFields,
  // A download is part of the submission, which fails within ten seconds.
  timeout: timeout('8s'),
});

export const sinkOptions = z.strictObject({
  batch: z.int().min(1).max(100_000).default(1).describe('a number of results from 1 to 100000'),
  idempotent: z.boolean().default(false).describe('true or false'),
  ...clientFields,
});

export type HttpSourceOptions = z.output<typeof sourceOptions>;
export type HttpSinkOptions = z.output<typeof sinkOptions>;
export type ClientOptions = Pick<HttpSinkOptions, keyof typeof clientFields>;

/** @throws CONNECTOR_INVALID */
export function parseUrl(endpoint: { readonly url: string }): URL {
  if (!URL.canParse(endpoint.url)) {
    throw invalid(endpoint, 'it is not a valid URL; write it as http://HOST:PORT/PATH');
  }
  const url = new URL(endpoint.url);
  if (url.username === '') return url;
  throw invalid({ url: url.origin }, 'the URL has a user name; use `token` or `headers` instead');
}

/** @throws CONNECTOR_INVALID */
export function checkHeaders(endpoint: { readonly url: string; options: ClientOptions }): void {
  for (const [name, value] of Object.entries(endpoint.options.headers)) {
    const problem = headerProblem(name, value);
    if (problem !== null) throw invalid(endpoint, `the header ${JSON.stringify(name)} ${problem}`);
  }
}

function headerProblem(name: string, value: ClientOptions['headers'][string]): string | null {
  if (!HEADER_NAME.test(name)) return 'has an invalid name; use letters, digits and hyphens';
  if (OWN_HEADER.test(name)) return 'is set by RainStorm; remove it';
  if (typeof value !== 'string') return null;
  if (SECRET_HEADER.test(name)) {
    return 'holds a secret, which would be stored with the job; give it as { env: NAME } or { file: PATH }';
  }
  return HEADER_VALUE.test(value) ? null : 'has a line break or non-ASCII text; remove it';
}
