/** Profiles, roles, containers and instances. One mock on loopback stands for all services of AWS. */
import { once } from 'node:events';
import { mkdirSync, writeFileSync } from 'node:fs';
import { createServer } from 'node:http';
import type { AddressInfo } from 'node:net';
import { join } from 'node:path';
import { text } from 'node:stream/consumers';
import test, { type ExecutionContext } from 'ava';
import { CredentialCache, findCredentials } from '../../../src/connectors/aws/credentials.ts';
import { findServer } from '../../../src/connectors/s3/server.ts';
import { systemClock } from '../../../src/core/index.ts';
import { tmpDir } from '../../helpers/tmp-dir.ts';
import { contextOf, KEYS } from './context.ts';

const HOUR_MS = 3_600_000;
const requests: string[] = [];
let containerStatus = 200;

const aws = createServer(async (request, response) => {
  const { url = '', headers } = request;
  const form = new URLSearchParams(await text(request));
  const action = form.get('Action');
  requests.push(action ?? url);
  const Expiration = new Date(Date.now() + HOUR_MS).toISOString();
  const json = (AccessKeyId: string): string =>
    JSON.stringify({ AccessKeyId, SecretAccessKey: 's', Token: 't', Expiration });
  if (form.get('RoleArn')?.endsWith('/denied')) {
    response
      .writeHead(403)
      .end(
        '<ErrorResponse><Error><Code>AccessDenied</Code><Message>not allowed</Message></Error></ErrorResponse>',
      );
  } else if (action !== null) {
    const caller =
      form.get('WebIdentityToken') ?? /Credential=(\w+)/.exec(headers.authorization ?? '')?.[1];
    const keys = `<AccessKeyId>role-of-${caller}</AccessKeyId><SecretAccessKey>s</SecretAccessKey><SessionToken>t</SessionToken><Expiration>${Expiration}</Expiration>`;
    response.end(
      `<${action}Response><${action}Result><Credentials>${keys}</Credentials></${action}Result></${action}Response>`,
    );
  } else if (url === '/container') response.writeHead(containerStatus).end(json('container'));
  else if (url === '/latest/api/token') response.end('session');
  else if (headers['x-aws-ec2-metadata-token'] !== 'session') response.writeHead(401).end();
  else response.end(url.endsWith('/') ? 'worker' : json('instance'));
});
await once(aws.listen(0, '127.0.0.1'), 'listening');
const endpoint = `http://127.0.0.1:${(aws.address() as AddressInfo).port}`;
const CONTAINER = { AWS_CONTAINER_CREDENTIALS_FULL_URI: `${endpoint}/container` };
// The SDK takes these addresses from the process.
for (const name of Object.keys(process.env)) if (name.startsWith('AWS_')) delete process.env[name];
Object.assign(process.env, CONTAINER, {
  AWS_EC2_METADATA_DISABLED: 'true',
  AWS_EC2_METADATA_SERVICE_ENDPOINT: endpoint,
  AWS_ENDPOINT_URL_STS: endpoint,
  AWS_IGNORE_CONFIGURED_ENDPOINT_URLS: 'false',
});
test.beforeEach(() => {
  requests.length = 0;
});
test.after.always(() => {
  aws.closeAllConnections();
  aws.close();
});

function home(t: ExecutionContext, config: readonly string[], credentials = ''): string {
  const dir = tmpDir(t);
  mkdirSync(join(dir, '.aws'));
  writeFileSync(join(dir, '.aws', 'config'), config.join('\n'));
  writeFileSync(join(dir, '.aws', 'credentials'), credentials);
  return dir;
}

async function keyId(env: Record<string, string>, options = {}): Promise<string | undefined> {
  return (await findCredentials(contextOf(env, options), 'eu-west-1'))?.accessKeyId;
}

test.serial('credentials come from options, then the environment, then a profile', async (t) => {
  const printed = '{"Version":1,"AccessKeyId":"process","SecretAccessKey":"s"}';
  const HOME = home(
    t,
    [`[profile tool]\ncredential_process = echo '${printed}'`],
    '[default]\r\n  aws_access_key_id = file\r\n  aws_secret_access_key=a=b\r\n' +
      '[loud]\nAWS_ACCESS_KEY_ID=loud\nAWS_SECRET_ACCESS_KEY=s\n',
  );
  t.deepEqual(await findCredentials(contextOf({ HOME }), 'eu-west-1'), {
    accessKeyId: 'file',
    secretAccessKey: 'a=b',
  });
  t.is(await keyId({ HOME, AWS_DEFAULT_PROFILE: 'loud' }), 'loud');
  t.is(await keyId({ HOME, ...KEYS, AWS_PROFILE: 'loud' }), 'id');
  t.is(await keyId({ HOME, ...KEYS }, { profile: 'tool' }), 'process');
  t.is(await keyId({ ...KEYS, S: 'x' }, { keyId: 'own', secret: { env: 'S' } }), 'own');
  await t.throwsAsync(keyId({ HOME, AWS_PROFILE: 'typo' }), { message: /no AWS profile 'typo'/ });
  await t.throwsAsync(keyId({}), { message: /no AWS credentials/ });
});

