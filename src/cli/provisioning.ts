/** The hosts, program, keys and progress of `up`, `down` and `run --hosts`. */
import { readFile, stat } from 'node:fs/promises';
import { homedir } from 'node:os';
import { dirname, resolve } from 'node:path';
import { type Fault, fault, reasonOf } from '../core/index.ts';
import type { NodeAddresses } from '../node/index.ts';
import {
  ensureUp,
  environmentScript,
  expandHome,
  type HostList,
  HostTrust,
  Program,
  type Progress,
  parseHostsFile,
  parseHostWords,
  type SessionOptions,
  type UpResult,
} from '../provision/index.ts';
import { ownerKeyFile } from '../transport/index.ts';
import type { CommandLine } from './command-line.ts';
import { deadAfterOf } from './dead-after.ts';
import { HostsView, renderError } from './format/index.ts';
import { type Io, write } from './io.ts';
import type { FlagName, Flags } from './options.ts';
import { CliSecrets } from './secrets.ts';

/** Options for the hosts and the login. */
export const HOSTS_FLAGS = [
  'hosts',
  'knownHosts',
  'passphraseFile',
  'passwordFile',
] as const satisfies readonly FlagName[];

/** Exit code after Ctrl-C (128 + SIGINT). */
const INTERRUPTED = 130;

/** The value of `--hosts` or RAINSTORM_HOSTS; null without both. */
export function givenHosts(flags: Flags, { env }: Io): string | null {
  return flags.hosts ?? (env.RAINSTORM_HOSTS || null);
}

export interface UpOptions {
  /** the file to deploy; undefined for the usual one */
  readonly program: string | undefined;
  readonly restart: boolean;
  readonly onlyMissing: boolean;
}

/** Brings up the hosts of `line`, as `rainstorm up` does. */
export async function provisionUp(
  line: CommandLine,
  io: Io,
  options: UpOptions,
): Promise<UpResult> {
  const { flags } = line;
  const { program, restart, onlyMissing } = options;
  const list = await readHosts(line, io);
  const { voters } = flags;
  if (voters !== 1 && voters !== 3 && voters !== 5) {
    throw fault('USAGE', { problem: `--voters must be 1, 3 or 5, not ${voters}` });
  }
  const deadAfterMs = deadAfterOf(flags.deadAfter);
  const environment = await readEnvironment(flags.envFile, io);
  const deployed = await (program === undefined
    ? Program.usual()
    : Program.read(resolve(io.cwd, program)));
  const given = flags.keyFile === undefined ? list.keyFile : resolve(io.cwd, flags.keyFile);
  const result = await withSession(line, io, list, (session, onProgress) =>
    ensureUp({
      hosts: list.hosts,
      program: deployed,
      key: { given, usual: ownerKeyFile() },
      restart,
      onlyMissing,
      voters,
      deadAfterMs,
      service: flags.service,
      environment,
      session,
      onProgress,
    }),
  );
  if (result.key.made) {
    const { path: made } = result.key;
    await write(
      io.stderr,
      `created the cluster key ${made}; keep a copy, and share it only with nodes of this cluster\n`,
    );
  }
  return result;
}

/** @throws ENV_FILE_INVALID */
async function readEnvironment(path: string | undefined, io: Io): Promise<string | undefined> {
  if (path === undefined) return undefined;
  const unreadable = (error: unknown): never => {
    throw fault('ENV_FILE_INVALID', { path, reason: reasonOf(error) }, error);
  };
  const file = resolve(io.cwd, path);
  // Node.js reads any --env-file before this program starts, which would leave a pipe empty.
  if (!(await stat(file).catch(unreadable)).isFile()) {
    throw fault('ENV_FILE_INVALID', { path, reason: 'it is not a regular file' });
  }
  return environmentScript(await readFile(file).catch(unreadable), path);
}

/**
 * The cluster on the hosts of `line`; it is started if it does not run.
 * @param program the file to deploy in that case; undefined for the usual one
 */
