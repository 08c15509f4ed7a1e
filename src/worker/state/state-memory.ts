/** How much memory the keys of a Python process may take before they spill to disk. */
import { totalmem } from 'node:os';
import { fault } from '../../core/index.ts';

const UNITS = { KB: 2 ** 10, MB: 2 ** 20, GB: 2 ** 30 } as const;
/** By default, the tasks of a stage share this part of the machine's or container's memory. */
const DEFAULT_SHARE = 1 / 4;

/** In bytes. `setting` is the value of `RAINSTORM_STATE_MEMORY`. */
export function stateMemory(setting: string | undefined, tasks: number): number {
  if (setting === undefined || setting === '') {
    const available = Math.min(totalmem(), process.constrainedMemory() || Number.POSITIVE_INFINITY);
    return Math.floor((available * DEFAULT_SHARE) / tasks);
  }
  const [, number, unit] = /^(\d{1,6}(?:\.\d+)?) ?([KMG])(?:i?B)?$/i.exec(setting) ?? [];
  if (number === undefined) throw fault('STATE_MEMORY_INVALID', { setting });
  return Math.floor(Number(number) * UNITS[`${unit.toUpperCase()}B` as keyof typeof UNITS]);
}
