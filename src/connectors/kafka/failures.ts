/** Turns the errors of the client library into faults: those that may pass, and those that need a person. */
import { isFault } from '../../core/index.ts';
import { failed, unavailable } from '../external/errors.ts';
import type { CommonOptions } from './options.ts';
import { UnreadableBatch } from './record-batch.ts';

interface Endpoint {
  readonly url: string;
  readonly options: CommonOptions;
}

/** An error of the library or of Node.js. `apiId` is the name of a Kafka error code. */
type Cause = Error & { code?: unknown; apiId?: string; serverErrorMessage?: string | null };

/** By Kafka error code. All others are retried. */
const PERMANENT: Readonly<Record<string, string>> = {
  SASL_AUTHENTICATION_FAILED: 'authentication failed; check the sasl credentials',
  UNSUPPORTED_SASL_MECHANISM: 'the broker does not offer this SASL mechanism; check sasl.mechanism',
  ILLEGAL_SASL_STATE: 'this port does not use SASL; remove the option sasl, or use another port',
  TOPIC_AUTHORIZATION_FAILED:
    'access to a topic was denied; grant the ACLs listed in `rainstorm help kafka`',
  GROUP_AUTHORIZATION_FAILED: 'access to the consumer group was denied; grant Read on it',
  TRANSACTIONAL_ID_AUTHORIZATION_FAILED:
    'transactions were denied; grant Write on transactional ids with the prefix rainstorm-',
  CLUSTER_AUTHORIZATION_FAILED:
    'the cluster denied the request; grant the ACLs listed in `rainstorm help kafka`',
  INVALID_TRANSACTION_TIMEOUT:
    'transactions are too short; set transaction.max.timeout.ms to at least 60000 on the brokers',
  INVALID_TOPIC_EXCEPTION: 'the broker does not allow this topic to be used; choose another one',
  UNSUPPORTED_COMPRESSION_TYPE: 'the broker does not support this compression; choose another one',
  UNSUPPORTED_FOR_MESSAGE_FORMAT: 'the topic has a message format before 0.11; upgrade it',
  UNSUPPORTED_VERSION: 'the broker is too old; upgrade it to Kafka 2.4 or later',
};
const CERTIFICATE = /CERT|SELF_SIGNED|UNABLE_TO_VERIFY/;

/** The error and all that it wraps, outermost first. */
function causesOf(error: unknown): Cause[] {
  if (!(error instanceof Error)) return [];
  const wrapped = error instanceof AggregateError ? error.errors : [error.cause];
  return [error, ...wrapped.flatMap(causesOf)];
}

/** Whether the broker answered with the Kafka error code `name`. */
export function hasCode(error: unknown, name: string): boolean {
  return causesOf(error).some(({ apiId }) => apiId === name);
}

/** The response to a request, also if it holds error codes. The library throws those. */
export async function withErrors<Response>(request: Promise<Response>): Promise<Response> {
  try {
    return await request;
  } catch (error) {
    if (error instanceof AggregateError && 'response' in error) return error.response as Response;
    throw error;
  }
}

/** Runs `work`, and translates what the library throws. Faults and bugs pass unchanged. */
export async function translating<T>(endpoint: Endpoint, work: () => Promise<T>): Promise<T> {
  try {
    return await work();
  } catch (error) {
    throw translate(endpoint, error);
  }
}

export function translate(endpoint: Endpoint, error: unknown): unknown {
  if (error instanceof UnreadableBatch) {
    return failed(endpoint, `${error.message}; repair the partition, or start after it`, error);
  }
  const causes = causesOf(error);
  if (isFault(error) || !String(causes[0]?.code).startsWith('PLT_KFK_')) return error;
  const problem = causes.map((cause) => permanent(endpoint, cause)).find((each) => each !== null);
  // The library's errors hold requests, which may hold credentials, so they are not kept as the cause.
  if (problem !== undefined) return failed(endpoint, problem);
  return unavailable(endpoint, reasonOf(endpoint, causes));
}

function permanent({ options }: Endpoint, { apiId, code, message }: Cause): string | null {
  if (apiId !== undefined) return PERMANENT[apiId] ?? null;
  if (message === 'Broker requires TLS.') return 'the broker requires TLS; set tls: true';
  if (!options.tls || typeof code !== 'string') return null;
  if (code.includes('ALERT') && (CERTIFICATE.test(code) || code.includes('UNKNOWN_CA'))) {
    return 'the broker did not accept the client certificate; check tls.cert and tls.key';
  }
  return CERTIFICATE.test(code)
    ? `the broker's certificate is not trusted (${message}); check the host name and tls.ca`
    : null;
}

function reasonOf({ options }: Endpoint, causes: readonly Cause[]): string {
  const answer = causes.find(({ apiId }) => apiId !== undefined);
  if (answer?.apiId === 'COORDINATOR_NOT_AVAILABLE') {
    return 'no coordinator is available; a broker may be down, or there are fewer brokers than transaction.state.log.replication.factor or offsets.topic.replication.factor';
  }
  if (answer !== undefined) {
    return `${answer.apiId}: ${(answer.serverErrorMessage ?? answer.message).replace(/\.$/, '')}`;
  }
  if (causes.some(({ message }) => message.startsWith('TLS handshake failed'))) {
    return 'the broker closed the connection during the TLS handshake; this port may not use TLS';
  }
  const { message } = causes[causes.length - 1];
  if (message !== 'Connection closed') return message.trim().replace(/\.$/, '');
  const hint = options.sasl === undefined ? '; it may be restarting, or require sasl' : '';
  return `the broker closed the connection${hint}`;
}
