/** Samples the memory and disk use of a node, and judges whether they stay flat. */
import { execFile } from 'node:child_process';
import { readFile } from 'node:fs/promises';
import { promisify } from 'node:util';
import { present } from '../../../src/core/index.ts';
import type { LiveMemoryProbe } from '../../helpers/live-memory.ts';
import { descendantsOf } from '../../helpers/process-tree.ts';
import type { ClusterProcess } from '../cluster.ts';

/** The node's live heap and buffers, its resident memory, that of the largest operator process, and its data directory. */
const MEASURES = ['heap', 'buffers', 'resident', 'operator', 'disk'] as const;

/** In MiB. */
export type Usage = Readonly<Record<(typeof MEASURES)[number], number>>;

/** The later half of the samples may exceed the earlier half by this factor, and by so many MiB. */
const GROWTH_MAX: Usage = { heap: 1.03, buffers: 1.03, resident: 1.15, operator: 1.15, disk: 1.15 };
const SLACK_MIB: Usage = { heap: 1, buffers: 4, resident: 16, operator: 8, disk: 24 };

export async function usageOf(
  watched: ClusterProcess,
  all: readonly ClusterProcess[],
  probe: LiveMemoryProbe,
): Promise<Usage> {
  const operators = all.flatMap(({ pid }) => descendantsOf(pid));
  // `du` complains about files that are removed meanwhile, and still prints the sum.
  const { stdout } = await promisify(execFile)('du', ['-sk', watched.data]).catch(
    (error: { stdout: string }) => error,
  );
  return {
    ...present(await probe.measure(watched.pid), 'the watched node is running'),
    operator: Math.max(0, ...(await Promise.all(operators.map(residentMib)))),
    disk: Number.parseInt(stdout, 10) / 1024,
  };
}

async function residentMib(pid: number): Promise<number> {
  const status = await readFile(`/proc/${pid}/status`, 'utf8').catch(() => ''); // it has ended meanwhile
  return Number(/^VmRSS:\s+(\d+)/m.exec(status)?.[1] ?? 0) / 1024;
}

/** The median of each measure. */
export function medians(samples: readonly Usage[]): Usage {
  const middle = Math.floor(samples.length / 2);
  const pairs = MEASURES.map((what) => {
    return [what, samples.map((sample) => sample[what]).sort((a, b) => a - b)[middle]];
  });
  return Object.fromEntries(pairs);
}

/** Compares the medians of the two halves of `samples`, since logs grow and are trimmed in turn. */
export function trends(
  samples: readonly Usage[],
): { readonly text: string; readonly isFlat: boolean }[] {
  const half = Math.floor(samples.length / 2);
  const [early, late] = [samples.slice(0, half), samples.slice(half)].map(medians);
  return MEASURES.map((what) => {
    const text = `${what} ${early[what].toFixed(1)} -> ${late[what].toFixed(1)} MiB`;
    return { text, isFlat: late[what] <= early[what] * GROWTH_MAX[what] + SLACK_MIB[what] };
  });
}
