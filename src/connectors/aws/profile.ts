/** The profile and the region, in the order of the AWS command line: options, variables, then the shared files. */
import { access, constants } from 'node:fs/promises';
import { homedir } from 'node:os';
import { join } from 'node:path';
import { reasonOf } from '../../core/index.ts';
import type { ConnectorContext } from '../connector.ts';
import { failed, invalid } from '../external/errors.ts';
import { loadLibrary } from '../external/library.ts';
import type { Secret } from '../external/secrets.ts';
import { literalSettings } from './profile-sections.ts';

export const REGION = /^[a-z0-9-]{1,64}$/;

/** The options by which a connector chooses its identity at AWS. */
export interface AwsOptions {
  readonly region?: string | undefined;
  readonly profile?: string | undefined;
  readonly keyId?: string | Secret | undefined;
  readonly secret?: Secret | undefined;
  readonly token?: Secret | undefined;
  /** Absent for a service that has no anonymous access. */
  readonly anonymous?: boolean;
}

export type AwsContext<Options extends AwsOptions = AwsOptions> = Pick<
  ConnectorContext<Options, unknown>,
  'url' | 'options' | 'env' | 'baseDir' | 'clock' | 'signal' | 'log' | 'waitsFor'
>;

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
  return loadLibrary('aws');
}

/** Null if none is configured. @throws CONNECTOR_INVALID */
export function regionOf(context: AwsContext, { settings }: Profile): string | null {
  const { options, env } = context;
  const region = options.region || env.AWS_REGION || env.AWS_DEFAULT_REGION || settings.region;
  if (!region) return null;
  if (REGION.test(region)) return region;
  throw invalid(context, `the region '${region}' in the AWS settings is not valid; correct it`);
}

/** Reads the files again. @throws CONNECTOR_FAILED */
export async function readProfile(context: AwsContext): Promise<Profile> {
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
