/**
 * Measures what another Node.js process still refers to. Resident memory cannot show a small leak: it also holds
 * garbage, and pages that V8 and malloc keep for reuse.
 */
import { existsSync, mkdtempSync, readFileSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { until } from './poll.ts';
import { signal } from './process-tree.ts';

const MIB = 2 ** 20;

/** In MiB, after a full collection. `heap` and `buffers` are those of the main thread. */
export type LiveMemory = Readonly<Record<'heap' | 'buffers' | 'resident', number>>;

export class LiveMemoryProbe {
  readonly #folder = mkdtempSync(join(tmpdir(), 'rainstorm-memory-'));

  /** For the processes to be measured. The packaged executable preloads nothing. */
  get env(): Readonly<Record<string, string>> {
    const preload = import.meta.resolve('./live-memory-preload.mjs');
    const options = `${process.env.NODE_OPTIONS ?? ''} --import=${preload}`;
    return { NODE_OPTIONS: options, LIVE_MEMORY_FOLDER: this.#folder };
  }

  /** Null if the process ends first. One that is exiting ignores this signal, whereas SIGUSR2 would kill it. */
  async measure(pid: number): Promise<LiveMemory | null> {
    const path = join(this.#folder, `${pid}.json`);
    rmSync(path, { force: true });
    signal(pid, 'SIGURG');
    await until(() => existsSync(path) || !existsSync(`/proc/${pid}`), {
      what: `the memory report of process ${pid}`,
    });
    if (!existsSync(path)) return null;
    const { heapUsed, external, rss }: NodeJS.MemoryUsage = JSON.parse(readFileSync(path, 'utf8'));
    return { heap: heapUsed / MIB, buffers: external / MIB, resident: rss / MIB };
  }

  close(): void {
    rmSync(this.#folder, { recursive: true, force: true });
  }
}
