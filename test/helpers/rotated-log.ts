/** A log that is written and rotated in the ways that logrotate knows. */
import {
  appendFileSync,
  copyFileSync,
  existsSync,
  readFileSync,
  renameSync,
  rmSync,
  statSync,
  truncateSync,
  utimesSync,
  writeFileSync,
} from 'node:fs';
import { gzipSync } from 'node:zlib';

/** Generations that `removeOld` leaves. */
const KEPT = 2;

export class RotatedLog {
  readonly path: string;
  readonly written: string[] = [];
  readonly #time: 'real' | 'steps';
  #generations = 0;
  #seconds = 1_750_000_000;

  /** @param time `steps`: each step takes a second, so that files have times that tell their order */
  constructor(path: string, time: 'real' | 'steps') {
    this.path = path;
    this.#time = time;
  }

  append(line = `line ${this.written.length}`, path = this.path): void {
    appendFileSync(path, `${line}\n`);
    this.#touch(path);
    this.written.push(line);
  }

  /** `create` */
  rename(): void {
    this.#shift();
    renameSync(this.path, `${this.path}.1`);
    this.#create();
  }

  /** `copytruncate` */
  copyAndTruncate(): void {
    this.#shift();
    copyFileSync(this.path, `${this.path}.1`);
    this.#touch(`${this.path}.1`);
    truncateSync(this.path);
    this.#touch(this.path);
  }

  /** `compress`, which keeps the time of the file; a handler of Python's `logging` does not */
  compress(keepsTime = true): void {
    this.#shift();
    const compressed = `${this.path}.1.gz`;
    writeFileSync(compressed, gzipSync(readFileSync(this.path)));
    const { atime, mtime } = statSync(this.path);
    if (keepsTime) utimesSync(compressed, atime, mtime);
    else this.#touch(compressed);
    rmSync(this.path);
    this.#create();
  }

  /** `gzip -c` of a file that was rotated before, which does not keep its time */
  compressLate(): void {
    const at = Array.from({ length: this.#generations }, (_, i) => `${this.path}.${i + 1}`);
    const plain = at.find((path) => existsSync(path));
    if (plain === undefined) return;
    writeFileSync(`${plain}.gz`, gzipSync(readFileSync(plain)));
    this.#touch(`${plain}.gz`);
    rmSync(plain);
  }

  /** Removes all but the newest generations, which somebody must have read. */
  removeOld(): void {
    for (; this.#generations > KEPT; this.#generations--) {
      for (const compressed of ['', '.gz']) {
        rmSync(`${this.path}.${this.#generations}${compressed}`, { force: true });
      }
    }
  }

  #shift(): void {
    this.#generations += 1;
    for (let i = this.#generations; i > 0; i--) {
      for (const compressed of ['', '.gz']) {
        const from = `${this.path}.${i}${compressed}`;
        if (existsSync(from)) renameSync(from, `${this.path}.${i + 1}${compressed}`);
      }
    }
  }

  #create(): void {
    writeFileSync(this.path, '');
    this.#touch(this.path);
  }

  #touch(path: string): void {
    if (this.#time === 'real') return;
    this.#seconds += 1;
    utimesSync(path, this.#seconds, this.#seconds);
  }
}
