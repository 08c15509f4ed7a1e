import { ringPointOf } from '../control/index.ts';
import type { OpenFile } from './open-file.ts';

/** A store's open files, by name and by ring point: every membership change inspects points. */
export class OpenFiles {
  readonly #files = new Map<string, OpenFile>();
  readonly #points = new Map<number, Map<string, OpenFile>>();

  get(name: string): OpenFile | undefined {
    return this.#files.get(name);
  }

  has(name: string): boolean {
    return this.#files.has(name);
  }

  set(name: string, file: OpenFile): void {
    const point = ringPointOf(name);
    const there = this.#points.get(point) ?? new Map<string, OpenFile>();
    this.#points.set(point, there.set(name, file));
    this.#files.set(name, file);
  }

  delete(name: string): void {
    if (!this.#files.delete(name)) return;
    const point = ringPointOf(name);
    const there = this.#points.get(point);
    there?.delete(name);
    if (there?.size === 0) this.#points.delete(point);
  }

  /** A snapshot of the open files of `point`. */
  in(point: number): [name: string, file: OpenFile][] {
    return [...(this.#points.get(point) ?? [])];
  }

  all(): OpenFile[] {
    return [...this.#files.values()];
  }

  clear(): void {
    this.#files.clear();
    this.#points.clear();
  }
}
