/**
 * The page in the browser, for `ui`, `run --ui` and `node --ui`. Nothing of it is loaded before it is wanted.
 */
import { existsSync } from 'node:fs';
import { chmod, mkdir, readFile, stat } from 'node:fs/promises';
import { isIP } from 'node:net';
import { resolve } from 'node:path';
import { fault, isFault, reasonOf, silentLog } from '../core/index.ts';
import { joinShellWords } from '../job/index.ts';
import type { NodeSupervisor } from '../node/index.ts';
import type { OpenPage, Place } from '../page/index.ts';
import { dataDir } from '../storage/index.ts';
import { type ClusterKeys, makeKeyFile, ownerKeyFile, readKeyFile } from '../transport/index.ts';
import type { Command } from './command.ts';
import type { CommandLine } from './command-line.ts';
import { clusterOf, commandSpeller, targetOf } from './commands/reach.ts';
import { type Io, write } from './io.ts';
import type { FlagName } from './options.ts';
import { commandAt } from './reach-words.ts';

const GROUP = 0o070;
/** A name or address with an optional port, as in the header `Host`. */
const HOST = /^([\w.-]+|\[[\da-f:]+\])(:\d+)?$/i;

export const PAGE_FLAGS = [
  'uiBind',
  'uiCert',
  'uiHost',
  'uiActions',
  'uiSamples',
] as const satisfies readonly FlagName[];

/** `run`, which shows its job in the browser as well when --ui is given. */
export function withPage(run: Command['run']): Command['run'] {
  return async (line, io) => {
    if (!wantsPage(line)) return run(line, io);
    if (line.flags.hosts !== undefined) {
      const problem =
        '--ui cannot be combined with --hosts; use `rainstorm ui --cluster` to monitor these nodes';
      throw fault('USAGE', { problem });
    }
    const page = await servePage(line, io, await placeOf(line, io, false));
    try {
      return await run(line, io);
    } finally {
      await page.finish();
      await page.close();
    }
  };
}

/** Any option of the page asks for it. */
export function wantsPage({ flags, given }: CommandLine): boolean {
  return flags.ui || PAGE_FLAGS.some((flag) => given.includes(flag));
}

/** The cluster or data directory of `line`. @param mayOpen whether a directory without an owner is opened */
export async function placeOf(line: CommandLine, io: Io, mayOpen: boolean): Promise<Place> {
  const { ClusterPlace, DataPlace } = await import('../page/index.ts');
  const cluster = await clusterOf(line, io);
  if (cluster !== null) return new ClusterPlace(cluster);
  const target = targetOf(line, io);
  return new DataPlace(target.kind === 'data' ? target.dir : line.flags.data, mayOpen, io.clock);
}

/** Shows this node of a cluster. */
export async function serveNode(
  line: CommandLine,
  io: Io,
  supervisor: NodeSupervisor,
): Promise<OpenPage> {
  const { supervisedPlace } = await import('../page/index.ts');
  const keyFile = line.flags.keyFile === undefined ? null : resolve(io.cwd, line.flags.keyFile);
  // A node has its address only while it is online.
  const reach = (): string =>
    commandAt({ addresses: [supervisor.node.address], keyFile }, line.flags.data, []);
  return serve(line, io, { place: supervisedPlace(supervisor), reach });
}

/**
 * The token of the web UI, or of its metrics, on the nodes with this --key-file, or on the node or run with this --data.
 * @throws PAGE_NEVER_SERVED
 */
export async function storedTokenOf(
  line: CommandLine,
  io: Io,
  use: 'page' | 'metrics',
): Promise<string> {
  const { tokenOf } = await import('../page/index.ts');
  const { root, pageKey } = dataDir(resolve(io.cwd, line.flags.data));
  const keyFile = await clusterKeyFileOf(line, io);
  if (keyFile === null && !existsSync(pageKey)) throw fault('PAGE_NEVER_SERVED', { dir: root });
  return tokenOf(await readKeyFile(keyFile ?? pageKey), use);
}

/** Null if the command is about the local jobs of a data directory. A node without --key-file has the user's default key. */
async function clusterKeyFileOf(line: CommandLine, io: Io): Promise<string | null> {
  const { keyFile } = line.flags;
  if (keyFile !== undefined) return resolve(io.cwd, keyFile);
  if (line.words[0] === 'node' || targetOf(line, io).kind === 'cluster') return ownerKeyFile();
  const mayBeNode = existsSync(ownerKeyFile()) && (await clusterOf(line, io)) !== null;
  return mayBeNode ? ownerKeyFile() : null;
}

