/** Enforces `require_auth` and `channel_binding=require`, which the client library does not. */
import type { EventEmitter } from 'node:events';
import { failed } from '../../external/errors.ts';
import type { ConnectionOptions, PostgresContext } from './connection-options.ts';

export interface Credentials {
  readonly password: string | undefined;
  readonly options: Pick<ConnectionOptions, 'channel_binding' | 'require_auth'>;
  readonly isEncrypted: boolean;
}

/**
 * One login. The password is withheld from a server that asks for it in a way that is not allowed.
 */
export class Authentication {
  readonly #context: PostgresContext;
  readonly #credentials: Credentials;
  #method = 'none';
  #isBound = false;
  /** In SCRAM, the server's last message must prove that it knows the password too. */
  #awaitsProof = false;

  constructor(context: PostgresContext, credentials: Credentials) {
    this.#context = context;
    this.#credentials = credentials;
  }

  /** Call it with the library's protocol connection, before the library adds its own listeners. */
  watch(wire: EventEmitter): void {
    const asked = (method: string, isBound = false): void => {
      this.#method = method;
      this.#isBound = isBound && this.#credentials.isEncrypted;
      this.#awaitsProof = method === 'scram-sha-256';
    };
    wire.on('authenticationCleartextPassword', () => asked('password'));
    wire.on('authenticationMD5Password', () => asked('md5'));
    wire.on('authenticationSASL', ({ mechanisms }: { mechanisms: string[] }) =>
      asked('scram-sha-256', mechanisms.includes('SCRAM-SHA-256-PLUS')),
    );
    wire.on('authenticationSASLFinal', () => {
      this.#awaitsProof = false;
    });
  }

  /** @throws CONNECTOR_FAILED */
  password(): string {
    this.#checkMethod();
    const { password } = this.#credentials;
    if (password) return password;
    const problem =
      'the server asks for a password; set PGPASSWORD, or the option `password`, where the job runs (for a cluster, see `rainstorm up --env-file`)';
    throw failed(this.#context, problem);
  }

  /**
   * Call it once the server has accepted the login, which it may do without asking.
   * @throws CONNECTOR_FAILED
   */
  finish(): void {
    this.#checkMethod();
    if (!this.#awaitsProof) return;
    throw failed(
      this.#context,
      'the server did not prove that it knows the password; check the host',
    );
  }

  #checkMethod(): void {
    const { channel_binding: binding, require_auth: required } = this.#credentials.options;
    if (binding === 'require' && !this.#isBound) {
      const problem =
        'the server did not offer channel binding, which needs TLS and a SCRAM password';
      throw failed(this.#context, `${problem}; enable both, or remove channel_binding=require`);
    }
    if (required === undefined) return;
    const isListed = required.replaceAll('!', '').split(',').includes(this.#method);
    // A plain list names the allowed methods, and a list with `!` the forbidden ones.
    if (isListed !== required.startsWith('!')) return;
    const problem = `the server's authentication method is ${this.#method}, which require_auth=${required} does not allow`;
    throw failed(this.#context, `${problem}; change one of them`);
  }
}
