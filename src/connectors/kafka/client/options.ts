/** The URL and the options of a Kafka source or sink. */
import * as z from 'zod';
import { isLoopback } from '../../../transport/index.ts';
import { REGION } from '../../aws/profile.ts';
import { invalid } from '../../external/errors.ts';
import { secretSchema } from '../../external/secrets.ts';
import { isPattern } from './topic-pattern.ts';

const DEFAULT_PORT = 9092;
const URL_PARTS = /^kafka:\/\/([^/]+)\/([^/]+)$/i;
const BROKER = /^(?:\[([0-9a-f:.]+)\]|([\w.-]+))(?::(\d{1,5}))?$/i;
const TOPIC = /^(?!\.\.?$)[\w.-]{1,249}$/;
/** RFC 7628, section 3.1. The key `auth` is that of the token. */
const EXTENSION_NAME = /^(?!auth$)[A-Za-z]+$/;
const EXTENSION_VALUE = /^[ -~\t\r\n]+$/;

const text = z.string().min(1).max(4096);
const topicName = z.string().regex(TOPIC, 'must be the name of a topic');
const PLAIN_FORMATS = ['text', 'json', 'base64'] as const;
const SCHEMA_FORMATS = ['avro', 'protobuf', 'json-schema'] as const;
/** The bytes that Java's `IntegerSerializer` and `LongSerializer` write. Only sources have these formats. */
export const INTEGER_BYTES = { int: 4, long: 8 } as const;
const dataFormat = z.enum([...PLAIN_FORMATS, ...SCHEMA_FORMATS]);
const readFormat = z.enum([...dataFormat.options, 'int', 'long']);

/** How to connect to the brokers. An edit may change any of these. */
const connection = {
  tls: z
    .union([
      z.boolean(),
      z.strictObject({
        ca: text.optional(),
        cert: text.optional(),
        key: secretSchema.optional(),
        passphrase: secretSchema.optional(),
      }),
    ])
    .optional()
    .describe('true, false, or a map with ca, cert, and the secrets key and passphrase'),
  sasl: z
    .strictObject({
      mechanism: z.enum(['plain', 'scram-sha-256', 'scram-sha-512', 'oauthbearer', 'aws-msk-iam']),
      user: text.optional(),
      password: secretSchema.optional(),
      token: secretSchema.optional(),
      extensions: z.record(z.string(), text).optional(),
      region: z.string().regex(REGION, 'must be a region such as eu-west-1').optional(),
      profile: text.optional(),
    })
    .optional(),
};

export const CONNECTION_OPTIONS = [
  ...Object.keys(connection),
  'registry.user',
  'registry.password',
  'registry.ca',
];

const common = {
  ...connection,
  registry: z
    .strictObject({
      url: text,
      user: text.optional(),
      password: secretSchema.optional(),
      ca: text.optional(),
    })
    .optional(),
  envelope: z.boolean().optional(),
  keyFormat: dataFormat.optional(),
  valueFormat: dataFormat.optional(),
};

export const sourceOptions = z.strictObject({
  ...common,
  keyFormat: readFormat.optional(),
  valueFormat: readFormat.optional(),
  start: text.optional(),
  timeField: text.optional(),
  onGap: z.enum(['fail', 'skip']).optional(),
  onDelete: z.enum(['fail', 'skip']).optional(),
  keyOrder: z.boolean().optional(),
  deletes: z.enum(['skip']).optional(),
  group: z
    .union([z.literal(false), text.refine((name) => name !== 'false')])
    .optional()
    .describe('the name of a consumer group, or false'),
});

export const sinkOptions = z.strictObject({
  ...common,
  compression: z.enum(['none', 'gzip', 'snappy', 'lz4', 'zstd']).optional(),
  progressTopic: topicName.optional(),
  transactions: z.boolean().optional(),
  topicField: text.optional(),
  keyMessage: text.optional(),
  valueMessage: text.optional(),
});

export type KafkaSourceOptions = z.output<typeof sourceOptions>;
export type KafkaSinkOptions = z.output<typeof sinkOptions>;
export type CommonOptions = Pick<KafkaSourceOptions, keyof typeof common>;
export type SaslOptions = NonNullable<CommonOptions['sasl']>;
export type SchemaFormat = (typeof SCHEMA_FORMATS)[number];
/** `schema` stands for every format of the registry. */
export type DataFormat = (typeof PLAIN_FORMATS)[number] | keyof typeof INTEGER_BYTES | 'schema';

/** @param plain the format of values if there is neither a `valueFormat` nor a registry */
export function formatsOf(
  { keyFormat = 'text', valueFormat, registry }: CommonOptions,
  plain: 'text' | 'json',
): Record<'key' | 'value', DataFormat> {
  const value = valueFormat ?? (registry === undefined ? plain : 'schema');
  return {
    key: isSchemaFormat(keyFormat) ? 'schema' : keyFormat,
    value: isSchemaFormat(value) ? 'schema' : value,
  };
}

