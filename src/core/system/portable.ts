/**
 * Answers for macOS and other Unix systems without `/proc`, from `sysctl`, `ps` and `lsof`.
 *
 * P1  If a tool is missing, fails or prints something unexpected, the answer is null (O1).
 * P2  No disk counts as local, because macOS numbers its file system types as it loads them. So a refused connection
 *     never proves that the owner of a lock is dead. It must not: BSD kernels also refuse while a listener's queue is full.
 * P3  `ps` gives start times by the wall clock, and some systems shift them when the clock is set. A different start
 *     time therefore does not prove that the process is another one.
 */
import { execFile, spawnSync } from 'node:child_process';
import { fstatSync, statSync } from 'node:fs';
import { mkdtemp, rm, symlink } from 'node:fs/promises';
import { join, resolve } from 'node:path';
import { promisify } from 'node:util';
import {
  hasCode,
  isPidInUse,
  type OpenFiles,
  type OperatingSystem,
  type ProcessFacts,
} from './operating-system.ts';

/** The system's own tools, whatever the user's PATH, language and time zone are. */
const TOOL_OPTIONS = {
  env: { PATH: '/usr/bin:/bin:/usr/sbin:/sbin', LC_ALL: 'C', TZ: 'UTC0' },
  encoding: 'utf8',
  timeout: 30_000,
  killSignal: 'SIGKILL',
  maxBuffer: 256 * 2 ** 20,
} as const;
const PS_COLUMNS = ['pid', 'pgid', 'stat', 'lstart'].flatMap((name) => ['-o', `${name}=`]);
const PS_LINE = /^\s*(\d+)\s+(\d+)\s+(\S+)\s+(\w{3} \w{3} +\d+ [\d:]{8} \d{4})\s*$/;
/** No names of hosts, ports or users are looked up. The fields are descriptor, access mode, type and inode. */
const LSOF_ARGUMENTS = ['-n', '-P', '-l', '-w', '-F', 'fati'];
/** `sun_path` has 104 bytes on macOS and the BSDs, including a NUL. */
const SOCKET_PATH_BYTES_MAX = 103;

interface ListedProcess extends ProcessFacts {
  readonly hasExited: boolean;
}

let bootId: string | null = null;
let ownStartTime: number | null = null;

export const portable: OperatingSystem = {
  bootId() {
    bootId ??= outputOf('sysctl', ['-n', 'kern.bootsessionuuid'])?.trim().toLowerCase() || null;
    return bootId;
  },
  // Only macOS has that boot id, and it has no PID namespaces.
  pidNamespace: () => (portable.bootId() === null ? null : 'host'),
  startTime(pid) {
    if (pid !== process.pid) return findProcess(pid)?.started ?? null;
    ownStartTime ??= findProcess(pid)?.started ?? null;
    return ownStartTime;
  },
  isRunning(pid, started) {
    if (!isPidInUse(pid)) return false;
    const found = findProcess(pid);
    if (found === undefined) return isPidInUse(pid) ? null : false;
    if (found.hasExited) return false;
    return found.started === started ? true : null; // P3
  },
  processes: () => listProcesses(['-A'])?.filter(({ hasExited }) => !hasExited) ?? null,
  openFiles: () =>
    promisify(execFile)('lsof', LSOF_ARGUMENTS, TOOL_OPTIONS).then(
      ({ stdout }) => parseOpenFiles(stdout, process.pid),
      () => null, // P1
    ),
  descriptorPath: () => null,
  isAppending: () => null,
  isLocalDisk: () => false, // P2
  mayFoldNames: true, // as APFS does by default
  socketPathBytesMax: SOCKET_PATH_BYTES_MAX,
  async withSocketPath(dir, name, use) {
    const path = join(dir, name);
    if (Buffer.byteLength(path) <= SOCKET_PATH_BYTES_MAX) return use(path);
    const folder = await mkdtemp('/tmp/rainstorm-'); // TMPDIR alone takes half of the limit on macOS
    try {
      await symlink(resolve(dir), join(folder, 'dir'));
      return await use(join(folder, 'dir', name));
    } finally {
      await rm(folder, { recursive: true });
    }
  },
  memoryKills: () => 0,
  memoryLimit: () => process.constrainedMemory() || Number.POSITIVE_INFINITY,
  raiseKillScore: () => undefined, // these systems have no such score
  residentBytes() {
    try {
      return process.memoryUsage.rss();
    } catch (error) {
      if (!hasCode(error, 'ENOENT')) throw error;
      return process.resourceUsage().maxRSS * 1024; // on Linux, Node.js needs /proc for more than the peak
    }
  },
};

function outputOf(tool: string, args: readonly string[]): string | null {
  const { status, stdout } = spawnSync(tool, args, TOOL_OPTIONS);
  return status === 0 ? stdout : null;
}

function findProcess(pid: number): ListedProcess | undefined {
  return listProcesses(['-p', String(pid)])?.[0];
}

function listProcesses(selection: readonly string[]): ListedProcess[] | null {
  const output = outputOf('ps', [...selection, ...PS_COLUMNS]);
  return output === null ? null : parseProcesses(output);
}

/** Reads lines such as `  412   412 Ss   Mon Jan  4 09:05:00 2027`. Start times are in seconds since 1970. */
export function parseProcesses(output: string): ListedProcess[] | null {
  const processes: ListedProcess[] = [];
  for (const line of output.trimEnd().split('\n')) {
    const [, pid, group, state, date] = PS_LINE.exec(line) ?? [];
    const started = Date.parse(`${date} UTC`) / 1000;
    if (pid === undefined || Number.isNaN(started)) return null;
    const hasExited = state.startsWith('Z');
    processes.push({ pid: Number(pid), group: Number(group), session: null, started, hasExited });
  }
  return processes;
}

/**
 * Reads the output of `lsof -F`, where each line is a field that its first letter names. A list without the process
 * `self` is incomplete. Files are compared by inode alone, since `lsof` and `stat` may number devices differently; at
 * worst, a file on another disk makes the caller wait.
 */
export function parseOpenFiles(output: string, self: number): OpenFiles | null {
  if (!`\n${output}`.includes(`\np${self}\n`)) return null;
  const written = new Set<string>();
  for (const file of output.split(/^f/m)) {
    const inode = /^i(\d+)$/m.exec(file)?.[1];
    if (inode !== undefined && /^a[wu]$/m.test(file) && /^tV?REG$/m.test(file)) written.add(inode);
  }
  return {
    async hasWriter(file) {
      const found =
        typeof file === 'number'
          ? fstatSync(file, { bigint: true })
          : statSync(file, { bigint: true, throwIfNoEntry: false });
      return found !== undefined && written.has(String(found.ino));
    },
  };
}