/** The secret of the cluster, whose nodes all have the same link; otherwise that of the data directory. */
async function keysOf(keyFile: string | null, data: string): Promise<ClusterKeys> {
  if (keyFile !== null) return readKeyFile(keyFile);
  const { root, pageKey } = dataDir(data);
  await mkdir(root, { recursive: true, mode: 0o700 });
  await makeKeyFile(pageKey).catch((error: unknown) => {
    if (!isFault(error, 'KEY_FILE_EXISTS')) throw error;
  });
  // Kubernetes may give a pod's group every file of a volume, and a container that then refuses to start cannot be repaired.
  const { mode, uid } = await stat(pageKey);
  if ((mode & GROUP) !== 0 && uid === process.geteuid?.()) await chmod(pageKey, mode & ~GROUP);
  return readKeyFile(pageKey);
}

/** Serves the web UI. Only a terminal gets the link with its token, because a log would keep it. */
export function servePage(line: CommandLine, io: Io, place: Place): Promise<OpenPage> {
  return serve(line, io, { place, reach: () => commandSpeller(line, io)([]) });
}

/** @param reach gives `rainstorm`, with the options that make a command reach `place` */
async function serve(
  line: CommandLine,
  io: Io,
  { place, reach }: { readonly place: Place; readonly reach: () => string },
): Promise<OpenPage> {
  const { uiBind, uiCert, uiHost, uiActions: mayStop } = line.flags;
  const { openPage, tokenOf } = await import('../page/index.ts');
  const { host, port } = addressOf(uiBind, '--ui-bind');
  if (uiHost !== undefined) checkProxyHost(uiHost);
  const isOpen = uiCert !== undefined || uiHost !== undefined;
  if (!isOpen && !isLoopback(host)) {
    const problem = `--ui-bind ${uiBind} is reachable from other machines, so it requires --ui-cert, or --ui-host behind a reverse proxy`;
    throw fault('USAGE', { problem });
  }
  const data = resolve(io.cwd, line.flags.data);
  const keyFile = await clusterKeyFileOf(line, io);
  const keys = await keysOf(keyFile, data);
  const page = await openPage({
    place,
    clock: io.clock,
    log: silentLog,
    host,
    port,
    isPortFixed: line.given.includes('uiBind'),
    names: uiHost === undefined ? [] : [uiHost],
    certificate: uiCert === undefined ? null : await certificateOf(resolve(io.cwd, uiCert)),
    token: tokenOf(keys, 'page'),
    metricsToken: place.isOneNode ? tokenOf(keys, 'metrics') : null,
    mayStop,
    reach: () => reach().slice('rainstorm'.length),
    maySample: line.flags.uiSamples || !isOpen,
  });
  const secret = keyFile === null ? ['--data', data] : ['--key-file', keyFile];
  const link = io.stderr.isTTY ? page.link : linkWithoutToken(page.link, secret);
  await write(io.stderr, `Open ${link}\n`);
  return page;
}

function linkWithoutToken(link: string, secret: readonly string[]): string {
  const command = joinShellWords(['rainstorm', 'ui', '--token', ...secret]);
  return `${link.slice(0, link.indexOf('#'))}#TOKEN, with the token that \`${command}\` prints`;
}

/** @throws USAGE */
export function addressOf(
  text: string,
  option: string,
): { readonly host: string; readonly port: number } {
  const [, host, port] = /^\[?([^\]]+?)\]?:(\d{1,5})$/.exec(text) ?? [];
  if (host === undefined || isIP(host) === 0 || Number(port) > 65_535) {
    throw fault('USAGE', {
      problem: `${option} must be an IP address and port such as 127.0.0.1:7080, not ${text}`,
    });
  }
  return { host, port: Number(port) };
}

/** @throws USAGE */
function checkProxyHost(host: string): void {
  if (HOST.test(host) && URL.canParse(`https://${host}`)) return;
  const problem = `--ui-host must be a host name such as dash.example.com or dash.example.com:8443, without a scheme or path, not '${host}'`;
  throw fault('USAGE', { problem });
}

function isLoopback(host: string): boolean {
  return host.startsWith('127.') || host === '::1';
}

async function certificateOf(path: string): Promise<Uint8Array> {
  try {
    return await readFile(path);
  } catch (error) {
    throw fault('PAGE_CERTIFICATE_UNUSABLE', { reason: reasonOf(error) }, error);
  }
}
