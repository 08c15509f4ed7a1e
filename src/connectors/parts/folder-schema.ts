/**
 * Keeps the schema that readers find in a Parquet folder (`schema-part.ts`) true for the parts of all jobs. Several jobs
 * may write at once, without a lock.
 *
 * 1. Before a query changes its columns, it adopts those that other jobs have written, as a new run does. Other writers
 *    keep their own, because they cannot widen to text, and would reject results instead. But no writer gives a column a
 *    type that conflicts with another job's.
 * 2. After a job has stored parts with changed columns, or in a new first partition, it checks that the first file shows
 *    the columns of all jobs. Each job writes before it lists, so one of any two sees the parts of the other.
 *    A job fails at a conflict that (1) could not avoid: before it stores the parts, unless both jobs wrote at once.
 * 3. The first batch of an attempt is always checked, because a crash may have skipped (2).
 */
import { warning } from '../../core/index.ts';
import type { JobWarning, SinkSpec } from '../../job/index.ts';
import type { CheckedContext } from '../connector.ts';
import { failed } from '../external/errors.ts';
import type { OutputColumn } from '../parquet/output-schema.ts';
import { areInConflict, commonColumns } from './common-columns.ts';
import type { PartOptions } from './part-options.ts';
import type { PartStore, StoredFile } from './part-store.ts';
import {
  conflictProblem,
  hasGrown,
  noteOnLateColumns,
  schemaPartName,
  textColumnProblem,
} from './schema-part.ts';
import {
  hasRowsOfOtherRun,
  isOwn,
  isSchemaPart,
  LatestParts,
  readColumns,
} from './stored-parts.ts';

type Columns = readonly OutputColumn[];
type Context = CheckedContext<PartOptions, SinkSpec, unknown>;
/** Stores a part without rows durably. */
type StoreEmptyPart = (path: string, columns: Columns) => Promise<void>;

interface Listing {
  /** The part that readers open first. */
  readonly first: StoredFile | null;
  /** The last parts of the other jobs. */
  readonly others: readonly StoredFile[];
}

export class FolderSchema {
  readonly #context: Context;
  readonly #store: PartStore;
  readonly #storeEmptyPart: StoreEmptyPart;
  /** The job's columns and the first partition at the last check. */
  #checked: { readonly columns: Columns; readonly partition: string } | null = null;

  constructor(context: Context, store: PartStore, storeEmptyPart: StoreEmptyPart) {
    this.#context = context;
    this.#store = store;
    this.#storeEmptyPart = storeEmptyPart;
  }

  /** The job's columns, widened by those of the other jobs (1). Declared types stay. */
  async adopt(own: Columns): Promise<Columns> {
    const { takesQueryResults, spec } = this.#context;
    if (takesQueryResults !== true) return own;
    const others = await this.#columnsOf((await this.#list()).others);
    const inferred = others.filter(({ name }) => !Object.hasOwn(spec.types ?? {}, name));
    return commonColumns([...own, ...inferred]);
  }

  /** The columns of other jobs that conflict with those that this job is about to add or change (1). */
  async conflictsWith(own: Columns, now: Columns): Promise<Columns> {
    const declared = this.#context.spec.types ?? {};
    const changed = now.filter(
      ({ name, type }) =>
        !Object.hasOwn(declared, name) && own.find((its) => its.name === name)?.type !== type,
    );
    if (changed.length === 0) return [];
    const others = await this.#columnsOf((await this.#list()).others);
    return others.filter((other) =>
      changed.some((column) => column.name === other.name && areInConflict(column, other)),
    );
  }

  /** Call it before any part has the columns `now`. @throws CONNECTOR_FAILED if readers would not get one type */
  async approve(earlier: Columns, now: Columns): Promise<void> {
    const context = this.#context;
    const problem = textColumnProblem(this.#store.noun, earlier, now);
    if (problem !== null && context.options.widen !== 'text') throw failed(context, problem);
    if (this.#checked !== null && areSame(this.#checked.columns, now)) return;
    this.#refuseConflicts(now, await this.#columnsOf((await this.#list()).others));
  }

  /** Shows readers the columns `now` before any part has them. */
  async grow(earlier: Columns, now: Columns): Promise<void> {
    if (!hasGrown(earlier, now)) return;
    // Readers refuse a file beside the partitions.
    const isPartitioned = this.#context.spec.partitionBy !== undefined;
    const first = isPartitioned ? (await this.#list()).first?.path : '';
    if (first !== undefined) await this.#storeEmptyPart(folderOf(first) + schemaPartName(now), now);
    const [before, after] = [earlier, now].map((columns) => columns.map(({ name }) => name));
    await this.#warn(noteOnLateColumns({ ...this.#named, isParquet: true }, before, after));
  }

  /** Call it once parts with the columns `own` are stored in `partitions` (2, 3). */
  async check(own: Columns, partitions: readonly string[]): Promise<void> {
    const last = this.#checked;
    const isKnown = last !== null && areSame(last.columns, own);
    if (isKnown && !partitions.some((path) => sortsBefore(path, last.partition))) return;
    const { first, others } = await this.#list();
    if (first === null) return; // another program has already moved the parts
    const written = await this.#columnsOf(others);
    this.#refuseConflicts(own, written);
    const shown = await this.#shownBy(first);
    await this.grow(shown, commonColumns([...shown, ...own, ...written]));
    this.#checked = { columns: own, partition: folderOf(first.path) };
  }

  #refuseConflicts(own: Columns, written: Columns): void {
    for (const column of own) {
      const other = written.find((its) => its.name === column.name && areInConflict(column, its));
      if (other !== undefined) throw failed(this.#context, conflictProblem(column, other));
    }
  }

  async #list(): Promise<Listing> {
    let first: StoredFile | null = null;
    const others = new LatestParts();
    for await (const file of this.#store.list()) {
      if (first === null || sortsBefore(file.path, first.path)) first = file;
      if (hasRowsOfOtherRun(this.#context, file)) others.add(file);
    }
    return { first, others: others.newestFirst() };
  }

  /** None for a file of another program, whose schema stays in force. */
  async #shownBy(first: StoredFile): Promise<Columns> {
    const context = this.#context;
    const isOurs =
      isSchemaPart(first) || isOwn(context, first) || hasRowsOfOtherRun(context, first);
    // A job needs no permission to read its own parts, and `#columnsOf` warns about those of others.
    return isOurs ? readColumns([first], () => {}) : [];
  }

  async #columnsOf(files: readonly StoredFile[]): Promise<Columns> {
    const { url, spec } = this.#context;
    const columns = await readColumns(files, (file, reason) =>
      this.#warn({
        topic: `unreadable part ${url}`,
        message: warning('PART_UNREADABLE', { noun: this.#store.noun, file, reason }),
      }),
    );
    return columns.filter(({ name }) => !spec.partitionBy?.includes(name));
  }

  get #named(): { readonly url: string; readonly noun: string } {
    return { url: this.#context.url, noun: this.#store.noun };
  }

  async #warn(found: JobWarning | null): Promise<void> {
    if (found !== null) await this.#context.warn?.(found);
  }
}

export function areSame(one: unknown, other: unknown): boolean {
  return JSON.stringify(one) === JSON.stringify(other);
}

function folderOf(path: string): string {
  return path.slice(0, path.lastIndexOf('/') + 1);
}

function sortsBefore(one: string, other: string): boolean {
  return Buffer.compare(Buffer.from(one), Buffer.from(other)) < 0;
}
