/**
 * How somebody is logged in: the login methods for one host, in the order in which they are tried.
 *
 *   C1  Keys that were named for the host come first, then the other keys of the agent, then the default
 *       key files, then a password. A named key that the agent holds is used there, so that nobody is
 *       asked for its passphrase.
 *   C2  Secrets come from `Secrets` only, are asked for only when the host takes them, and appear in no
 *       command line, log or message.
 *   C3  What was tried, and why a key could not be, is kept in words for the message of a refusal.
 *   C4  Attempts go on over several connections: a server ends one after MaxAuthTries refused keys.
 */
import type { AnyAuthMethod, AuthenticationType } from 'ssh2';
import { reasonOf } from '../core/index.ts';
import { type AgentKey, listAgentKeys } from './agent-keys.ts';
import type { Credentials } from './credentials.ts';
import type { Destination } from './destination.ts';
import { readPrivateKey, readPublicKey } from './key-files.ts';

interface Attempt {
  readonly kind: 'publickey' | 'password' | 'keyboard-interactive';
  /** what is tried, in words */
  readonly says: string;
  /** null when it turns out that there is nothing to try */
  method(): Promise<AnyAuthMethod | null>;
}

/** After a first factor was accepted. */
const SECOND_FACTORS: readonly AuthenticationType[] = ['password', 'keyboard-interactive'];

export class LoginAttempts {
  readonly #destination: Destination;
  readonly #credentials: Credentials;
  readonly #attempts: AsyncGenerator<Attempt>;
  readonly #tried: string[] = [];
  /** an agent signed with the key tried last: the library does not tell what the host takes after that */
  #signed = false;

  constructor(destination: Destination, credentials: Credentials) {
    this.#destination = destination;
    this.#credentials = credentials;
    this.#attempts = this.#all();
  }

  /** What was tried, in words (C3). */
  get tried(): string {
    const counts = new Map<string, number>();
    for (const says of this.#tried) counts.set(says, (counts.get(says) ?? 0) + 1);
    const words = [...counts].map(([says, count]) =>
      count === 1 ? says : `${count} times ${says}`,
    );
    return words.length === 0
      ? 'nothing, because there is no key and no SSH agent'
      : words.join(', ');
  }

  /**
   * The next method of a kind that the host takes; null when none is left. `taken` is null on a new
   * connection, where an attempt without any method tells it at no cost.
   */
  async next(taken: readonly AuthenticationType[] | null): Promise<AnyAuthMethod | null> {
    const { user: username } = this.#destination;
    if (taken === null) return { type: 'none', username };
    for await (const { kind, says, method } of unfinished(this.#attempts)) {
      if (!(this.#signed ? SECOND_FACTORS : taken).includes(kind)) continue;
      const found = await method();
      if (found === null) continue;
      this.#tried.push(says);
      return found;
    }
    return null;
  }

  async *#all(): AsyncGenerator<Attempt> {
    const { identities, defaultKeys, identitiesOnly } = this.#destination;
    const keys = await this.#agentKeys();
    const ofAgent = new Set<AgentKey>();
    for (const path of identities) {
      const publicKey = await readPublicKey(path);
      const key = keys.find((each) => publicKey?.equals(each.publicKey) === true);
      if (key === undefined) yield this.#keyFile(path, true);
      else yield this.#agentKey(key, path);
      if (key !== undefined) ofAgent.add(key);
    }
    for (const key of keys) {
      if (!identitiesOnly && !ofAgent.has(key))
        yield this.#agentKey(key, 'a key from the SSH agent');
    }
    for (const path of defaultKeys) {
      const publicKey = await readPublicKey(path);
      const key = keys.find((each) => publicKey?.equals(each.publicKey) === true);
      if (key === undefined) yield this.#keyFile(path, false);
      else if (identitiesOnly) yield this.#agentKey(key, path);
    }
    yield* this.#passwords();
  }

  async #agentKeys(): Promise<AgentKey[]> {
    const { agent } = this.#destination;
    if (agent === null) return [];
    try {
      return await listAgentKeys(agent);
    } catch (error) {
      this.#tried.push(`the agent, which failed (${reasonOf(error)})`);
      return [];
    }
  }

  #agentKey(key: AgentKey, says: string): Attempt {
    const onSign = (): void => {
      this.#signed = true;
    };
    return {
      kind: 'publickey',
      says,
      method: async () => key.method(this.#destination.user, onSign),
    };
  }

  /** `named`: that somebody named the file makes its absence worth a word. */
  #keyFile(path: string, named: boolean): Attempt {
    const { user: username } = this.#destination;
    const method = async (): Promise<AnyAuthMethod | null> => {
      const read = await readPrivateKey(path, this.#credentials.secrets);
      if (read.kind === 'key') return { type: 'publickey', username, key: read.key };
      if (read.kind === 'problem') this.#tried.push(read.says);
      else if (named) this.#tried.push(`${path}, which does not exist`);
      return null;
    };
    return { kind: 'publickey', says: path, method };
  }

  async *#passwords(): AsyncGenerator<Attempt> {
    const { user: username, name } = this.#destination;
    const ask = (): Promise<string | null> =>
      this.#credentials.secrets.password(`${username}@${name}`);
    yield {
      kind: 'password',
      says: 'password',
      method: async () => {
        const password = await ask();
        return password === null ? null : { type: 'password', username, password };
      },
    };
    yield {
      kind: 'keyboard-interactive',
      says: 'keyboard-interactive',
      method: async () => {
        const password = await ask();
        if (password === null) return null;
        return {
          type: 'keyboard-interactive',
          username,
          // Only a question for one secret is taken for the one after the password.
          prompt: (_name, _instructions, _language, prompts, finish) =>
            finish(prompts.length === 1 && prompts[0].echo !== true ? [password] : []),
        };
      },
    };
  }
}

/** `for await` would end the generator with the loop, and the next connection goes on with it (C4). */
function unfinished<T>(items: AsyncGenerator<T>): AsyncIterable<T> {
  return { [Symbol.asyncIterator]: () => ({ next: () => items.next() }) };
}
