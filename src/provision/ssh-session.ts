/**
 * One connection to one host, on which shell programs run.
 *
 *   E1  Programs go to `sh` on its stdin. The login shell of the user only gets the word `sh`, so it may
 *       be any shell: csh and tcsh could not even quote a program of several lines.
 *   E2  Every wait has a limit. A host that falls silent is noticed by keepalives, and whatever waits for
 *       it fails with SSH_LOST.
 */
import type { Client } from 'ssh2';
import { type Clock, type Fault, fault, isFault, reasonOf } from '../core/index.ts';
import { destinationOf } from './destination.ts';
import type { Host } from './host.ts';
import { type Ran, RemoteProcess } from './remote-process.ts';
import { type ConnectOptions, connect } from './ssh-connect.ts';

export type SessionOptions = ConnectOptions;

export class SshSession {
  readonly #host: Host;
  readonly #client: Client;
  readonly #clock: Clock;
  readonly #lost = Promise.withResolvers<never>();
  #error: unknown = null;

  private constructor(host: Host, client: Client, { clock, signal }: SessionOptions) {
    this.#host = host;
    this.#client = client;
    this.#clock = clock;
    this.#lost.promise.catch(() => undefined); // raced by whoever waits
    const stop = (): void => {
      this.#lost.reject(fault('PROVISION_INTERRUPTED', { host: host.name }));
      client.destroy();
    };
    signal.addEventListener('abort', stop, { once: true });
    client.on('error', (error) => {
      this.#error ??= error;
    });
    client.once('close', () => {
      signal.removeEventListener('abort', stop);
      this.#lost.reject(this.#lostFault());
    });
  }

  /**
   * Connects and logs in.
   * @throws SSH_CONFIG_INVALID, and what `connect` throws
   */
  static async open(host: Host, options: SessionOptions): Promise<SshSession> {
    const destination = await destinationOf(host, options.credentials);
    return new SshSession(host, await connect(destination, options), options);
  }

  /**
   * Runs the shell program `script` to its end.
   * @throws SSH_LOST, also when it takes longer than `limitMs`
   */
  run(script: string, limitMs: number): Promise<Ran> {
    return this.within(limitMs, async () => {
      const running = await this.#start();
      void running.write(script);
      running.endInput();
      return running.ended;
    });
  }

  /**
   * Starts the shell program `script`, which reads more from its input.
   * @throws SSH_LOST, also when it has not begun after `limitMs`
   */
  start(script: string, limitMs: number): Promise<RemoteProcess> {
    return this.within(limitMs, async () => {
      const running = await this.#start();
      await running.write(script);
      return running;
    });
  }

  #start(): Promise<RemoteProcess> {
    return new Promise((resolve, reject) => {
      this.#client.exec('sh', (error, channel) =>
        error ? reject(error) : resolve(new RemoteProcess(channel)),
      );
    });
  }

  /** Waits for `body` as long as the connection lives, and at most `limitMs`. */
  async within<T>(limitMs: number, body: () => Promise<T>): Promise<T> {
    const late = Promise.withResolvers<never>();
    const timer = this.#clock.timer(limitMs, () => {
      late.reject(this.#lostWith(`it has not answered for ${Math.round(limitMs / 1000)} s`));
    });
    try {
      return await Promise.race([body(), late.promise, this.#lost.promise]);
    } catch (error) {
      if (isFault(error)) throw error;
      throw this.#lostWith(reasonOf(error), error);
    } finally {
      timer.cancel();
    }
  }

  close(): void {
    this.#client.end();
  }

  /** Drops the connection without a word. */
  destroy(): void {
    this.#client.destroy();
  }

  #lostFault(): Fault {
    const reason = this.#error === null ? 'the connection was closed' : reasonOf(this.#error);
    return this.#lostWith(reason, this.#error);
  }

  #lostWith(reason: string, cause?: unknown): Fault {
    return fault('SSH_LOST', { host: this.#host.name, reason }, cause);
  }
}
