/** Secrets by reference: a job stores where a secret is, and each node reads it when it connects. */
import { readFile } from 'node:fs/promises';
import { resolve } from 'node:path';
import * as z from 'zod';
import { fault, reasonOf } from '../../core/index.ts';

export const secretSchema = z.union(
  [
    z.strictObject({ env: z.string().regex(/^[A-Za-z_][A-Za-z0-9_]*$/) }),
    z.strictObject({ file: z.string().min(1).max(4096) }),
  ],
  { error: 'a secret must be given by reference, as { env: NAME } or { file: PATH }' },
);

export type Secret = z.output<typeof secretSchema>;

interface SecretPlaces {
  readonly env: Readonly<Record<string, string | undefined>>;
  readonly baseDir: string;
}

/** The value of a secret; that of a file without its final line break. @throws SECRET_MISSING */
export async function readSecret({ env, baseDir }: SecretPlaces, secret: Secret): Promise<string> {
  if ('env' in secret) {
    const value = env[secret.env];
    if (value !== undefined && value !== '') return value;
    const where = `the environment variable ${secret.env}`;
    throw fault('SECRET_MISSING', { where, reason: 'it is not set, or empty' });
  }
  const path = resolve(baseDir, secret.file);
  const text = await readFile(path, 'utf8').catch((error: unknown) => {
    throw fault('SECRET_MISSING', { where: `the file ${path}`, reason: reasonOf(error) }, error);
  });
  return text.replace(/\r?\n$/, '');
}
