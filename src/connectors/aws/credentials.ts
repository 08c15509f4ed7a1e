/**
 * Finds credentials: in the options, the environment, the profile, a web identity token, the container's endpoint or
 * the instance metadata service. The first that is configured decides. The SDK's default chain is not used, because
 * after an error it tries the next source, and so would act under another identity.
 */
import { isFault, orAborted, processEnvironment, reasonOf, truncate } from '../../core/index.ts';
import { failed, invalid, temporary } from '../external/errors.ts';
import { readSecret } from '../external/secrets.ts';
import { runCredentialProcess } from './credential-process.ts';
import { type AwsContext, awsLibrary, type Profile, readProfile, type Section } from './profile.ts';

export interface Credentials {
  readonly accessKeyId: string;
  readonly secretAccessKey: string;
  readonly sessionToken?: string | undefined;
  readonly expiration?: Date | undefined;
}

interface Provider {
  /** Such as `the AWS profile 'dev'`. */
  readonly name: string;
  readonly provide: () => Promise<Credentials>;
  /** Replaces the provider's error, which may quote a secret. */
  readonly problem?: string | undefined;
}

const PROVIDER_MS = 30_000;
/** Credentials without an expiration are looked up again, since their file may be replaced. */
const REREAD_MS = 60_000;
const RENEW_AHEAD_MS = 300_000;
const HEADER_TEXT = /^[!-~]*$/;
const INSTANCE = 'the instance metadata service';
/** The settings by which a profile gets credentials other than keys of its own. */
const PROFILE_SOURCES = [
  'role_arn',
  'credential_process',
  'sso_session',
  'sso_start_url',
  'login_session',
];
/** The variables that operators do not get if a connector of their job signs in to AWS. */
export const AWS_SECRET_VARIABLES = [
  'AWS_ACCESS_KEY_ID',
  'AWS_SECRET_ACCESS_KEY',
  'AWS_SESSION_TOKEN',
];

/** Keeps credentials until they are about to expire. */
export class CredentialCache {
  readonly #context: AwsContext;
  #current: Credentials | null = null;
  #renewAt = Number.NEGATIVE_INFINITY;
  #renewal: Promise<void> | null = null;

  constructor(context: AwsContext) {
    this.#context = context;
  }

  /** Null for anonymous access. @throws what `findCredentials` throws */
  async get(region: string): Promise<Credentials | null> {
    if (this.#context.clock.wall() >= this.#renewAt) {
      this.#renewal ??= this.#renew(region).finally(() => {
        this.#renewal = null;
      });
      await this.#renewal;
    }
    return this.#current;
  }

  /** The server has refused the current ones as expired. */
  expire(): void {
    this.#renewAt = Number.NEGATIVE_INFINITY;
  }

  async #renew(region: string): Promise<void> {
    const { clock, log } = this.#context;
    const expiresAt = (): number => this.#current?.expiration?.getTime() ?? 0;
    try {
      this.#current = await findCredentials(this.#context, region);
    } catch (error) {
      if (expiresAt() <= clock.wall()) throw error;
      log.warn(`cannot renew the AWS credentials, which are still valid: ${reasonOf(error)}`);
    }
    const soon = clock.wall() + REREAD_MS;
    this.#renewAt = Math.min(expiresAt() || soon, Math.max(soon, expiresAt() - RENEW_AHEAD_MS));
  }
}

/**
 * Null for anonymous access.
 * @param region where a role is assumed, unless the profile names another
 * @throws CONNECTOR_INVALID, CONNECTOR_FAILED, CONNECTOR_UNAVAILABLE, SECRET_MISSING
 */
export async function findCredentials(
  context: AwsContext,
  region: string,
): Promise<Credentials | null> {
  if (context.options.anonymous) return null;
  const found =
    (await fromOptions(context)) ??
    fromEnvironment(context) ??
    (await fromProviders(context, region));
  if (!HEADER_TEXT.test(found.accessKeyId + (found.sessionToken ?? ''))) {
    throw failed(
      context,
      'the AWS key id or session token has a space or an invalid character; correct it',
    );
  }
  return found;
}

async function fromOptions(context: AwsContext): Promise<Credentials | null> {
  const { keyId, secret, token } = context.options;
  if (keyId === undefined && secret === undefined && token === undefined) return null;
  if (keyId === undefined || secret === undefined) {
    throw invalid(context, 'credentials in the options need both keyId and secret');
  }
  return keys(
    typeof keyId === 'string' ? keyId : await readSecret(context, keyId),
    await readSecret(context, secret),
    token && (await readSecret(context, token)),
  );
}

/** As for the command line, and unlike in the SDK, these win over `AWS_PROFILE`. */
function fromEnvironment({ options, env }: AwsContext): Credentials | null {
  if (options.profile !== undefined) return null;
  return keys(env.AWS_ACCESS_KEY_ID, env.AWS_SECRET_ACCESS_KEY, env.AWS_SESSION_TOKEN);
}

function keys(id?: string, secret?: string, token?: string): Credentials | null {
  if (!id || !secret) return null;
  return { accessKeyId: id, secretAccessKey: secret, ...(token && { sessionToken: token }) };
}

