/** Answers from `/proc` (proc(5)) and `statfs`. */
import {
  constants,
  existsSync,
  readdirSync,
  readFileSync,
  readlinkSync,
  statfsSync,
  writeFileSync,
} from 'node:fs';
import { open } from 'node:fs/promises';
import { memoryLimit } from './linux-memory-limit.ts';
import { descriptorLink, LinuxOpenFiles } from './linux-open-files.ts';
import { hasCode, type OperatingSystem, type ProcessFacts } from './operating-system.ts';

/** Types of `statfs` whose disk one kernel has to itself. */
const LOCAL_DISKS = new Set([
  0xef53, // ext2, ext3, ext4
  0x5846_5342, // xfs
  0x9123_683e, // btrfs
  0x0102_1994, // tmpfs
  0x8584_58f6, // ramfs
  0x794c_7630, // overlayfs
  0xf2f5_2010, // f2fs
  0x2fc1_2fc1, // zfs
  0xca45_1a4e, // bcachefs
  0x3153_464a, // jfs
  0x5265_4973, // reiserfs
]);

/** `oom_score_adj` counts in thousandths of the memory, up to the whole. */
const KILL_SCORE_MAX = 1000;

export function hasLinuxProc(): boolean {
  return process.platform === 'linux' && existsSync('/proc/self/stat');
}

export const linux: OperatingSystem = {
  bootId: () => readFileSync('/proc/sys/kernel/random/boot_id', 'utf8').trim(),
  pidNamespace: () => unlessHidden(() => readlinkSync('/proc/self/ns/pid')),
  startTime: (pid) => statOf(pid)?.started ?? null,
  isRunning(pid, started) {
    const stat = statOf(pid);
    return stat !== null && !stat.hasExited && stat.started === started;
  },
  processes: () =>
    readdirSync('/proc')
      .filter((name) => /^\d+$/.test(name))
      .flatMap((name) => unlessHidden(() => statOf(Number(name))) ?? [])
      .filter(({ hasExited }) => !hasExited),
  openFiles: () => LinuxOpenFiles.list(),
  descriptorPath: descriptorLink,
  isAppending(descriptor) {
    const info = unlessHidden(() => readFileSync(`/proc/self/fdinfo/${descriptor}`, 'utf8'));
    const flags = /^flags:\s*([0-7]+)$/m.exec(info ?? '')?.[1];
    return flags === undefined ? null : (Number.parseInt(flags, 8) & constants.O_APPEND) !== 0;
  },
  isLocalDisk: (path) => LOCAL_DISKS.has(statfsSync(path).type),
  mayFoldNames: false,
  socketPathBytesMax: 107,
  async withSocketPath(dir, name, use) {
    const handle = await open(dir, 'r');
    try {
      return await use(`${descriptorLink(handle.fd)}/${name}`);
    } finally {
      await handle.close();
    }
  },
  memoryKills() {
    const counters = unlessHidden(() => readFileSync('/proc/vmstat', 'utf8')) ?? '';
    return Number(/^oom_kill (\d+)$/m.exec(counters)?.[1] ?? 0);
  },
  memoryLimit: () => memoryLimit((path) => unlessHidden(() => readFileSync(path, 'utf8'))),
  raiseKillScore(pid, share) {
    unlessHidden(() => {
      const own = Number(readFileSync('/proc/self/oom_score_adj', 'utf8'));
      const score = Math.min(KILL_SCORE_MAX, own + Math.ceil(KILL_SCORE_MAX * share));
      writeFileSync(`/proc/${pid}/oom_score_adj`, String(score));
    });
  },
  residentBytes: () => process.memoryUsage.rss(),
};

/** Null if the process is gone. Its start time is in clock ticks since the boot. */
function statOf(pid: number): (ProcessFacts & { readonly hasExited: boolean }) | null {
  let text: string;
  try {
    text = readFileSync(`/proc/${pid}/stat`, 'utf8');
  } catch (error) {
    if (hasCode(error, 'ENOENT', 'ESRCH')) return null;
    throw error;
  }
  // The name in parentheses may contain anything; the fields after it start with the state.
  const fields = text.slice(text.lastIndexOf(')') + 2).split(' ');
  return {
    pid,
    hasExited: fields[0] === 'Z' || fields[0] === 'X',
    group: Number(fields[2]),
    session: Number(fields[3]),
    started: Number(fields[19]),
  };
}

/** Null if a system call fails: sandboxes and mount options hide parts of `/proc`. */
function unlessHidden<T>(read: () => T): T | null {
  try {
    return read();
  } catch (error) {
    if (error instanceof Error && 'code' in error) return null;
    throw error;
  }
}
