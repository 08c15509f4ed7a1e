/** What the parts of a process say by themselves, as sentences on stderr. */
import type { Channel } from 'node:diagnostics_channel';
import { isSea } from 'node:sea';
import { type FullHeap, fullHeaps } from '../core/index.ts';
import { type LockWait, lockWaits, type MemoryDeath, memoryDeaths } from '../storage/index.ts';
import { type Io, write } from './io.ts';

const MEBIBYTE = 2 ** 20;

/** Prints notices until the returned function is called. */
export function printNotices(io: Io): () => void {
  const offs = [
    on<LockWait>(lockWaits, io, waitText),
    on<MemoryDeath>(memoryDeaths, io, memoryDeathText),
    on<FullHeap>(fullHeaps, io, fullHeapText),
  ];
  return () => {
    for (const off of offs) off();
  };
}

function on<T>(notices: Channel, io: Io, textOf: (notice: T) => string): () => void {
  const print = (notice: unknown): void => void write(io.stderr, `${textOf(notice as T)}\n`);
  notices.subscribe(print);
  return () => notices.unsubscribe(print);
}

function waitText({ dir, owner, seconds }: LockWait): string {
  return `Waiting up to ${seconds} s to check whether process ${owner} is still using ${dir}`;
}

function memoryDeathText({ dir, pid }: MemoryDeath): string {
  const what = `The previous process that used ${dir} (PID ${pid}) was killed`;
  return `${what}, probably because it ran out of memory; run fewer tasks or processes, or use a machine with more memory`;
}

function fullHeapText({ usedBytes, limitBytes }: FullHeap): string {
  const [used, limit] = [usedBytes, limitBytes].map((bytes) => Math.round(bytes / MEBIBYTE));
  const what = `Running out of memory: the JavaScript heap is using ${used} of ${limit} MiB`;
  const more = `, or set NODE_OPTIONS=--max-old-space-size=${2 * limit}`; // the executable ignores it
  return `${what}; if this process crashes, restart it with fewer concurrent jobs${isSea() ? '' : more}`;
}
