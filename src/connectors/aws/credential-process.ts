/**
 * Runs the `credential_process` of a profile. The SDK's provider would refuse output without `Version`, which earlier
 * releases accepted, and would leave a command that hangs running.
 */
import { execFile } from 'node:child_process';
import * as z from 'zod';
import type { AwsContext } from './profile.ts';

interface Printed {
  readonly accessKeyId: string;
  readonly secretAccessKey: string;
  readonly sessionToken?: string;
  readonly expiration?: Date;
}

/** @throws Error, which never quotes what the command printed, since that may be a secret */
export async function runCredentialProcess(
  { env, signal, clock }: AwsContext,
  command: string,
  timeout: number,
): Promise<Printed> {
  const printed = await new Promise<string>((resolve, reject) => {
    execFile('/bin/sh', ['-c', command], { env, signal, timeout }, (error, stdout) =>
      error ? reject(new Error('its credential_process failed')) : resolve(stdout),
    );
  });
  const keys = z
    .object({
      AccessKeyId: z.string().min(1),
      SecretAccessKey: z.string().min(1),
      SessionToken: z.string().nullish(),
      Expiration: z.unknown().optional(),
    })
    .safeParse(parseOrNull(printed)).data;
  if (keys === undefined) throw new Error('its credential_process printed no credentials as JSON');
  const expiration = new Date(String(keys.Expiration));
  return {
    accessKeyId: keys.AccessKeyId,
    secretAccessKey: keys.SecretAccessKey,
    ...(keys.SessionToken && { sessionToken: keys.SessionToken }),
    // With a past time, the command would run for every request. The server says whether they have expired.
    ...(expiration.getTime() > clock.wall() && { expiration }),
  };
}

function parseOrNull(text: string): unknown {
  try {
    return JSON.parse(text);
  } catch {
    return null; // its message would quote the text
  }
}
