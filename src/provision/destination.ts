/** Where and how to log in at a host: what its entry says, and what the SSH configuration adds. */
import { fault } from '../core/index.ts';
import { type Credentials, expandHome } from './credentials.ts';
import type { Host } from './host.ts';
import { parseHostPlace } from './host-place.ts';
import { knownHostName } from './known-hosts.ts';
import { expandTokens, readSshConfig, type SshConfig, tokensOf } from './ssh-config.ts';

/** Key files that `ssh` looks for when none is configured. */
const DEFAULT_KEY = /\/\.ssh\/id_(rsa|dsa|xmss|ecdsa|ecdsa_sk|ed25519|ed25519_sk)$/;

/** What leads to the host; a jump host has a way of its own. */
export type Proxy =
  | { readonly kind: 'none' }
  | { readonly kind: 'jump'; readonly through: Destination }
  | { readonly kind: 'command'; readonly command: string };

export interface Destination {
  /** how messages call it */
  readonly name: string;
  readonly host: string;
  readonly port: number;
  readonly user: string;
  /** key files that somebody named for it: they are tried first */
  readonly identities: readonly string[];
  /** key files that are tried last, if they exist */
  readonly defaultKeys: readonly string[];
  /** other keys of the agent are not tried */
  readonly identitiesOnly: boolean;
  readonly agent: string | null;
  /** the name of its key in known_hosts */
  readonly keyName: string;
  /** the name that its certificate must list: `keyName` without a port */
  readonly principal: string;
  readonly knownHostsFiles: readonly string[];
  readonly fingerprint: string | null;
  readonly proxy: Proxy;
}

/** What of a hosts file's entry decides how to log in. */
export type LoginHost = Pick<Host, 'name' | 'host' | 'port' | 'user' | 'identity' | 'fingerprint'>;

/** @throws SSH_CONFIG_INVALID */
export async function destinationOf(
  entry: LoginHost,
  credentials: Credentials,
): Promise<Destination> {
  const config = await readSshConfig(entry, credentials.home);
  return resolved(entry, config, credentials, await proxyOf(entry, config, credentials));
}

function resolved(
  { name, identity, fingerprint, host: typed }: LoginHost,
  config: SshConfig,
  { agent, home, env = {} }: Credentials,
  proxy: Proxy,
): Destination {
  const { host, port, user, identityAgent, hostKeyAlias } = config;
  const tokens = tokensOf(typed, config, home);
  const variable = (key: string): string => {
    const value = env[key];
    if (value !== undefined) return value;
    const reason = `it uses the environment variable ${key}, which is not set`;
    throw fault('SSH_CONFIG_INVALID', { host: typed, reason });
  };
  const path = (text: string): string => expandHome(expandTokens(text, tokens, variable), home);
  const agentAt = (text: string): string | null => {
    if (/^\$\w+$/.test(text)) return env[text.slice(1)] || null;
    return text === 'none' ? null : path(text);
  };
  const files = config.identityFiles.map(path);
  const isDefault = (file: string): boolean => DEFAULT_KEY.test(file);
  return {
    name,
    host,
    port,
    user,
    fingerprint,
    proxy,
    identities:
      identity === null ? files.filter((file) => !isDefault(file)) : [expandHome(identity, home)],
    defaultKeys: identity === null ? files.filter(isDefault) : [],
    identitiesOnly: config.identitiesOnly,
    agent: identityAgent === null ? agent : agentAt(identityAgent),
    keyName: hostKeyAlias ?? knownHostName(host, port),
    principal: hostKeyAlias ?? host.toLowerCase(),
    knownHostsFiles: config.knownHostsFiles.map((file) => expandHome(file, home)),
  };
}

/** Each jump host is reached through the one before it, the first one as its own configuration says. */
async function proxyOf(
  { host: typed }: LoginHost,
  own: SshConfig,
  credentials: Credentials,
): Promise<Proxy> {
  const { proxyJump, proxyCommand } = own;
  let through: Destination | null = null;
  for (const hop of proxyJump) {
    const place = parseHostPlace(hop.replace(/^ssh:\/\//, '').replace(/\/$/, ''));
    const entry = {
      name: place.host,
      host: place.host,
      identity: null,
      fingerprint: null,
      port: place.port ?? null,
      user: place.user ?? null,
    };
    if (through === null) through = await destinationOf(entry, credentials);
    else {
      const config = await readSshConfig(entry, credentials.home);
      through = resolved(entry, config, credentials, { kind: 'jump', through });
    }
  }
  if (through !== null) return { kind: 'jump', through };
  if (proxyCommand === null) return { kind: 'none' };
  const tokens = tokensOf(typed, own, credentials.home);
  return { kind: 'command', command: expandTokens(proxyCommand, tokens) };
}
