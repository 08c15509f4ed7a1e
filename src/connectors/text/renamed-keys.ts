/**
 * Refuses a JSON file of a folder that has a key, which a query reads, under another name.
 *
 * A row may leave out any key, so a missing one proves nothing. A key counts as renamed only if every row of some files
 * has it, and every row of the others has, in its place, a key of the same JSON type that the query does not read.
 * One row cannot show that a key is always there, so each of the two groups needs a file with several.
 *
 * Any file of the one group then differs from any of the other in its first row. So each file is compared only with
 * one *reference*, and whole files are read only if that suggests a rename. The reference's keys are stored, and stand in
 * for it once all earlier files are gone.
 */
import { closingAfter, Fault, fault } from '../../core/index.ts';
import {
  fileColumnsOf,
  type JobSpec,
  projectionOf,
  readsNewFiles,
  type SourceSpec,
} from '../../job/index.ts';
import type { SourceInput } from '../source-input.ts';
import { keysOfRows, PATH_SEPARATOR, type RowKeys } from './json-keys.ts';

const HEAD_BYTES = 4096;
const SCAN_BYTES = 256 * 1024;
/** A suspected rename is checked in so many files around the one that suggests it. */
const FILES_MAX = 1000;
/** New files are compared with so many of those that earlier runs have loaded. */
const LOADED_FILES_MAX = 10;
/** The stored keys are those of about so many rows. */
const STORED_ROWS_MAX = 1000;

interface Listed {
  readonly name: string;
  readonly isSeen?: boolean | undefined;
}

/** A file with its first two rows. */
interface Head<File> {
  readonly file: File;
  readonly rows: readonly RowKeys[];
}

/** The path of a key that the query reads, and of the one that may have taken its place. */
interface Rename {
  readonly key: string;
  readonly other: string;
}

/** A file that the caller has open, with its own settings. */
export interface OpenFile {
  readonly input: SourceInput;
  readonly source: SourceSpec;
}

export interface KnownKeys {
  /** The keys that all rows of an earlier file had, and then those that any had; null if none are stored. */
  read(): Promise<readonly RowKeys[] | null>;
  store?(rows: readonly RowKeys[]): Promise<void>;
}

export interface KeyCheckOptions<File> {
  readonly spec: JobSpec;
  readonly index: number;
  /** Whether the job has yet to read its first file, which may then be the one that lacks a key. */
  readonly isAtStart: boolean;
  /** Null if no file can arrive after the others are gone. */
  readonly known: KnownKeys | null;
  open(file: File): Promise<SourceInput>;
}

export class RenamedKeys<File extends Listed> {
  readonly #options: KeyCheckOptions<File>;
  /** By path, the name of each key that the query reads. */
  readonly #read = new Map<string, string>();
  readonly #required: string[] = [];
  readonly #parents = new Set<string>();
  readonly #disproved = new Set<string>();
  #reference: Head<File> | null = null;
  /** The stored keys of an earlier file, if none was left to be the reference. */
  #deleted: readonly RowKeys[] | null = null;
  #hasStored = false;

  constructor(options: KeyCheckOptions<File>) {
    this.#options = options;
    const { spec, index } = options;
    const { optional = [], members = [] } = fileColumnsOf(spec, index);
    if (!hasObjects(spec.sources[index]) || optional.includes('*')) return;
    const exempt = optional.map((name) => `${name.toLowerCase()}.`);
    const columns = (projectionOf(spec, index) ?? []).map((name) => [name]);
    for (const names of [...columns, ...members]) {
      const path = names.join(PATH_SEPARATOR).toLowerCase();
      const name = names.join('.');
      this.#read.set(path, name);
      if (names.length > 1) this.#parents.add(parentOf(path));
      const isOptional = exempt.some((start) => `${name.toLowerCase()}.`.startsWith(start));
      if (!isOptional) this.#required.push(path);
    }
  }

  get applies(): boolean {
    return this.#required.length > 0;
  }

