/** Samples the memory and disk use of a node, and judges whether they stay flat. */
import { execFile } from 'node:child_process';
import { readFile } from 'node:fs/promises';
import { promisify } from 'node:util';
import { descendantsOf } from '../../helpers/process-tree.ts';
import type { ClusterProcess } from '../cluster.ts';

/** In MiB: the node's own memory, that of its largest operator process, and its data directory. */
export type Usage = Readonly<Record<'node' | 'operator' | 'disk', number>>;

/** The later half of the samples may exceed the earlier half by this factor, and by so many MiB. */
const GROWTH_MAX = 1.15;
const SLACK_MIB: Usage = { node: 16, operator: 8, disk: 24 };

export async function usageOf(
  watched: ClusterProcess,
  all: readonly ClusterProcess[],
): Promise<Usage> {
  const operators = all.flatMap(({ pid }) => descendantsOf(pid));
  // `du` complains about files that are removed meanwhile, and still prints the sum.
  const { stdout } = await promisify(execFile)('du', ['-sk', watched.data]).catch(
    (error: { stdout: string }) => error,
  );
  return {
    node: await residentMib(watched.pid),
    operator: Math.max(0, ...(await Promise.all(operators.map(residentMib)))),
    disk: Number.parseInt(stdout, 10) / 1024,
  };
}

async function residentMib(pid: number): Promise<number> {
  const status = await readFile(`/proc/${pid}/status`, 'utf8').catch(() => ''); // it has ended meanwhile
  return Number(/^VmRSS:\s+(\d+)/m.exec(status)?.[1] ?? 0) / 1024;
}

/** Compares the medians of the two halves of `samples`, since logs grow and are trimmed in turn. */
export function trends(
  samples: readonly Usage[],
): { readonly text: string; readonly isFlat: boolean }[] {
  const half = Math.floor(samples.length / 2);
  return (['node', 'operator', 'disk'] as const).map((what) => {
    const [early, late] = [samples.slice(0, half), samples.slice(half)].map((part) => {
      return part.map((sample) => sample[what]).sort((a, b) => a - b)[Math.floor(part.length / 2)];
    });
    const text = `${what} ${Math.round(early)} -> ${Math.round(late)} MiB`;
    return { text, isFlat: late <= early * GROWTH_MAX + SLACK_MIB[what] };
  });
}
