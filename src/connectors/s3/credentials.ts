/**
 * Finds the server and the credentials in the order of the AWS tools: options, environment variables,
 * then a profile. No instance metadata service is ever asked.
 */
import { execFile } from 'node:child_process';
import { readFile } from 'node:fs/promises';
import { join } from 'node:path';
import { z } from 'zod';
import { reasonOf } from '../../core/index.ts';
import type { ConnectorContext } from '../connector.ts';
import { failed, invalid } from '../external/errors.ts';
import { readSecret } from '../external/secrets.ts';
import { type ConnectionOptions, isEndpoint, REGION } from './options.ts';

export type S3Context = Pick<
  ConnectorContext<ConnectionOptions, unknown>,
  'url' | 'options' | 'env' | 'baseDir' | 'clock' | 'signal'
>;

/** Stored with the job, so that a resumed job or another node cannot reach a different bucket. */
export interface Server {
  /** Null for AWS. */
  readonly endpoint: string | null;
  readonly region: string;
}

export interface Credentials {
  readonly accessKeyId: string;
  readonly secretAccessKey: string;
  readonly sessionToken?: string;
}

type Profile = ReadonlyMap<string, string>;

const PROCESS_MS = 30_000;
const HEADER_TEXT = /^[!-~]*$/;
const REMEDY =
  'set AWS_ACCESS_KEY_ID and AWS_SECRET_ACCESS_KEY, use a profile with keys or a credential_process, or add anonymous=true for a public bucket';

/** @throws CONNECTOR_INVALID, CONNECTOR_FAILED */
export async function findServer(context: S3Context): Promise<Server> {
  const { options, env } = context;
  const profile = await readProfile(context);
  const endpoint =
    options.endpoint ||
    env.AWS_ENDPOINT_URL_S3 ||
    env.AWS_ENDPOINT_URL ||
    profile.get('endpoint_url');
  const region =
    options.region || env.AWS_REGION || env.AWS_DEFAULT_REGION || profile.get('region');
  if (endpoint && !isEndpoint(endpoint)) {
    throw invalid(
      context,
      'the endpoint in the AWS settings is not an http or https URL; correct it',
    );
  }
  if (region && !REGION.test(region)) {
    throw invalid(context, `the region '${region}' in the AWS settings is not valid; correct it`);
  }
  return { endpoint: endpoint || null, region: region || 'us-east-1' };
}

/** Null for anonymous access. @throws CONNECTOR_INVALID, CONNECTOR_FAILED, SECRET_MISSING */
export async function findCredentials(context: S3Context): Promise<Credentials | null> {
  if (context.options.anonymous) return null;
  const found =
    (await fromOptions(context)) ?? fromEnvironment(context) ?? (await fromProfile(context));
  if (found === null) throw failed(context, `there are no AWS credentials; ${REMEDY}`);
  if (!HEADER_TEXT.test(found.accessKeyId + (found.sessionToken ?? ''))) {
    throw failed(
      context,
      'the AWS key id or session token has a space or an invalid character; correct it',
    );
  }
  return found;
}

async function fromOptions(context: S3Context): Promise<Credentials | null> {
  const { keyId, secret, token } = context.options;
  if (keyId === undefined && secret === undefined && token === undefined) return null;
  if (keyId === undefined || secret === undefined) {
    throw invalid(context, 'credentials in the options need both keyId and secret');
  }
  return credentials(
    typeof keyId === 'string' ? keyId : await readSecret(context, keyId),
    await readSecret(context, secret),
    token && (await readSecret(context, token)),
  );
}

function fromEnvironment({ options, env }: S3Context): Credentials | null {
  if (options.profile !== undefined) return null;
  return credentials(env.AWS_ACCESS_KEY_ID, env.AWS_SECRET_ACCESS_KEY, env.AWS_SESSION_TOKEN);
}

async function fromProfile(context: S3Context): Promise<Credentials | null> {
  const profile = await readProfile(context);
  if (['role_arn', 'sso_session', 'sso_start_url'].some((name) => profile.has(name))) {
    const remedy =
      'use a profile with `credential_process = aws configure export-credentials --profile NAME`';
    throw failed(context, `the AWS profile needs a role or single sign-on; ${remedy}`);
  }
  const [id, secret, token] = ['access_key_id', 'secret_access_key', 'session_token'].map((name) =>
    profile.get(`aws_${name}`),
  );
  const command = profile.get('credential_process');
  return credentials(id, secret, token) ?? (command ? fromProcess(context, command) : null);
}

/** Errors leave out what the command printed, which may be a secret. */
async function fromProcess(context: S3Context, command: string): Promise<Credentials | null> {
  const { env, signal } = context;
  const printed = await new Promise<string | null>((resolve) => {
    const options = { env, signal, timeout: PROCESS_MS };
    execFile('/bin/sh', ['-c', command], options, (error, stdout) =>
      resolve(error ? null : stdout),
    );
  });
  signal.throwIfAborted();
  const keys = z
    .object({
      AccessKeyId: z.string(),
      SecretAccessKey: z.string(),
      SessionToken: z.string().nullish(),
    })
    .safeParse(printed === null ? null : parseOrNull(printed)).data;
  if (keys !== undefined)
    return credentials(keys.AccessKeyId, keys.SecretAccessKey, keys.SessionToken);
  const problem = printed === null ? 'failed' : 'did not print credentials as JSON';
  throw failed(
    context,
    `the credential_process of the AWS profile ${problem}; run it by hand to see why`,
  );
}

function parseOrNull(text: string): unknown {
  try {
    return JSON.parse(text);
  } catch {
    return null; // its message would quote the text
  }
}

function credentials(id?: string, secret?: string, token?: string | null): Credentials | null {
  if (!id || !secret) return null;
  return { accessKeyId: id, secretAccessKey: secret, ...(token && { sessionToken: token }) };
}

async function readProfile(context: S3Context): Promise<Profile> {
  const { options, env } = context;
  const chosen = options.profile || env.AWS_PROFILE;
  const name = chosen || 'default';
  const usual = (file: string): string | undefined => env.HOME && join(env.HOME, '.aws', file);
  const headings = name === 'default' ? [name, 'profile default'] : [`profile ${name}`];
  const settings = [
    ...(await readSection(context, env.AWS_CONFIG_FILE || usual('config'), headings)),
    ...(await readSection(context, env.AWS_SHARED_CREDENTIALS_FILE || usual('credentials'), [
      name,
    ])),
  ];
  if (chosen && settings.length === 0) {
    throw failed(
      context,
      `there is no AWS profile '${name}'; check ~/.aws/config and ~/.aws/credentials`,
    );
  }
  return new Map(settings);
}

/** The settings below `headings` in an INI file, without nested ones; none if there is no such file. */
async function readSection(
  context: S3Context,
  path: string | undefined,
  headings: readonly string[],
): Promise<[string, string][]> {
  if (!path) return [];
  const text = await readFile(path, 'utf8').catch((error: NodeJS.ErrnoException) => {
    if (error.code === 'ENOENT') return '';
    throw failed(context, `cannot read ${path} (${reasonOf(error)}); check its permissions`, error);
  });
  const settings: [string, string][] = [];
  let isInside = false;
  for (const line of text.split('\n')) {
    const heading = /^\s*\[([^\]]*)\]/.exec(line)?.[1];
    if (heading !== undefined) isInside = headings.includes(heading.trim().replace(/\s+/, ' '));
    const setting = /^(\w+)\s*=(.*)/.exec(line);
    if (isInside && setting !== null) settings.push([setting[1].toLowerCase(), setting[2].trim()]);
  }
  return settings;
}
