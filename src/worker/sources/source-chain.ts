/**
 * Lets several bounded sources share the readers of one stage, which reads them one after the other.
 *
 * Their bundles are numbered as those of one source. So a source task reads nothing until those before it have logged
 * their ends, and then continues their count. Each of them stores its last count in a file. Its bundles need not be
 * committed by then, because every reader also takes the sources in order (`tasks/input-rules.ts`).
 */
import { type Clock, sleep } from '../../core/index.ts';
import { type FileSystem, lengthOf } from '../../hydfs/index.ts';
import { bundleCountFileName, jsonLines, sourcesSharingReaders } from '../../job/index.ts';
import type { TaskContext } from '../tasks/task-context.ts';
import type { BundleTotal } from './bundles.ts';

/** How often a source asks whether the previous one has ended. Those further behind ask less often. */
const POLL_MS = 50;

export class SourceChain {
  readonly #fs: FileSystem;
  readonly #clock: Clock;
  readonly #attempt: TaskContext['attempt'];
  /** The sources before this one, in order. */
  readonly earlier: readonly number[];
  readonly #isLast: boolean;

  constructor({ plan, attempt, services }: TaskContext) {
    const sources = sourcesSharingReaders(plan, attempt.index);
    this.#fs = services.fs;
    this.#clock = services.clock;
    this.#attempt = attempt;
    this.earlier = sources.slice(0, sources.indexOf(attempt.index));
    this.#isLast = sources.at(-1) === attempt.index;
  }

  /** Waits for the ends of the earlier sources, and returns their totals; null if `signal` aborts first. */
  async earlierTotals(signal: AbortSignal): Promise<BundleTotal[] | null> {
    const totals: BundleTotal[] = [];
    for (const [place, source] of this.earlier.entries()) {
      const name = bundleCountFileName(this.#attempt.job, source);
      while (!signal.aborted && !(await lengthOf(this.#fs, name)))
        await sleep(this.#clock, POLL_MS * (this.earlier.length - place), signal);
      if (signal.aborted) return null;
      for await (const total of jsonLines<BundleTotal>(this.#fs.read(name))) totals.push(total);
    }
    return totals;
  }

  /** Call it once the end is logged. Every later attempt has the same total, and its append is a duplicate. */
  async passOn(total: BundleTotal): Promise<void> {
    if (this.#isLast) return;
    const { job, index, epoch } = this.#attempt;
    const name = bundleCountFileName(job, index);
    const writer = await this.#fs.openWriter(name, 'task', epoch, { create: true });
    await writer.append({ seq: 1, parts: [Buffer.from(`${JSON.stringify(total)}\n`)] });
  }
}