async function fromProviders(context: AwsContext, region: string): Promise<Credentials> {
  const profile = await readProfile(context);
  const { settings } = profile;
  const own = keys(
    settings.aws_access_key_id,
    settings.aws_secret_access_key,
    settings.aws_session_token,
  );
  if (own !== null && settings.role_arn === undefined) return own;
  const provider =
    profileProvider(context, profile, region) ?? platformProvider(context, profile, region);
  if (provider === null) throw noCredentials(context);
  const late = Promise.withResolvers<never>();
  const timer = context.clock.timer(PROVIDER_MS, () =>
    late.reject(
      temporary(context, `${provider.name} gave no credentials within ${PROVIDER_MS / 1000} s`),
    ),
  );
  try {
    const providing = provider.provide();
    await orAborted(Promise.race([providing.then(() => undefined), late.promise]), context.signal);
    context.signal.throwIfAborted();
    return await providing;
  } catch (error) {
    if (isFault(error, 'CONNECTOR_UNAVAILABLE') || context.signal.aborted) throw error;
    throw providerFailure(context, provider, error);
  } finally {
    timer.cancel();
  }
}

function profileProvider(context: AwsContext, profile: Profile, region: string): Provider | null {
  const { settings, location } = profile;
  const name = `the AWS profile '${location.profile}'`;
  if (!PROFILE_SOURCES.some((setting) => setting in settings)) {
    if (!('aws_access_key_id' in settings)) return null;
    throw failed(context, `${name} has a key id but no aws_secret_access_key; add it`);
  }
  const { credential_process: command, role_arn: role } = settings;
  if (command !== undefined && role === undefined) {
    // A little longer than the caller waits, so that its message about the delay is the one that is shown.
    return { name, provide: () => runCredentialProcess(context, command, PROVIDER_MS + 1000) };
  }
  const source = sourceProfile(profile);
  // The SDK honors this variable only in its default chain.
  if (source.credential_source === 'Ec2InstanceMetadata' && isMetadataDisabled(context)) {
    throw failed(context, `${name} needs ${INSTANCE}; unset AWS_EC2_METADATA_DISABLED`);
  }
  return {
    name,
    provide: () =>
      awsLibrary().fromIni({
        ...location,
        parentClientConfig: { region, profile: location.profile },
      })(),
    problem:
      source.credential_process &&
      'its credential_process failed or did not print valid credentials (JSON with "Version": 1); run it by hand to see why',
  };
}

/** The profile at the end of a chain of roles. */
function sourceProfile({ settings, sections }: Profile): Section {
  const visited = new Set<Section>();
  let section = settings;
  while (section.source_profile !== undefined && !visited.has(section)) {
    visited.add(section);
    section = sections[section.source_profile] ?? {};
  }
  return section;
}

function platformProvider(
  context: AwsContext,
  { location }: Profile,
  region: string,
): Provider | null {
  const { env, log } = context;
  const { fromTokenFile, fromHttp, fromInstanceMetadataSource } = awsLibrary();
  if (env.AWS_WEB_IDENTITY_TOKEN_FILE) {
    const provide = fromTokenFile({
      webIdentityTokenFile: env.AWS_WEB_IDENTITY_TOKEN_FILE,
      ...(env.AWS_ROLE_ARN && { roleArn: env.AWS_ROLE_ARN }),
      parentClientConfig: { region, profile: location.profile },
    });
    return { name: 'the web identity token', provide };
  }
  if (env.AWS_CONTAINER_CREDENTIALS_RELATIVE_URI || env.AWS_CONTAINER_CREDENTIALS_FULL_URI) {
    return {
      name: "the container's credential endpoint",
      provide: () => fromHttp({ maxRetries: 0 })(),
    };
  }
  if (isMetadataDisabled(context)) return null;
  log.debug(`asking ${INSTANCE} for AWS credentials`);
  return {
    name: INSTANCE,
    provide: fromInstanceMetadataSource({ profile: location.profile, maxRetries: 1 }),
  };
}

/** The SDK takes the service's address from this process, so the process can forbid the request too. */
function isMetadataDisabled(context: AwsContext): boolean {
  return [context.env, processEnvironment()].some(
    (env) => (env.AWS_EC2_METADATA_DISABLED || 'false').toLowerCase() !== 'false',
  );
}

function providerFailure(context: AwsContext, { name, problem }: Provider, error: unknown): Error {
  const { $metadata, statusCode, code = '', name: kind } = error as ProviderError;
  const reason = truncate(reasonOf(error).split('\n', 1)[0], 300);
  const status =
    $metadata?.httpStatusCode ?? statusCode ?? Number(/status: (\d+)$/.exec(reason)?.[1] ?? 0);
  // Only the SDK's own kind of error can hold what a process printed.
  if (problem && kind === 'CredentialsProviderError') {
    return failed(context, `cannot get credentials from ${name}: ${problem}`);
  }
  const isBusy = status >= 500 || status === 429 || /^Throttling|^IDPCommunication/.test(kind);
  const isUnreachable = /\bE(?:CONN|HOST|NET|AI_|TIMEDOUT|PIPE)|Timeout/.test(
    `${code} ${kind} ${reason}`,
  );
  // Off AWS, nothing answers at that address. A job that has started had credentials, so it may wait.
  const isAbsent = name === INSTANCE && !isBusy && (context.waitsFor === undefined || status > 0);
  if (isAbsent) return noCredentials(context);
  const message = `cannot get credentials from ${name} (${reason})`;
  if (isBusy || isUnreachable || name === INSTANCE) return temporary(context, message);
  return failed(context, `${message}; check with \`aws sts get-caller-identity\``);
}

function noCredentials(context: AwsContext): Error {
  const keys = 'set AWS_ACCESS_KEY_ID and AWS_SECRET_ACCESS_KEY';
  const remedy =
    context.options.anonymous === undefined
      ? `${keys}, or choose a profile`
      : `${keys}, choose a profile, or add anonymous=true for a public bucket`;
  return failed(context, `there are no AWS credentials; ${remedy}`);
}

interface ProviderError extends NodeJS.ErrnoException {
  readonly $metadata?: { readonly httpStatusCode?: number };
  readonly statusCode?: number;
}
