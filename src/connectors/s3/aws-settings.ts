/** The profile, endpoint and region, in the order of the AWS command line: options, variables, then the shared files. */
import { access, constants } from 'node:fs/promises';
import { homedir } from 'node:os';
import { join } from 'node:path';
import { reasonOf } from '../../core/index.ts';
import type { ConnectorContext } from '../connector.ts';
import { failed, invalid } from '../external/errors.ts';
import { loadLibrary } from '../external/library.ts';
import { type ConnectionOptions, isEndpoint, REGION } from './options.ts';
import { literalSettings } from './profile-sections.ts';

export type S3Context = Pick<
  ConnectorContext<ConnectionOptions, unknown>,
  'url' | 'options' | 'env' | 'baseDir' | 'clock' | 'signal' | 'log' | 'waitsFor'
>;

/** Stored with the job, so that a resumed job or another node cannot reach a different bucket. */
export interface Server {
  /** Null for AWS. */
  readonly endpoint: string | null;
  readonly region: string;
}

export type Section = Readonly<Record<string, string | undefined>>;

export interface Profile {
  /** What makes a provider of the SDK read the same profile. */
  readonly location: {
    readonly profile: string;
    readonly filepath: string;
    readonly configFilepath: string;
    readonly ignoreCache: true;
  };
  readonly settings: Section;
  /** All sections of both files. */
  readonly sections: Readonly<Record<string, Section | undefined>>;
}

export function awsLibrary(): typeof import('./library.ts') {
  return loadLibrary('s3');
}

/** @throws CONNECTOR_INVALID, CONNECTOR_FAILED */
export async function findServer(context: S3Context): Promise<Server> {
  const { options, env } = context;
  const profile = await readProfile(context);
  const endpoint = options.endpoint || configuredEndpoint(context, profile);
  const region =
    options.region || env.AWS_REGION || env.AWS_DEFAULT_REGION || profile.settings.region;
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

function configuredEndpoint(
  context: S3Context,
  { settings, sections }: Profile,
): string | undefined {
  const { env } = context;
  const ignore =
    env.AWS_IGNORE_CONFIGURED_ENDPOINT_URLS || settings.ignore_configured_endpoint_urls;
  if (ignore?.toLowerCase() === 'true') return undefined;
  const variable = env.AWS_ENDPOINT_URL_S3 || env.AWS_ENDPOINT_URL;
  if (variable || settings.services === undefined) return variable || settings.endpoint_url;
  const services = sections[`services.${settings.services}`];
  if (services === undefined) {
    const problem = `the AWS profile refers to [services ${settings.services}], which is missing`;
    throw invalid(context, `${problem}; add that section to ~/.aws/config`);
  }
  return services['s3.endpoint_url'] || settings.endpoint_url;
}

/** Reads the files again. @throws CONNECTOR_FAILED */
export async function readProfile(context: S3Context): Promise<Profile> {
  const { options, env } = context;
  const chosen = options.profile || env.AWS_PROFILE || env.AWS_DEFAULT_PROFILE;
  const pathOf = (given: string | undefined, name: string): string =>
    (given || join('~', '.aws', name)).replace(/^~(?=\/)/, () => env.HOME || homedir());
  const location = {
    profile: chosen || 'default',
    filepath: pathOf(env.AWS_SHARED_CREDENTIALS_FILE, 'credentials'),
    configFilepath: pathOf(env.AWS_CONFIG_FILE, 'config'),
    ignoreCache: true,
  } as const;
  // The SDK takes an unreadable file for an empty one, and the job would run under another identity.
  for (const path of [location.filepath, location.configFilepath]) {
    await access(path, constants.R_OK).catch((error: NodeJS.ErrnoException) => {
      if (error.code === 'ENOENT' || error.code === 'ENOTDIR') return;
      throw failed(
        context,
        `cannot read ${path} (${reasonOf(error)}); check its permissions`,
        error,
      );
    });
  }
  const sections = await awsLibrary().parseKnownFiles(location);
  const section = Object.hasOwn(sections, location.profile) ? sections[location.profile] : null;
  const literal = await literalSettings(location);
  if (chosen && section === null && Object.keys(literal).length === 0) {
    throw failed(
      context,
      `there is no AWS profile '${chosen}'; check ~/.aws/config and ~/.aws/credentials`,
    );
  }
  // The command line ignores the case of names, and the SDK does not.
  const entries = Object.entries(section ?? {}).map(([name, value]) => [name.toLowerCase(), value]);
  const settings = { ...literal, ...Object.fromEntries(entries) };
  if (literal.credential_process) settings.credential_process = literal.credential_process;
  return { location, sections, settings };
}
