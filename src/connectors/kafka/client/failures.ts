/** Turns the errors of the client library into the classes of the failure policy (`external/errors.ts`). */
import { isFault } from '../../../core/index.ts';
import { failed, temporary, timedOut, unavailable } from '../../external/errors.ts';
import type { CommonOptions } from './options.ts';
import { UnreadableBatch } from './record-batch.ts';

interface Endpoint {
  readonly url: string;
  readonly options: CommonOptions;
}

/** An error of the library or of Node.js. `apiId` is the name of a Kafka error code. */
type Cause = Error & {
  code?: unknown;
  apiId?: string;
  canRetry?: boolean;
  serverErrorMessage?: string | null;
};

/** Better messages for some of the errors that the protocol does not mark as retriable. */
const REMEDIES: Readonly<Record<string, string>> = {
  SASL_AUTHENTICATION_FAILED: 'authentication failed; check the sasl credentials',
  UNSUPPORTED_SASL_MECHANISM: 'the broker does not offer this SASL mechanism; check sasl.mechanism',
  ILLEGAL_SASL_STATE: 'this port does not use SASL; remove the option sasl, or use another port',
  TOPIC_AUTHORIZATION_FAILED:
    'access to a topic was denied; grant the ACLs listed in `rainstorm help kafka-hosted`',
  GROUP_AUTHORIZATION_FAILED: 'access to the consumer group was denied; grant Read on it',
  UNKNOWN_MEMBER_ID: 'the consumer group has active consumers; stop them, or set another group',
  TRANSACTIONAL_ID_AUTHORIZATION_FAILED:
    'transactions were denied; grant Write on transactional ids with the prefix rainstorm-',
  CLUSTER_AUTHORIZATION_FAILED:
    'the cluster denied the request; grant the ACLs listed in `rainstorm help kafka-hosted`',
  INVALID_TRANSACTION_TIMEOUT:
    'transactions are too short; set transaction.max.timeout.ms to at least 60000 on the brokers',
  INVALID_TOPIC_EXCEPTION: 'the broker does not allow this topic to be used; choose another one',
  UNSUPPORTED_COMPRESSION_TYPE: 'the broker does not support this compression; choose another one',
  UNSUPPORTED_FOR_MESSAGE_FORMAT: 'the topic has a message format before 0.11; upgrade it',
  UNSUPPORTED_VERSION: 'the broker is too old; upgrade it to Kafka 2.4 or later',
};
/** Not retriable for the same producer, as after a transaction timeout; but opening again starts a new one. */
const PRODUCER_STATE = /PRODUCER|SEQUENCE|TXN_STATE|^TRANSACTION_(ABORTABLE|COORDINATOR)/;
/** Not retriable by the protocol, although they say nothing about the request. */
const SERVER_STATE = /^(UNKNOWN_SERVER_ERROR|BROKER_NOT_AVAILABLE|OPERATION_NOT_ATTEMPTED)$/;
/** One broker reports that others are down. */
const BROKERS_DOWN = /^(?:(?:LEADER|COORDINATOR|BROKER|REPLICA)_NOT_AVAILABLE|NOT_ENOUGH_REPLICAS)/;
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

/** The response whose error codes the library has thrown, if any. */
export function responseOf(error: unknown): unknown {
  return error instanceof AggregateError && 'response' in error ? error.response : undefined;
}

/** The response to a request, also if it holds error codes. The library throws those. */
export async function withErrors<Response>(request: Promise<Response>): Promise<Response> {
  try {
    return await request;
  } catch (error) {
    const response = responseOf(error);
    if (response === undefined) throw error;
    return response as Response;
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

/**
 * For a request to a broker that has already answered on this connection. If it drops the connection or stays silent,
 * it need not be down: it may do so for this request every time. The next connection shows which it is.
 */
export function translateLost(endpoint: Endpoint, error: unknown): unknown {
  const hasAnswer = causesOf(error).some(({ apiId }) => apiId !== undefined);
  return hasAnswer ? error : translate(endpoint, error, true);
}

export function translate(endpoint: Endpoint, error: unknown, wasConnected = false): unknown {
  if (error instanceof UnreadableBatch) {
    return failed(endpoint, `${error.message}; repair the partition, or start after it`, error);
  }
  const causes = causesOf(error);
  if (isFault(error) || !String(causes[0]?.code).startsWith('PLT_KFK_')) return error;
  const problem = causes.map((cause) => permanent(endpoint, cause)).find((each) => each !== null);
  // The library's errors hold requests, which may hold credentials, so they are not kept as the cause.
  if (problem !== undefined) return failed(endpoint, problem);
  const reason = reasonOf(endpoint, causes);
  const answer = causes.find(({ apiId }) => apiId !== undefined)?.apiId;
  const isDown = answer === undefined ? !wasConnected : BROKERS_DOWN.test(answer);
  if (isDown) return unavailable(endpoint, reason);
  const isLate =
    answer === 'REQUEST_TIMED_OUT' || causes.some(({ message }) => message === 'Request timed out');
  return (isLate ? timedOut : temporary)(endpoint, reason);
}

function permanent({ options }: Endpoint, cause: Cause): string | null {
  const { apiId, code, message } = cause;
  if (apiId !== undefined) {
    if (cause.canRetry || PRODUCER_STATE.test(apiId) || SERVER_STATE.test(apiId)) return null;
    return REMEDIES[apiId] ?? `the broker refused a request (${answerOf(cause)}); see its log`;
  }
  if (message === 'Broker requires TLS.') return 'the broker requires TLS; set tls: true';
  if (!options.tls || typeof code !== 'string') return null;
  if (code.includes('ALERT') && (CERTIFICATE.test(code) || code.includes('UNKNOWN_CA'))) {
    return 'the broker did not accept the client certificate; check tls.cert and tls.key';
  }
  return CERTIFICATE.test(code)
    ? `the broker's certificate is not trusted (${message}); check the host name and tls.ca`
    : null;
}

function answerOf({ apiId, serverErrorMessage, message }: Cause): string {
  return `${apiId}: ${(serverErrorMessage || message).replace(/\.$/, '')}`;
}

function reasonOf({ options }: Endpoint, causes: readonly Cause[]): string {
  const answer = causes.find(({ apiId }) => apiId !== undefined);
  if (answer?.apiId === 'COORDINATOR_NOT_AVAILABLE') {
    return 'no coordinator is available; a broker may be down, or there are fewer brokers than transaction.state.log.replication.factor or offsets.topic.replication.factor';
  }
  if (answer !== undefined) return answerOf(answer);
  if (causes.some(({ message }) => message.startsWith('TLS handshake failed'))) {
    return 'the broker closed the connection during the TLS handshake; this port may not use TLS';
  }
  const { message } = causes[causes.length - 1];
  if (message !== 'Connection closed') return message.trim().replace(/\.$/, '');
  const hint = options.sasl === undefined ? '; it may be restarting, or require sasl' : '';
  return `the broker closed the connection${hint}`;
}
