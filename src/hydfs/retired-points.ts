/**
 * The outdated files of ring points that are being refilled, in `<root>/retired/<ring point>`.
 *
 * They are never served. If every current replica is lost before the refill ends, they are the only
 * copy, and `rainstorm recover` finds them here.
 *
 * R1 A point is retired by one rename, so a crash leaves it whole in one of the two places.
 * R2 A retired point is not replaced, because the later files may be those of an incomplete refill.
 * R3 A point waits for its turn unless the disk has room to refill it beside the retired points.
 *    The first one never waits: its files may have shrunk, and if they fill the disk, the node
 *    reports that like any full disk.
 */
import { dirname, join } from 'node:path';
import type { Disk } from '../storage/index.ts';
import { pointDir } from './file-name.ts';

/** Free space that refills leave for the node's other files (R3). */
const SPARE_BYTES = 16 * 1024 * 1024;

export interface RetiredPointsOptions {
  readonly disk: Disk;
  readonly root: string;
  /** The free space of the disk. Default: unlimited. */
  readonly freeBytes?: (() => Promise<number>) | undefined;
}

export type Retirement = 'retired' | 'retired-earlier' | 'no-room';

export class RetiredPoints {
  readonly #options: RetiredPointsOptions;
  readonly #folder: string;
  readonly #bytesByPoint = new Map<number, number>();
  /** The sizes of the points that wait (R3), which are offered again every second. */
  readonly #waitingBytes = new Map<number, number>();

  constructor(options: RetiredPointsOptions) {
    this.#options = options;
    this.#folder = join(options.root, 'retired');
  }

  /** Finds the points that an earlier process has retired. */
  async load(): Promise<void> {
    for (const name of await this.#options.disk.list(this.#folder)) {
      const bytes = await this.#bytesIn(join(this.#folder, name));
      this.#bytesByPoint.set(Number.parseInt(name, 16), bytes);
    }
  }

  has(point: number): boolean {
    return this.#bytesByPoint.has(point);
  }

  /** Moves the directory `files` of `point` here, unless R2 or R3 forbids that. */
  async add(point: number, files: string): Promise<Retirement> {
    if (this.has(point)) return 'retired-earlier';
    const { disk, freeBytes } = this.#options;
    const bytes = this.#waitingBytes.get(point) ?? (await this.#bytesIn(files));
    const free = (await freeBytes?.()) ?? Number.POSITIVE_INFINITY;
    const needed = [...this.#bytesByPoint.values()].reduce((sum, each) => sum + each, bytes);
    if (this.#bytesByPoint.size > 0 && needed + SPARE_BYTES > free) {
      this.#waitingBytes.set(point, bytes);
      return 'no-room';
    }
    this.#waitingBytes.delete(point);
    this.#bytesByPoint.set(point, bytes);
    try {
      await disk.mkdir(this.#folder);
      await disk.rename(files, this.#pathOf(point));
    } catch (error) {
      this.#bytesByPoint.delete(point);
      throw error;
    }
    await disk.syncDir(this.#folder);
    await disk.syncDir(dirname(files));
    return 'retired';
  }

  /** Removes a retired point with `remove`, which must be atomic. */
  async delete(point: number, remove: (path: string) => Promise<void>): Promise<void> {
    const path = this.#pathOf(point);
    if ((await this.#options.disk.list(path)).length > 0) await remove(path);
    this.#bytesByPoint.delete(point);
  }

  #pathOf(point: number): string {
    return join(this.#folder, pointDir(point));
  }

  async #bytesIn(pointPath: string): Promise<number> {
    const { disk } = this.#options;
    let bytes = 0;
    for (const file of await disk.list(pointPath)) {
      for (const segment of await disk.list(join(pointPath, file))) {
        const opened = await disk.open(join(pointPath, file, segment), 'read');
        bytes += await opened.size().finally(() => opened.close());
      }
    }
    return bytes;
  }
}
