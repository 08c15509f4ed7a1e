import { between, type Random, silentLog, unit } from '../../src/core/index.ts';
import {
  type KernelArgs,
  type KernelName,
  KernelPool,
  type KernelResult,
} from '../../src/kernels/index.ts';
import type { SimTime } from './hydfs-time.ts';

/** A pool in which half of all calls take some simulated time, so that later inline calls overtake them. */
export class SlowKernels extends KernelPool {
  readonly #time: SimTime;
  readonly #random: Random;

  constructor(time: SimTime, random: Random) {
    super({ threads: 0, log: silentLog });
    this.#time = time;
    this.#random = random;
  }

  override call<N extends KernelName>(
    name: N,
    args: KernelArgs<N>,
  ): KernelResult<N> | Promise<KernelResult<N>> {
    const result = super.call(name, args);
    if (unit(this.#random) < 0.5) return result;
    return new Promise((resolve) => {
      this.#time.events.plan(between(this.#random, 0, 4), () => resolve(result));
    });
  }
}
