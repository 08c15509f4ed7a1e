/**
 * The version of each file that a table has sent, which is the position of its source.
 *
 * A position usually lists only the files of its step (`SourcePosition`). It lists all of them once the steps since the
 * last such position are as large as that, so the log can be trimmed and at most doubles in size.
 */

/** A path and its version, which is null for a file that is gone. */
type Place = readonly [path: string, version: string | null];

export interface FilesPosition {
  readonly places: readonly Place[];
  readonly isPartial: boolean;
  readonly isInTransaction: boolean;
}

/** About what a place takes in the log. */
const PLACE_BYTES = 100;
/** Begins the version of a file that has become a dead letter. */
const REJECTED = '!';

export class FileVersions {
  readonly #versions = new Map<string, string>();
  readonly #maxBytes: number;
  #changed: Place[] = [];
  #bytesSinceWhole: number;

  /** @param maxBytes with another limit, the rejected files are read again */
  constructor(from: FilesPosition | null, maxBytes: number) {
    for (const place of from?.places ?? []) this.#apply(place);
    this.#maxBytes = maxBytes;
    this.#bytesSinceWhole = Number.POSITIVE_INFINITY;
  }

  paths(): Iterable<string> {
    return this.#versions.keys();
  }

  has(path: string): boolean {
    return this.#versions.has(path);
  }

  hasRow(path: string): boolean {
    return this.#versions.get(path)?.startsWith(REJECTED) === false;
  }

  /** @param version null for a file that is gone */
  isCurrent(path: string, version: string | null): boolean {
    const known = this.#versions.get(path) ?? null;
    return known === version || (version !== null && known === this.#rejected(version));
  }

  set(path: string, version: string | null): void {
    this.#changed.push([path, version]);
    this.#apply([path, version]);
  }

  reject(path: string, version: string): void {
    this.set(path, this.#rejected(version));
  }

  /** The position after a step whose records have so many bytes. */
  next(bytes: number, isInTransaction: boolean): FilesPosition {
    const changed = this.#changed;
    this.#changed = [];
    this.#bytesSinceWhole += bytes + changed.length * PLACE_BYTES;
    if (this.#bytesSinceWhole < this.#versions.size * PLACE_BYTES)
      return { places: changed, isPartial: true, isInTransaction };
    this.#bytesSinceWhole = 0;
    return { places: [...this.#versions], isPartial: false, isInTransaction };
  }

  #apply([path, version]: Place): void {
    if (version === null) this.#versions.delete(path);
    else this.#versions.set(path, version);
  }

  #rejected(version: string): string {
    return `${REJECTED}${this.#maxBytes} ${version}`;
  }
}
