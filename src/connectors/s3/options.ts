/** The URLs and options of S3 sources and sinks. */
import * as z from 'zod';
import { REGION } from '../aws/profile.ts';
import { invalid } from '../external/errors.ts';
import { secretSchema } from '../external/secrets.ts';
import { duration, partOptions } from '../parts/part-options.ts';

const S3_URL = /^s3:\/\/([A-Za-z0-9][\w.-]{1,254})(?:\/(.*))?$/s;
const KEY_BYTES_MAX = 1024;

export const connectionOptions = {
  endpoint: z
    .string()
    .refine(isEndpoint)
    .optional()
    .describe('an http or https URL without a user, such as http://127.0.0.1:9000'),
  region: z.string().regex(REGION).optional().describe('a region such as eu-west-1'),
  profile: z.string().min(1).optional(),
  keyId: z.union([z.string().min(1), secretSchema]).optional(),
  secret: secretSchema.optional(),
  token: secretSchema.optional(),
  anonymous: z.boolean().default(false),
};

export const sourceOptions = z.strictObject({
  ...connectionOptions,
  poll: duration.default('5s').describe('a duration such as 30s'),
  /** It may include the parts that earlier runs have written to a sink of the job. */
  readOutput: z.boolean().optional(),
});

export const sinkOptions = z.strictObject({
  ...connectionOptions,
  ...partOptions('60s'),
  /** Each task of a cluster may write objects of its own. */
  parallel: z.boolean().optional(),
  encryption: z.enum(['AES256', 'aws:kms', 'aws:kms:dsse']).optional(),
  kmsKey: z
    .string()
    .regex(/^[!-~]+$/)
    .optional()
    .describe('the id, alias or ARN of a KMS key'),
});

export type ConnectionOptions = z.output<z.ZodObject<typeof connectionOptions>>;
export type S3SourceOptions = z.output<typeof sourceOptions>;
export type S3SinkOptions = z.output<typeof sinkOptions>;

export function isEndpoint(text: string): boolean {
  if (!URL.canParse(text)) return false;
  const { protocol, username, password, search, hash } = new URL(text);
  return /^https?:$/.test(protocol) && username + password + search + hash === '';
}

/** The key is taken literally, as by the AWS command line. @throws CONNECTOR_INVALID */
export function parseS3Url(url: string): { readonly bucket: string; readonly key: string } {
  const [, bucket, key = ''] = S3_URL.exec(url) ?? [];
  if (bucket === undefined) {
    const remedy = 'write s3://BUCKET/KEY, and name a server other than AWS with ?endpoint=URL';
    throw invalid({ url }, `it does not start with a bucket name; ${remedy}`);
  }
  const problem = keyProblem(key);
  if (problem !== null) throw invalid({ url }, `its key ${problem}; choose another one`);
  return { bucket, key };
}

/** Why `key` cannot be addressed; null if it can. */
export function keyProblem(key: string): string | null {
  if (!key.isWellFormed()) return 'is not valid Unicode';
  if (Buffer.byteLength(key) > KEY_BYTES_MAX) return `is longer than ${KEY_BYTES_MAX} bytes`;
  const hasDots = key.split('/').some((part) => part === '.' || part === '..');
  return hasDots ? "has the segment '.' or '..', which a URL cannot express" : null;
}
