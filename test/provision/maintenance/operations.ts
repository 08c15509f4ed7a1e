/** What an administrator, or bad luck, does to a cluster. Each operation ends with all member nodes started. */
import assert from 'node:assert/strict';
import { rmSync } from 'node:fs';
import type { Hosts } from './hosts.ts';
import { poll } from './poll.ts';
import type { Workload } from './workload.ts';

type Operation = (hosts: Hosts, host: number, workload: Workload) => Promise<void>;

async function drain(hosts: Hosts, host: number) {
  await hosts.run('drain', hosts.address(host), ...hosts.flagsFor());
  const remaining = (await hosts.json('tasks')).filter(({ vm }) => vm === hosts.address(host));
  assert.deepEqual(remaining, []);
}

export const WIPED_DISK = 'wiped disk';

export const OPERATIONS: Record<string, Operation> = {
  async 'reboot of one'(hosts, host, workload) {
    await hosts.stop(host, 'SIGTERM');
    await workload.checkFiles();
    await hosts.boot(host);
  },

  async 'reboot of all'(hosts, first) {
    const order = new Set([first, ...hosts.members]);
    for (const host of order) await hosts.stop(host, 'SIGTERM');
    for (const host of order) await hosts.boot(host);
  },

  async 'down and up'(hosts) {
    await hosts.run('down');
    await hosts.up();
  },

  async 'full disk'(hosts, host, workload) {
    const free = hosts.fillDisk(host);
    const isOffline = async () => {
      const rows = (await hosts.json('members')).filter(
        (row) => row.address === hosts.address(host),
      );
      return rows.some(({ disk, status }) => disk === 'full' && status !== 'alive');
    };
    await poll('the node with the full disk to go offline', isOffline);
    await workload.checkFiles();
    free();
  },

  async [WIPED_DISK](hosts, host) {
    await hosts.stop(host, 'SIGKILL');
    rmSync(hosts.data(host), { recursive: true });
    await hosts.boot(host);
  },

  async 'drain and undo'(hosts, host) {
    await drain(hosts, host);
    await hosts.run('drain', hosts.address(host), '--undo', ...hosts.flagsFor());
  },

  async 'drain and reboot'(hosts, host) {
    await drain(hosts, host);
    await hosts.stop(host, 'SIGTERM');
    await hosts.boot(host);
  },

  /** A full cluster loses two nodes instead, so that there is something to join later. */
  async 'join or removal'(hosts, first) {
    if (hosts.spares.length > 0) {
      hosts.add(hosts.spares[0]);
      return hosts.up();
    }
    for (const host of [first, hosts.members.find((other) => other !== first)]) {
      await drain(hosts, host);
      await hosts.run('leave', ...hosts.flagsFor([host]));
      await hosts.untilStopped(host);
      hosts.remove(host);
    }
  },
};
