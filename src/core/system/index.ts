/**
 * All that depends on the operating system. No other file of the engine reads `/proc` or `/sys`.
 *
 *   const files = await system().openFiles();
 *   const isFinished = files !== null && !(await files.hasWriter('prices.csv'));
 */
import { totalmem } from 'node:os';
import { hasLinuxProc, linux } from './linux.ts';
import type { OperatingSystem } from './operating-system.ts';
import { portable } from './portable.ts';

export { isPidInUse, type OpenFiles, type ProcessFacts } from './operating-system.ts';

/** As npm names it, such as `linux-x64` or `darwin-arm64`. */
export const PLATFORM = `${process.platform}-${process.arch}`;
export const LIBRARY_SUFFIX = process.platform === 'darwin' ? '.dylib' : '.so';

let chosen: OperatingSystem | undefined;

/** Call it only at run time: a module's top level runs when the executable is built. */
export function system(): OperatingSystem {
  chosen ??= hasLinuxProc() ? linux : portable;
  return chosen;
}

/** The memory of this machine, or the limit of this process if that is lower. Both may change while it runs. */
export function machineMemory(): number {
  return Math.min(totalmem(), system().memoryLimit());
}