export function isTopicName(name: string): boolean {
  return TOPIC.test(name);
}

export function isSchemaFormat(format: string | undefined): format is SchemaFormat {
  return SCHEMA_FORMATS.some((each) => each === format);
}

export interface Broker {
  readonly host: string;
  readonly port: number;
}

/** @throws CONNECTOR_INVALID */
export function parseUrl(url: string): { readonly brokers: Broker[]; readonly topic: string } {
  const [, hosts, topic] = URL_PARTS.exec(url) ?? [];
  if (topic === undefined) throw invalid({ url }, 'write it as kafka://HOST[:PORT][,HOST]/TOPIC');
  if (!TOPIC.test(topic) && !isPattern(topic)) {
    throw invalid(
      { url },
      'a topic name has up to 249 letters, digits, dots, hyphens and underscores; a pattern may also have *, ? and {a,b}',
    );
  }
  const brokers = hosts.split(',').map((address) => {
    const [, ipv6, name, digits] = BROKER.exec(address) ?? [];
    const broker = { host: ipv6 ?? name, port: Number(digits ?? DEFAULT_PORT) };
    if (broker.host !== undefined && broker.port > 0 && broker.port < 65536) return broker;
    throw invalid({ url }, `"${address}" is not a broker's address; write HOST or HOST:PORT`);
  });
  return { brokers, topic };
}

/** Refuses options that are incomplete or contradict each other. @throws CONNECTOR_INVALID */
export function checkOptions(endpoint: { url: string; options: CommonOptions }): void {
  const { brokers } = parseUrl(endpoint.url);
  const hosts = brokers.map(({ host }) => host);
  const problem = problemOf(endpoint.options) ?? exposedSecret(endpoint.options, hosts);
  if (problem !== null) throw invalid(endpoint, problem);
}

/** SCRAM sends only a proof. The other mechanisms send the secret itself, or a signature that can be replayed. */
function exposedSecret({ tls, sasl }: CommonOptions, hosts: readonly string[]): string | null {
  if (sasl === undefined || tls !== undefined || sasl.mechanism.startsWith('scram-')) return null;
  if (hosts.every((host) => isLoopback({ kind: 'tcp', host, port: 0 }))) return null;
  return `the mechanism ${sasl.mechanism} would send its secret unencrypted; add tls=true, or tls=false if you trust the network`;
}

function problemOf({ tls, sasl, registry, keyFormat, valueFormat }: CommonOptions): string | null {
  if (typeof tls === 'object' && (tls.cert === undefined) !== (tls.key === undefined)) {
    return 'mutual TLS needs both tls.cert and tls.key';
  }
  const saslProblem = sasl === undefined ? null : problemOfSasl(sasl);
  if (saslProblem !== null) return saslProblem;
  if (registry === undefined) {
    const format = [keyFormat, valueFormat].find(isSchemaFormat);
    return format === undefined ? null : `the format ${format} needs registry.url`;
  }
  if (!/^https?:\/\/[^?#@]+$/i.test(registry.url) || !URL.canParse(registry.url)) {
    return 'write registry.url as http(s)://HOST[:PORT], and credentials as registry.user and registry.password';
  }
  return (registry.user === undefined) === (registry.password === undefined)
    ? null
    : 'the schema registry needs both registry.user and registry.password';
}

function problemOfSasl(sasl: SaslOptions): string | null {
  const { mechanism, user, password, token, extensions, region, profile } = sasl;
  if (mechanism !== 'oauthbearer' && extensions !== undefined) {
    return 'sasl.extensions is only for the mechanism oauthbearer; remove it';
  }
  if (mechanism === 'aws-msk-iam') {
    if ((user ?? password ?? token) === undefined) return null;
    return 'the mechanism aws-msk-iam signs in with AWS credentials; remove sasl.user, sasl.password and sasl.token';
  }
  if ((region ?? profile) !== undefined) {
    return 'sasl.region and sasl.profile are only for the mechanism aws-msk-iam; remove them';
  }
  if (mechanism !== 'oauthbearer') {
    if (user !== undefined && password !== undefined) return null;
    return `the mechanism ${mechanism} needs sasl.user and sasl.password`;
  }
  if (token === undefined) return 'the mechanism oauthbearer needs sasl.token';
  for (const [name, value] of Object.entries(extensions ?? {})) {
    if (!EXTENSION_NAME.test(name)) {
      return `sasl.extensions.${name} is not valid; use a name of letters, other than auth`;
    }
    if (!EXTENSION_VALUE.test(value)) {
      return `sasl.extensions.${name} is not valid; use only printable ASCII characters in its value`;
    }
  }
  return null;
}