export async function clusterOnHosts(
  line: CommandLine,
  io: Io,
  program: string | undefined,
): Promise<NodeAddresses> {
  const options = { program, restart: false, onlyMissing: true };
  const { rows, key, problem } = await provisionUp(line, io, options);
  const failed = await hostsFailed(rows, line, io);
  const addresses = rows
    .filter(({ failure }) => failure === null)
    .map(({ address }) => address)
    .filter((address) => address !== null);
  if (problem !== null) throw problem;
  if (failed !== null && addresses.length === 0) throw failed;
  if (failed !== null) await write(io.stderr, `continuing without the hosts that failed\n`);
  return { addresses, keyFile: key.path };
}

/** The hosts that `line` names; the key file is an absolute path. */
export async function readHosts({ flags }: CommandLine, io: Io): Promise<HostList> {
  const text = givenHosts(flags, io);
  if (text === null) {
    throw fault('USAGE', {
      problem: 'no hosts were given; pass --hosts FILE or --hosts HOST,HOST',
    });
  }
  const path = resolve(io.cwd, text);
  const isFile = await stat(path).then(
    (found) => found.isFile(),
    () => false,
  );
  if (!isFile && !/\/|\.(ya?ml|txt|conf|json)$/.test(text)) return parseHostWords(text);
  const contents = await readFile(path, 'utf8').catch((error: unknown) => {
    throw fault('HOSTS_UNREADABLE', { path: text, reason: reasonOf(error) }, error);
  });
  const { hosts, keyFile } = parseHostsFile(contents, text);
  return {
    hosts,
    keyFile: keyFile === null ? null : resolve(dirname(path), expandHome(keyFile, homedir())),
  };
}

/** Runs `body` with the login options, shows its progress, and ends it at Ctrl-C. */
export async function withSession<T>(
  { flags }: CommandLine,
  io: Io,
  { hosts }: HostList,
  body: (session: SessionOptions, onProgress: (progress: Progress) => void) => Promise<T>,
): Promise<T> {
  const interrupted = new AbortController();
  const stop = (): void => {
    if (interrupted.signal.aborted) io.exit(INTERRUPTED);
    interrupted.abort();
  };
  const off = io.onInterrupt(stop);
  const view = new HostsView(
    hosts.map(({ name }) => name),
    { output: io.stderr, clock: io.clock, terminal: () => io.terminal('stderr') },
  );
  try {
    const secrets = new CliSecrets({ flags, io, env: io.env, interrupt: stop });
    const session: SessionOptions = {
      credentials: { secrets, agent: io.env.SSH_AUTH_SOCK || null, home: homedir(), env: io.env },
      ...(flags.knownHosts === undefined
        ? {}
        : { trust: await HostTrust.read([resolve(io.cwd, flags.knownHosts)]) }),
      clock: io.clock,
      signal: interrupted.signal,
    };
    return await body(session, (progress) => {
      if (flags.quiet) return;
      // A terminal has one line for each host, so `hostsFailed` prints the whole error afterwards.
      if (progress.failure && !io.terminal('stderr').interactive)
        io.stderr.write(hostError(progress.host, progress.failure, io));
      else view.update(progress);
    });
  } finally {
    view.finish();
    off();
  }
}

function hostError(host: string, failure: Fault, io: Io): string {
  const context = { terminal: io.terminal('stderr'), env: io.env, argv: [] };
  return `${renderError(failure, context, host)}\n`;
}

/** Prints why hosts failed, unless `withSession` has, and returns the fault of the command. */
export async function hostsFailed(
  rows: readonly { readonly host: string; readonly failure: Fault | null }[],
  { flags }: CommandLine,
  io: Io,
): Promise<Fault | null> {
  const failed = rows.filter(({ failure }) => failure !== null);
  if (failed.length === 0) return null;
  if (flags.quiet || io.terminal('stderr').interactive) {
    for (const { host, failure } of failed) {
      if (failure !== null) await write(io.stderr, hostError(host, failure, io));
    }
  }
  const names = failed.map(({ host }) => host).join(', ');
  return fault('HOSTS_FAILED', { failed: failed.length, count: rows.length, names });
}
