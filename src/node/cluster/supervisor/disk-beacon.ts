/**
 * Sends this node's disk reports (`disk-reports.ts`), from a thread of its own.
 *
 * Diagnostic logs are written synchronously, so a hanging disk usually blocks the main thread. The
 * others then declare the node dead, but cannot tell why. When updates from the main thread cease,
 * this thread therefore tries a write itself, and reports a hanging disk while that is pending.
 * It gets IP addresses, because a DNS lookup would queue behind the blocked writes.
 *
 * Under a startup snapshot, Node.js aborts if a worker thread loads `node:crypto` or
 * `node:child_process`, which `node:dgram` does when it binds. So the thread gets signed datagrams,
 * and sends them through the binding beneath `node:dgram`.
 */
import { isIP } from 'node:net';
import { Worker } from 'node:worker_threads';
import { type Clock, type Logger, reasonOf } from '../../../core/index.ts';
import { bindIp, HostNames, mappedIp, peerIp, reachable } from '../../../membership/index.ts';
import { DISK_TICK_MS, type DiskFailure } from '../../../storage/index.ts';
import type { ClusterKeys } from '../../../transport/index.ts';
import { reportSecrets, signReport } from './disk-reports.ts';

const PROGRAM = `
const { UDP, SendWrap } = process.binding('udp_wrap');
const { writeFile } = require('node:fs');
const { parentPort, workerData } = require('node:worker_threads');
const { probe, tickMs } = workerData;
const SILENT_TICKS = 3;
const PENDING_TICKS = 5;
let status = null;
let socket = null;
let ticks = 0;
let updatedAt = 0;
let probedAt = null;

function report(datagram) {
  if (datagram === null || status.from === undefined) return;
  const [bind, send] = status.from.includes(':') ? ['bind6', 'send6'] : ['bind', 'send'];
  if (socket === null) {
    socket = new UDP();
    const errno = socket[bind](status.from, 0, 0);
    if (errno !== 0) throw new Error('cannot bind ' + status.from + ', errno ' + errno);
  }
  for (const { host, port } of status.targets) {
    // The request keeps the bytes alive. A failed send counts as packet loss.
    const request = Object.assign(new SendWrap(), { list: [datagram] });
    socket[send](request, request.list, 1, port, host, false);
  }
}

parentPort.on('message', (update) => {
  status = update;
  updatedAt = ticks;
  report(status.current);
});

setInterval(() => {
  ticks += 1;
  if (status === null || ticks - updatedAt < SILENT_TICKS) return;
  if (probedAt === null) {
    probedAt = ticks;
    // A write that fails does not hang either.
    writeFile(probe, '', { flush: true, mode: 0o600 }, () => { probedAt = null; });
  }
  report(ticks - probedAt >= PENDING_TICKS ? status.hanging : status.current);
}, tickMs);
`;

export interface DiskBeaconOptions {
  /** The host to send from. */
  readonly bind: string;
  /** A scratch file on the disk. */
  readonly probe: string;
  readonly keys: ClusterKeys;
  readonly clock: Clock;
  readonly log: Logger;
  readonly tickMs?: number;
}

export interface DiskStatus {
  /** `host:port#boot id` */
  readonly node: string;
  readonly failure: DiskFailure | null;
  readonly peers: readonly string[];
}

export class DiskBeacon {
  readonly #bind: string;
  readonly #secret: Uint8Array;
  readonly #clock: Clock;
  readonly #worker: Worker;
  readonly #names: HostNames;
  readonly #resolved = new Map<string, string>();

  constructor({ bind, probe, keys, clock, log, tickMs = DISK_TICK_MS }: DiskBeaconOptions) {
    const workerData = { probe, tickMs };
    this.#bind = bind;
    this.#secret = reportSecrets(keys)[0];
    this.#clock = clock;
    this.#names = new HostNames(
      async (host) => peerIp(this.#resolved.get(bind) ?? (await bindIp(bind)), host),
      clock,
    );
    this.#worker = new Worker(PROGRAM, { eval: true, workerData, execArgv: [] });
    this.#worker.on('error', (error) => {
      log.warn('cannot report disk failures to other nodes', { reason: reasonOf(error) });
    });
    this.#worker.unref();
  }

  /** Call it at every tick. */
  update({ node, failure, peers }: DiskStatus): void {
    const from = this.#ipOf(this.#bind);
    const targets = peers.flatMap((peer) => {
      const target = reachable(peer);
      if (target === null) return [];
      const host = this.#ipOf(target.host);
      if (from === undefined || host === undefined) return [];
      return [{ host: mappedIp(from, host), port: target.port }];
    });
    const at = this.#clock.wall();
    const current = failure && signReport({ node, failure, at }, this.#secret);
    const hanging = signReport({ node, failure: 'hanging', at }, this.#secret);
    this.#worker.postMessage({ current, hanging, targets, from });
  }

  async close(): Promise<void> {
    await this.#worker.terminate();
  }

  /** The last known address of `host`, which is refreshed in the background. */
  #ipOf(host: string): string | undefined {
    if (isIP(host) !== 0) return host;
    void this.#names.resolve(host).then((ip) => {
      if (ip !== null) this.#resolved.set(host, ip);
    });
    return this.#resolved.get(host);
  }
}
