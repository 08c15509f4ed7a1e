/**
 * The SSH configuration of this user for one host, as OpenSSH's own client computes it (`ssh -G`): so
 * `Host`, `Match`, `Include`, patterns and `/etc/ssh/ssh_config` mean here what they mean to `ssh`.
 *
 * On a machine without that client the defaults of OpenSSH hold, and `~/.ssh/config` is not read.
 */
import { execFile } from 'node:child_process';
import { createHash } from 'node:crypto';
import { existsSync } from 'node:fs';
import { hostname, userInfo } from 'node:os';
import { join } from 'node:path';
import { promisify } from 'node:util';
import { fault, reasonOf } from '../core/index.ts';
import { parseHostPlace } from './host-place.ts';

const SSH_PORT = 22;
/** `CanonicalizeHostname` asks name servers, `Match exec` runs programs. */
const CONFIG_MS = 15_000;
/** The key files of users who configure none. */
const DEFAULT_KEYS = ['~/.ssh/id_ed25519', '~/.ssh/id_ecdsa', '~/.ssh/id_rsa'];
const USER_KNOWN_HOSTS = ['~/.ssh/known_hosts', '~/.ssh/known_hosts2'];
const GLOBAL_KNOWN_HOSTS = ['/etc/ssh/ssh_known_hosts', '/etc/ssh/ssh_known_hosts2'];

/** A host as somebody named it; null where the configuration decides. */
export interface NamedHost {
  readonly host: string;
  readonly port: number | null;
  readonly user: string | null;
}

export interface SshConfig {
  readonly host: string;
  readonly port: number;
  readonly user: string;
  /** key files, as written: `expandTokens` gives their paths */
  readonly identityFiles: readonly string[];
  readonly identitiesOnly: boolean;
  /** socket of the agent for this host, or `none`; null for that of the environment */
  readonly identityAgent: string | null;
  readonly hostKeyAlias: string | null;
  /** the user's files, then the global ones; only a leading `~/` is not expanded yet */
  readonly knownHostsFiles: readonly string[];
  /** hosts to go through, the first one first */
  readonly proxyJump: readonly string[];
  readonly proxyCommand: string | null;
}

/**
 * The configuration for `named`.
 * @param home the home directory; another one than the account's has a configuration of its own
 * @throws SSH_CONFIG_INVALID
 */
export async function readSshConfig(named: NamedHost, home: string): Promise<SshConfig> {
  const { host, port, user } = named;
  const args = ['-G', '-T', ...configFile(home)];
  if (port !== null) args.push('-p', String(port));
  if (user !== null) args.push('-l', user);
  try {
    const { stdout } = await promisify(execFile)('ssh', [...args, '--', host], {
      timeout: CONFIG_MS,
    });
    return parseSshConfig(stdout, named);
  } catch (error) {
    if (isMissing(error)) return parseSshConfig('', named);
    throw fault('SSH_CONFIG_INVALID', { host, reason: complaintOf(error) }, error);
  }
}

/** `ssh` looks into the home directory of the account, whatever HOME says. */
function configFile(home: string): string[] {
  if (home === userInfo().homedir) return [];
  const path = join(home, '.ssh', 'config');
  return ['-F', existsSync(path) ? path : 'none'];
}

function isMissing(error: unknown): boolean {
  return error instanceof Error && 'code' in error && error.code === 'ENOENT';
}

/** What `ssh` says is wrong; its last line only counts the mistakes. */
function complaintOf(error: unknown): string {
  const stderr = error instanceof Error && 'stderr' in error ? String(error.stderr) : '';
  const lines = stderr.split(/\r?\n/).filter((line) => line.trim() !== '');
  return lines.at(0)?.trim() ?? reasonOf(error);
}

/** Reads lines of `keyword value` as `ssh -G` prints them. */
export function parseSshConfig(text: string, { host, port, user }: NamedHost): SshConfig {
  const values = new Map<string, string[]>();
  for (const line of text.split(/\r?\n/)) {
    const at = line.indexOf(' ');
    const key = line.slice(0, at).toLowerCase();
    if (at > 0) values.set(key, [...(values.get(key) ?? []), line.slice(at + 1)]);
  }
  const one = (key: string): string | null => values.get(key)?.at(0) ?? null;
  const unlessNone = (key: string): string | null => (one(key) === 'none' ? null : one(key));
  // Host keys are checked even where the configuration discards them.
  const userFiles = splitPaths(unlessNone('userknownhostsfile') ?? '').filter(
    (path) => path !== '/dev/null',
  );
  const globalFiles = one('globalknownhostsfile') ?? GLOBAL_KNOWN_HOSTS.join(' ');
  return {
    host: one('hostname') ?? host,
    port: Number(one('port') ?? port ?? SSH_PORT),
    user: one('user') ?? user ?? userInfo().username,
    identityFiles: (values.get('identityfile') ?? DEFAULT_KEYS).filter((file) => file !== 'none'),
    identitiesOnly: one('identitiesonly') === 'yes',
    identityAgent: one('identityagent') === 'SSH_AUTH_SOCK' ? null : one('identityagent'),
    hostKeyAlias: one('hostkeyalias'),
    knownHostsFiles: [
      ...(userFiles.length === 0 ? USER_KNOWN_HOSTS : userFiles),
      ...(globalFiles === 'none' ? [] : splitPaths(globalFiles)),
    ],
    proxyJump: unlessNone('proxyjump')?.split(',') ?? [],
    proxyCommand: unlessNone('proxycommand'),
  };
}

/**
 * `ssh -G` joins paths with spaces and does not quote them, so a new one starts at `/` or `~`. It also
 * expands `~` to the account's home directory; that is undone for `~/.ssh`, so that HOME applies.
 */
function splitPaths(text: string): string[] {
  const own = `${join(userInfo().homedir, '.ssh')}/`;
  return (text === '' ? [] : text.split(/ (?=[/~])/)).map((path) =>
    path.startsWith(own) ? `~/.ssh/${path.slice(own.length)}` : path,
  );
}

/** The values of `%h` and the other TOKENS of ssh_config(5), for the host that was typed as `typed`. */
export function tokensOf(typed: string, config: SshConfig, home: string): Record<string, string> {
  const { host, port, user, hostKeyAlias, proxyJump } = config;
  const { username, uid } = userInfo();
  const local = hostname();
  const jump = proxyJump.length === 0 ? '' : parseHostPlace(proxyJump[proxyJump.length - 1]).host;
  return {
    '%': '%',
    C: createHash('sha1').update(`${local}${host}${port}${user}${jump}`).digest('hex'),
    d: home,
    h: host,
    i: String(uid),
    j: jump,
    k: hostKeyAlias ?? typed,
    L: local.split('.')[0],
    l: local,
    n: typed,
    p: String(port),
    r: user,
    u: username,
  };
}

/** Replaces tokens, and `${NAME}` if `variable` is given. Unknown tokens stay. */
export function expandTokens(
  text: string,
  tokens: Readonly<Record<string, string>>,
  variable?: (name: string) => string,
): string {
  return text.replace(/%(.)|\$\{([^}]+)\}/g, (whole, token?: string, name?: string) => {
    return (name === undefined ? tokens[token ?? ''] : variable?.(name)) ?? whole;
  });
}
