/** Signs in to a broker with a password, an OAuth token, or the IAM credentials of Amazon MSK. */
import type { Connection, SASLOptions } from '@platformatic/kafka';
import { present } from '../../../core/index.ts';
import { CredentialCache } from '../../aws/credentials.ts';
import { type AwsContext, awsLibrary, readProfile, regionOf } from '../../aws/profile.ts';
import type { ConnectorContext } from '../../connector.ts';
import { invalid } from '../../external/errors.ts';
import { readSecret } from '../../external/secrets.ts';
import { kafka } from './load-kafka.ts';
import type { SaslOptions } from './options.ts';

/** The library's timer for authenticating again overflows if a token is valid for more than a month. */
const SESSION_MS_MAX = 86_400_000n;
/** The lifetime that AWS's own signers give a token. */
const IAM_TOKEN_SECONDS = 900;

type Context = ConnectorContext<unknown, unknown>;
/** Each authentication asks again, since a file may have been renewed and a signature expires. */
type Credential = () => Promise<string>;

/** @throws SECRET_MISSING, and what `findCredentials` throws */
export async function saslOf(context: Context, sasl: SaslOptions): Promise<SASLOptions> {
  const credential = await credentialOf(context, sasl);
  // The library would report a missing credential as a failed connection.
  await credential();
  if (sasl.mechanism === 'oauthbearer' || sasl.mechanism === 'aws-msk-iam') {
    return bearerOf(credential, sasl.extensions ?? {});
  }
  const mechanism = sasl.mechanism.toUpperCase() as SASLOptions['mechanism'];
  return { mechanism, username: sasl.user ?? '', password: credential };
}

async function credentialOf(context: Context, sasl: SaslOptions): Promise<Credential> {
  const { mechanism, token, password, region, profile } = sasl;
  if (mechanism === 'aws-msk-iam') return iamTokens({ ...context, options: { region, profile } });
  const secret = present(mechanism === 'oauthbearer' ? token : password, 'options were checked');
  return () => readSecret(context, secret);
}

/** MSK takes a presigned URL of the action `kafka-cluster:Connect`, in Base64, as an OAuth token. */
async function iamTokens(context: AwsContext): Promise<Credential> {
  const region = regionOf(context, await readProfile(context));
  if (region === null) {
    throw invalid(context, 'the mechanism aws-msk-iam needs a region; set sasl.region');
  }
  const cache = new CredentialCache(context);
  return async () => {
    const credentials = present(await cache.get(region), 'MSK has no anonymous access');
    const { accessKeyId, secretAccessKey, sessionToken } = credentials;
    const signer = new (awsLibrary().AwsV4Signer)({
      url: `https://kafka.${region}.amazonaws.com/?Action=kafka-cluster:Connect&X-Amz-Expires=${IAM_TOKEN_SECONDS}`,
      service: 'kafka-cluster',
      region,
      signQuery: true,
      accessKeyId,
      secretAccessKey,
      ...(sessionToken && { sessionToken }),
    });
    const { url } = await signer.sign();
    // The broker expects this parameter, outside the signature.
    url.searchParams.set('User-Agent', 'rainstorm');
    return Buffer.from(url.href).toString('base64url');
  };
}

function bearerOf(token: Credential, extensions: Record<string, string>): SASLOptions {
  const { saslOAuthBearer, ProtocolError } = kafka();
  const authenticated = new WeakSet<Connection>();
  return {
    mechanism: 'OAUTHBEARER',
    authenticate: (_mechanism, connection, api, _user, _password, _token, done) =>
      saslOAuthBearer.authenticate(api, connection, token, extensions, (error, response) => {
        // A broker refuses a token with a challenge instead of an error code (RFC 7628, section 3.2.2).
        const isAccepted = !error && response !== undefined && response.authBytes.length === 0;
        if (isAccepted) {
          authenticated.add(connection);
          if (response.sessionLifetimeMs > SESSION_MS_MAX)
            response.sessionLifetimeMs = SESSION_MS_MAX;
          done(null, response);
        } else if (authenticated.has(connection)) {
          // A session cannot change its principal, as renewed credentials may. A new connection can.
          done(new Error('the session could not be renewed'));
        } else {
          done(error ?? new ProtocolError('SASL_AUTHENTICATION_FAILED'));
        }
      }),
  };
}
