/**
 * Finds the memory limit of this process, as the kernel's `cgroup-v2.rst` and `cgroup-v1/memory.rst` define it.
 * `process.constrainedMemory()` reads only the innermost cgroup, so it misses (1).
 *
 * 1. The limits of all ancestors of a cgroup apply, such as that of a systemd slice or a Slurm job.
 * 2. The soft limit of version 1 does not count. It is a reservation, which a group may exceed freely.
 * 3. `memory.high` counts, because the kernel throttles a group above it.
 * 4. A container may see its own group as the root, although its path is that of the host. Missing folders are skipped.
 * 5. Only version 1 shows the limit of the ancestors outside a container, in `memory.stat`.
 */
import { dirname } from 'node:path';

/** Null if the file cannot be read. */
type ReadFile = (path: string) => string | null;

const V2_ROOT = '/sys/fs/cgroup';
const V1_ROOT = '/sys/fs/cgroup/memory';

/** In bytes; infinite if there is none. */
export function memoryLimit(read: ReadFile): number {
  const resources = read('/proc/self/limits') ?? '';
  const ulimits = resources.matchAll(/^Max (?:data size|address space) +(\d+)/gm);
  const limits = [...cgroupLimits(read), ...Array.from(ulimits, (match) => match[1])];
  // A missing limit is null or `max`.
  return Math.min(...limits.map(Number).filter((bytes) => bytes > 0));
}

function cgroupLimits(read: ReadFile): (string | null)[] {
  const groups = read('/proc/self/cgroup') ?? '';
  const v1Path = /^\d+:(?:[^:]*,)?memory(?:,[^:]*)?:(\/.*)$/m.exec(groups)?.[1];
  if (v1Path !== undefined) return v1Limits(read, withAncestors(V1_ROOT, v1Path));
  const v2Path = /^0::(\/.*)$/m.exec(groups)?.[1] ?? '/';
  return withAncestors(V2_ROOT, v2Path).flatMap((folder) => [
    read(`${folder}/memory.max`),
    read(`${folder}/memory.high`),
  ]);
}

/** The innermost group that can be seen knows the limit of all its ancestors (4, 5). */
function v1Limits(read: ReadFile, folders: readonly string[]): (string | null)[] {
  for (const folder of folders) {
    const own = read(`${folder}/memory.limit_in_bytes`);
    if (own === null) continue;
    const statistics = read(`${folder}/memory.stat`) ?? '';
    return [own, /^hierarchical_memory_limit (\d+)$/m.exec(statistics)?.[1] ?? null];
  }
  return [];
}

/** The folders of a group and its ancestors, from the inside out. */
function withAncestors(root: string, path: string): string[] {
  return path === '/' ? [root] : [root + path, ...withAncestors(root, dirname(path))];
}
