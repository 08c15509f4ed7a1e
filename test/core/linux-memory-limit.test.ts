/** Reading the kernel's files. `small-machine.system.ts` runs a job in a real cgroup. */
import test from 'ava';
import { memoryLimit } from '../../src/core/system/linux-memory-limit.ts';

const V1 = '/sys/fs/cgroup/memory';
const V2 = '/sys/fs/cgroup';
const V1_UNLIMITED = '9223372036854771712\n';

const CASES: Record<string, [files: Record<string, string>, limit: number]> = {
  'the limit of a slice applies to its services': [
    {
      '/proc/self/cgroup': '0::/batch.slice/node.service\n',
      [`${V2}/batch.slice/memory.max`]: '500\n',
      [`${V2}/batch.slice/node.service/memory.max`]: '900\n',
      [`${V2}/batch.slice/node.service/memory.high`]: 'max\n',
    },
    500,
  ],
  'memory.high counts, also in a container whose inner group has no controller': [
    {
      '/proc/self/cgroup': '0::/init.scope\n',
      [`${V2}/memory.max`]: '900\n',
      [`${V2}/memory.high`]: '700\n',
    },
    700,
  ],
  'version 1 has the limit of a parent, but not its soft limit': [
    {
      '/proc/self/cgroup': '5:pids:/other\n4:memory:/job/step\n0::/\n',
      [`${V1}/job/step/memory.limit_in_bytes`]: V1_UNLIMITED,
      [`${V1}/job/step/memory.soft_limit_in_bytes`]: '100\n',
      [`${V1}/job/step/memory.stat`]: 'rss 1\nhierarchical_memory_limit 500\ntotal_rss 1\n',
    },
    500,
  ],
  'a container of version 1 sees its own group as the root': [
    {
      '/proc/self/cgroup': '4:hugetlb,memory:/docker/4f1c\n',
      [`${V1}/memory.limit_in_bytes`]: '600\n',
    },
    600,
  ],
  'ulimit -v counts, but not its hard limit or that of the stack': [
    {
      '/proc/self/limits':
        'Max data size      unlimited  100   bytes\nMax stack size     8          8     bytes\n' +
        'Max address space  800        900   bytes\n',
    },
    800,
  ],
  'without any limit, the result is infinite': [
    { '/proc/self/cgroup': '0::/\n', [`${V2}/memory.max`]: 'max\n' },
    Number.POSITIVE_INFINITY,
  ],
};

for (const [title, [files, limit]] of Object.entries(CASES)) {
  test(title, (t) => {
    t.is(
      memoryLimit((path) => files[path] ?? null),
      limit,
    );
  });
}