test.serial('a role is assumed with the keys of a profile or a web identity token', async (t) => {
  const HOME = home(
    t,
    ['[profile reader]\nrole_arn = arn:aws:iam::1:role/reader\nsource_profile = base'],
    '[base]\naws_access_key_id = base\naws_secret_access_key = s\n',
  );
  t.is(await keyId({ HOME, AWS_PROFILE: 'reader' }), 'role-of-base');
  const AWS_WEB_IDENTITY_TOKEN_FILE = join(HOME, 'token');
  writeFileSync(AWS_WEB_IDENTITY_TOKEN_FILE, 'pod');
  t.is(
    await keyId({ AWS_WEB_IDENTITY_TOKEN_FILE, AWS_ROLE_ARN: 'arn:aws:iam::1:role/pod' }),
    'role-of-pod',
  );
});

test.serial(
  'a profile that fails neither falls back to another identity nor shows output',
  async (t) => {
    const HOME = home(
      t,
      [
        '[profile denied]\nrole_arn = arn:aws:iam::1:role/denied\nsource_profile = base',
        '[profile chatty]\ncredential_process = echo hunter2 >&2 && false',
      ],
      '[base]\naws_access_key_id = base\naws_secret_access_key = s\n',
    );
    const failure = (AWS_PROFILE: string) =>
      t.throwsAsync(keyId({ HOME, AWS_PROFILE, ...CONTAINER }), { code: 'CONNECTOR_FAILED' });
    t.regex((await failure('denied')).message, /profile 'denied' \(not allowed\)/);
    t.notRegex((await failure('chatty')).message, /hunter2/);
    t.deepEqual(requests, ['AssumeRole']);
  },
);

test.serial('the instance metadata service is asked only if it is not disabled', async (t) => {
  const HOME = home(t, [
    '[profile host]\nrole_arn = arn:aws:iam::1:role/a\ncredential_source = Ec2InstanceMetadata',
  ]);
  await t.throwsAsync(keyId({ HOME }), { message: /no AWS credentials/ });
  await t.throwsAsync(keyId({ HOME }, { profile: 'host' }), {
    message: /unset AWS_EC2_METADATA_DISABLED/,
  });
  t.deepEqual(requests, []);
  process.env.AWS_EC2_METADATA_DISABLED = 'false'; // its address is that of the mock
  t.teardown(() => {
    process.env.AWS_EC2_METADATA_DISABLED = 'true';
  });
  t.is(await keyId({ HOME }), 'instance');
  t.is(await keyId({ HOME }, { profile: 'host' }), 'role-of-instance');
});

test.serial(
  "a container's credentials are renewed early, and outlast an outage while valid",
  async (t) => {
    let aheadMs = 0;
    const clock = {
      now: () => systemClock.now(),
      wall: () => systemClock.wall() + aheadMs,
      timer: systemClock.timer.bind(systemClock),
    };
    const cache = new CredentialCache({ ...contextOf(CONTAINER), clock });
    const after = async (minutes: number) => {
      aheadMs = minutes * 60_000;
      return [(await cache.get('eu-west-1'))?.accessKeyId, requests.length];
    };
    t.deepEqual(await after(0), ['container', 1]);
    t.deepEqual(await after(30), ['container', 1]);
    containerStatus = 503;
    t.deepEqual(await after(57), ['container', 2]);
    await t.throwsAsync(after(61), { code: 'CONNECTOR_UNAVAILABLE' });
    containerStatus = 200;
    t.deepEqual(await after(61), ['container', 4]);
  },
);

test.serial('the endpoint and the region follow the order of the AWS command line', async (t) => {
  const HOME = home(t, [
    '[default]\nregion = eu-west-1\ns3 =\n  region = nested',
    '[profile lab]\nendpoint_url = http://127.0.0.1:1\nservices = lab',
    '[services lab]\ns3 =\n  endpoint_url = http://127.0.0.1:2',
    '[profile broken]\nservices = missing',
  ]);
  const server = (env: object) => findServer(contextOf({ HOME, ...env }));
  t.deepEqual(await server({}), { endpoint: null, region: 'eu-west-1' });
  t.like(await server({ AWS_REGION: 'us-west-2' }), { region: 'us-west-2' });
  const lab = { AWS_PROFILE: 'lab' };
  t.like(await server(lab), { endpoint: 'http://127.0.0.1:2' });
  t.like(await server({ ...lab, AWS_ENDPOINT_URL: 'http://127.0.0.1:3' }), {
    endpoint: 'http://127.0.0.1:3',
  });
  t.like(await server({ ...lab, AWS_IGNORE_CONFIGURED_ENDPOINT_URLS: 'true' }), { endpoint: null });
  await t.throwsAsync(server({ AWS_PROFILE: 'broken' }), { message: /\[services missing\]/ });
});

test.serial('profiles that the SDK cannot read work as in earlier releases', async (t) => {
  const keys = 'aws_secret_access_key = s\naws_access_key_id';
  const HOME = home(
    t,
    [
      `[profile data team]\nregion = eu-north-1\n${keys} = config`,
      `[profile "büro 2"]\n${keys} = quoted`,
      `[profile tool]\ncredential_process = true ; echo '{"AccessKeyId":"'$WHO'","SecretAccessKey":"s"}'`,
    ],
    `[my keys]\n${keys} = file`,
  );
  t.is(await keyId({ HOME, AWS_PROFILE: 'data team' }), 'config');
  t.is((await findServer(contextOf({ HOME, AWS_PROFILE: 'data team' }))).region, 'eu-north-1');
  t.is(await keyId({ HOME, AWS_PROFILE: 'büro 2' }), 'quoted');
  t.is(await keyId({ HOME, AWS_PROFILE: 'my keys' }), 'file');
  t.is(await keyId({ HOME, AWS_PROFILE: 'tool', WHO: 'process' }), 'process');
});
