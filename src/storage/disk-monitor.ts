/**
 * Watches the writes to a disk, probes it, and says whether it has failed.
 *
 * M1 The probe decides. A failed write only brings the next probe forward, because it may concern
 *    one file, which its owner repairs.
 * M2 A disk hangs when writes are pending and none completes. A slow disk still completes some.
 * M3 Time is counted in ticks, so a process that was paused does not blame its disk.
 * M4 At most one probe is pending, because each occupies one of libuv's four threads.
 * M5 A revoked disk starts no more writes. Once `isDrained`, the earlier ones have ended too, and
 *    its files may be opened again.
 */
import { fault, isFault, lacksOpenFiles } from '../core/index.ts';
import type { Disk } from './disk.ts';
import { type DiskFailure, diskFailureOf } from './disk-failure.ts';
import type { ProbeKind } from './disk-probe.ts';
import { interceptedDisk } from './intercepted-disk.ts';

export const DISK_TICK_MS = 1000;
/** Half of the 30 s for which a HyDFS client waits, so that its request survives the failover. */
const HANG_TICKS = 15;
/** The limit for one write while others complete. */
const STUCK_TICKS = 120;
const PROBE_TICKS = 5;

interface PendingWrite {
  readonly startedAt: number;
  readonly isProbe: boolean;
}

export class DiskMonitor {
  readonly #probe: (kind: ProbeKind) => Promise<void>;
  /** Oldest first. */
  readonly #pending = new Set<PendingWrite>();
  #ticks = 0;
  #completedAt = 0;
  #hasWriteFailed = false;
  #probed: DiskFailure | null = null;
  #probing: Promise<void> | null = null;
  #lost: Error | null = null;

  /** @param probe rejects if the disk takes no writes */
  constructor(probe: (kind: ProbeKind) => Promise<void>) {
    this.#probe = probe;
  }

  get failure(): DiskFailure | null {
    return this.#isHanging ? 'hanging' : this.#probed;
  }

  get isDrained(): boolean {
    return [...this.#pending].every(({ isProbe }) => isProbe);
  }

  /** `disk`, with its writes watched. They throw LOG_CLOSED once `revoked` aborts (M5). */
  watch(disk: Disk, revoked: AbortSignal): Disk {
    return interceptedDisk(disk, async (_kind, operation) => {
      if (revoked.aborted) throw fault('LOG_CLOSED', { path: 'of this node' });
      try {
        return await this.#track(operation, { isProbe: false });
      } catch (error) {
        if (diskFailureOf(error) !== null) this.#hasWriteFailed = true;
        throw error;
      }
    });
  }

  /** Call it every `DISK_TICK_MS`. @throws DATA_DIR_LOST, from which no disk recovers */
  tick(): void {
    if (this.#lost !== null) throw this.#lost;
    this.#ticks += 1;
    if (this.#isSuspect || this.#ticks % PROBE_TICKS === 0) void this.check();
  }

  /** Probes now, unless a probe is pending (M4). Resolves when `failure` has the result. */
  check(): Promise<void> {
    this.#probing ??= this.#runProbe().finally(() => {
      this.#probing = null;
    });
    return this.#probing;
  }

  get #isSuspect(): boolean {
    return this.#hasWriteFailed || this.#probed !== null;
  }

  get #isHanging(): boolean {
    const [oldest] = this.#pending;
    if (oldest === undefined) return false;
    const age = this.#ticks - oldest.startedAt;
    const silence = this.#ticks - this.#completedAt;
    return age >= STUCK_TICKS || Math.min(age, silence) >= HANG_TICKS;
  }

  async #runProbe(): Promise<void> {
    const kind = this.#isSuspect ? 'recovery' : 'routine';
    this.#hasWriteFailed = false;
    try {
      await this.#track(() => this.#probe(kind), { isProbe: true });
      this.#probed = null;
    } catch (error) {
      if (isFault(error, 'DATA_DIR_LOST')) this.#lost = error;
      // A lack of descriptors says nothing about the disk.
      if (!lacksOpenFiles(error)) this.#probed = diskFailureOf(error) ?? 'failing';
    }
  }

  async #track<T>(operation: () => Promise<T>, { isProbe }: { isProbe: boolean }): Promise<T> {
    const write = { startedAt: this.#ticks, isProbe };
    this.#pending.add(write);
    try {
      return await operation();
    } finally {
      this.#pending.delete(write);
      this.#completedAt = this.#ticks;
    }
  }
}