  /**
   * @param files all of the source, including `file`
   * @returns false if the file has too few rows to tell, which matters if it grows
   * @throws SOURCE_KEY_RENAMED
   */
  async check(file: File, files: readonly File[], open?: OpenFile): Promise<boolean> {
    if (!this.applies || file.isSeen) return true;
    const head = await this.#headOf(file, open);
    if (head.rows.length === 0) return false;
    this.#reference ??= await this.#findReference(head, files);
    const reference = this.#reference;
    const pairs: [readonly RowKeys[], Head<File>][] = [[reference.rows, head]];
    if (this.#options.isAtStart && !reference.file.isSeen) pairs.push([head.rows, reference]);
    if (this.#deleted !== null) pairs.push([this.#deleted, head]);
    for (const [having, lacking] of pairs) {
      for (const rename of this.#suspects(having[0], lacking.rows[0])) {
        if (head.rows.length === 1) return false;
        if (await this.#holds(rename, this.#around(file, files))) {
          const key = this.#read.get(rename.key) ?? rename.key;
          const other = rename.other.replaceAll(PATH_SEPARATOR, '.');
          throw fault('SOURCE_KEY_RENAMED', { source: lacking.file.name, key, other });
        }
        this.#disproved.add(JSON.stringify(rename));
      }
    }
    const stored = reference.rows.length > 1 ? reference : head;
    await this.#store(stored, stored === head ? open : undefined);
    return true;
  }

  async #store({ file, rows }: Head<File>, open?: OpenFile): Promise<void> {
    const { known } = this.#options;
    if (known?.store === undefined || this.#hasStored || rows.length < 2) return;
    const sample = [...rows];
    await this.#readRows(file, SCAN_BYTES, (row) => sample.push(row) < STORED_ROWS_MAX, open);
    const any = new Map(sample.flatMap((row) => [...row]));
    const always = new Map([...rows[0]].filter(([key]) => sample.every((row) => row.has(key))));
    await known.store([always, any]);
    this.#hasStored = true;
  }

  async #findReference(head: Head<File>, files: readonly File[]): Promise<Head<File>> {
    for (const file of this.#around(head.file, files)) {
      if (file.name === head.file.name) break;
      const earlier = await this.#headOf(file);
      if (earlier.rows.length > 0) return earlier;
    }
    this.#deleted = (await this.#options.known?.read()) ?? null;
    return head;
  }

  /** Without `again=new-files`, a file counts as seen if the query filters out its partition. */
  #around({ name }: File, files: readonly File[]): File[] {
    const loaded = readsNewFiles(this.#options.spec) ? files.filter(({ isSeen }) => isSeen) : [];
    const own = files.filter(({ isSeen }) => !isSeen);
    const start = Math.max(0, own.findIndex((file) => file.name === name) + 1 - FILES_MAX);
    return [...loaded.slice(-LOADED_FILES_MAX), ...own.slice(start, start + FILES_MAX)];
  }

  *#suspects(having: RowKeys, lacking: RowKeys): Generator<Rename> {
    for (const key of this.#required) {
      const ownType = having.get(key);
      if (ownType === undefined || lacking.has(key)) continue;
      for (const [other, type] of lacking) {
        const isAlike = type === ownType || type === 'null' || ownType === 'null';
        const isInPlace = parentOf(other) === parentOf(key) && !having.has(other);
        const isOpen = !this.#disproved.has(JSON.stringify({ key, other }));
        if (isAlike && isInPlace && isOpen && !this.#read.has(other)) yield { key, other };
      }
    }
  }

  /** The first rows usually disprove a rename, so all files are tested for those before any is read whole. */
  async #holds({ key, other }: Rename, files: readonly File[]): Promise<boolean> {
    const heads = this.#reference === null ? [] : [this.#reference]; // its file may be gone
    const deleted = this.#deleted ?? [];
    const fits = (row: RowKeys, first: RowKeys): boolean =>
      row.has(key) === first.has(key) && row.has(other) !== row.has(key);
    for (const file of files) {
      const head = await this.#headOf(file);
      if (!head.rows.every((row) => fits(row, head.rows[0]))) return false;
      heads.push(head);
    }
    const longer = heads.filter(({ rows }) => rows.length > 1);
    const groups = new Set(longer.map(({ rows }) => rows[0].has(key)));
    if (deleted.length > 0 && deleted.every((row) => row.has(key) && !row.has(other)))
      groups.add(true);
    if (groups.size < 2) return false;
    for (const { file, rows } of longer) {
      let isUniform = fits(rows[1], rows[0]);
      await this.#readRows(file, SCAN_BYTES, (row) => {
        isUniform &&= fits(row, rows[0]);
        return isUniform;
      });
      if (!isUniform) return false;
    }
    return true;
  }

  async #headOf(file: File, open?: OpenFile): Promise<Head<File>> {
    const rows: RowKeys[] = [];
    await this.#readRows(file, HEAD_BYTES, (row) => rows.push(row) < 2, open);
    return { file, rows };
  }

  /** Reads while `take` returns true. A file that is faulty or gone ends early, and is left to its reader. */
  async #readRows(
    file: File,
    readBytes: number,
    take: (row: RowKeys) => boolean,
    open?: OpenFile,
  ): Promise<void> {
    const { spec, index } = this.#options;
    const source = spec.sources[index];
    const options = { source, own: open?.source, parents: this.#parents, readBytes };
    const read = async (input: SourceInput): Promise<void> => {
      for await (const row of keysOfRows(input, options)) if (!take(row)) return;
    };
    try {
      if (open !== undefined) return await read(open.input);
      const input = await this.#options.open(file);
      await closingAfter(
        () => input.close(),
        () => read(input),
      );
    } catch (error) {
      if (!(error instanceof Fault) || error.domain === 'internal') throw error;
    }
  }
}

function hasObjects({ format, found, types, hasValues, hasCommitLog }: SourceSpec): boolean {
  const isJson = format === 'json' || found?.includes('json-layout') === true;
  return isJson && !hasValues && !hasCommitLog && types === undefined;
}

function parentOf(path: string): string {
  return path.slice(0, Math.max(0, path.lastIndexOf(PATH_SEPARATOR)));
}
