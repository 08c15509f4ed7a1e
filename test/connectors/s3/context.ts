import type { S3Context } from '../../../src/connectors/s3/server.ts';
import { silentLog, systemClock } from '../../../src/core/index.ts';

export const KEYS = { AWS_ACCESS_KEY_ID: 'id', AWS_SECRET_ACCESS_KEY: 'secret' };

/** The context of a submission. It never reads the AWS files of the machine. */
export function contextOf(
  env: S3Context['env'],
  options: Partial<S3Context['options']> = {},
): S3Context {
  return {
    url: 's3://test/',
    options: { anonymous: false, ...options },
    env: { HOME: '/nonexistent', ...env },
    baseDir: '/',
    clock: systemClock,
    log: silentLog,
    signal: new AbortController().signal,
  };
}
