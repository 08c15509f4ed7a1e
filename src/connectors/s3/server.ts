/** The endpoint and region of a bucket, in the order of the AWS command line: options, variables, then the shared files. */
import { type AwsContext, type Profile, readProfile, regionOf } from '../aws/profile.ts';
import { invalid } from '../external/errors.ts';
import { type ConnectionOptions, isEndpoint } from './options.ts';

export type S3Context = AwsContext<ConnectionOptions>;

/** Stored with the job, so that a resumed job or another node cannot reach a different bucket. */
export interface Server {
  /** Null for AWS. */
  readonly endpoint: string | null;
  readonly region: string;
}

/** @throws CONNECTOR_INVALID, CONNECTOR_FAILED */
export async function findServer(context: S3Context): Promise<Server> {
  const { options } = context;
  const profile = await readProfile(context);
  const endpoint = options.endpoint || configuredEndpoint(context, profile);
  if (endpoint && !isEndpoint(endpoint)) {
    throw invalid(
      context,
      'the endpoint in the AWS settings is not an http or https URL; correct it',
    );
  }
  return { endpoint: endpoint || null, region: regionOf(context, profile) ?? 'us-east-1' };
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
