import { silentLog } from '../../src/core/index.ts';
import { KernelPool } from '../../src/kernels/index.ts';

/** A pool without threads, which needs no closing. */
export const kernels = new KernelPool({ threads: 0, log: silentLog });
