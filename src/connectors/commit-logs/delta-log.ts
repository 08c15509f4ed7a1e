/**
 * Reads the log of a Delta Lake table to find out which data files are current.
 *
 * The log has a file of JSON actions for each version, such as `{"add":{"path":"part-0.parquet"}}`.
 * The first `read` begins at the newest checkpoint, unless the caller needs the history, and later
 * ones apply the versions that are new. If the first versions have been cleaned up and there is no
 * checkpoint, only the files that the remaining versions add can be read.
 */
import { basename } from 'node:path';
import { unescape as percentDecode } from 'node:querystring';
import { isFault } from '../../core/index.ts';
import { ParquetRows } from '../parquet/read-parquet.ts';
import { partitionValues } from '../paths/partitions.ts';
import {
  type CommitLog,
  type Compaction,
  type FileState,
  type Folder,
  inVersionOrder,
  isInPlainFolder,
  jsonLinesIn,
  type OpenFolder,
  refused,
  type Snapshot,
  versionOf,
} from './commit-log.ts';
import { byPartition } from './compactions.ts';
import { type DeltaVector, deltaVectorRows, fileReader } from './deletion-vectors.ts';
import { featureObstacle, type MetaData, mapsColumns, type Protocol } from './delta-features.ts';
import { LastCommit } from './last-commit.ts';

export const DELTA_LOG = '_delta_log/';
/**
 * `10.checkpoint.parquet`, perhaps with a UUID or with `.PART.COUNT`, of which COUNT is captured.
 */
const CHECKPOINT = /^\d+\.checkpoint(?:\.\d+\.(\d+)|\.[\da-f-]{36})?\.(?:parquet|json)$/;
/** A timestamp. It captures the date, the time, and the fraction without trailing zeros. */
const TIMESTAMP = /^([\d-]{10})[T ]([\d:]{8})(?:\.0*|(\.\d*[1-9])0*)?Z?$/;
/** NaN or an infinity as the value of a JSON member. */
const NON_FINITE = /(?<=[^\\]":)(?:NaN|-?Infinity)/g;
/** A path that starts with a slash, or with a scheme such as `s3:/`. */
const ABSOLUTE = /^(?:[a-z][\w+.-]*:)?\//i;
const HAS_ABSOLUTE_PATHS = 'names files by absolute paths, as a shallow clone does';
const CHECKPOINT_READ = { rows: 4096, bytes: 1024 * 1024 };

export type DeltaType =
  | string
  | { readonly type: 'struct'; readonly fields: readonly DeltaField[] }
  | { readonly type: 'array'; readonly elementType: DeltaType }
  | { readonly type: 'map'; readonly keyType: DeltaType; readonly valueType: DeltaType };

interface DeltaField {
  readonly name: string;
  readonly type: DeltaType;
}

interface Added {
  /** A URI, which is usually relative to the table. */
  readonly path: string;
  readonly partitionValues?: Readonly<Record<string, string | null>> | null;
  readonly deletionVector?: DeltaVector | null;
  /** False if its rows were in the table before. */
  readonly dataChange?: boolean | null;
}

interface Removed {
  readonly path: string;
  /** False if its rows are in the files that the same commit adds. */
  readonly dataChange?: boolean | null;
}

interface Action {
  readonly add?: Added | null;
  readonly remove?: Removed | null;
  readonly metaData?: MetaData | null;
  readonly protocol?: Protocol | null;
  readonly sidecar?: { readonly path: string } | null;
}

interface DataFile {
  readonly state: FileState;
  /** Whether a folder source finds it, and gives it the partition values that the log has. */
  readonly isPlain: boolean;
  readonly isAbsolute: boolean;
  readonly vector: DeltaVector | null;
}

export class DeltaLog implements CommitLog {
  readonly #files = new Map<string, DataFile>();
  /**
   * The commits that only moved rows between files, oldest first. A checkpoint does not record
   * them, so restoring one empties this list.
   */
  #compactions: Compaction[] = [];
  /** The last version that was applied. */
  #version = -1;
  readonly #lastCommit = new LastCommit();
  /** Why `#files` cannot be trusted. */
  #doubt: string | undefined;
  /** The first version, if the log has neither the earlier ones nor a checkpoint. */
  #start: number | undefined;
  /** As in `Snapshot`. */
  #skippedTo: number | undefined;
  #metaData: MetaData = {};
  #protocol: Protocol = {};

  async read(
    open: OpenFolder,
    paths: readonly string[] = [],
    needsHistory = false,
  ): Promise<Snapshot> {
    const log = await open(DELTA_LOG);
    const commits = inVersionOrder(log.names, /^\d+\.json$/);
    const checkpoints = completeCheckpoints(log.names);
    const newestCommit = versionOf(commits.at(-1) ?? '-1');
    const newestCheckpoint = versionOf(checkpoints.at(-1)?.[0] ?? '-1');
    const newest = Math.max(newestCommit, newestCheckpoint);
    if (newest < this.#version) return refused('has been replaced by another table');
    if (await this.#lastCommit.hasChanged(log, paths)) this.#reset();
    if (needsHistory && this.#skippedTo !== undefined) this.#reset();
    const readBefore = this.#version;
    const checkpoint = checkpoints.at(-1);
    if (readBefore < 0 && checkpoint && !needsHistory) await this.#skipTo(open, log, checkpoint);
    // Bridges missing commits up to `version` with a checkpoint, or notes that they are lost.
    const restore = async (version: number): Promise<void> => {
      const parts = checkpoints.find(([name]) => versionOf(name) >= version);
      if (parts !== undefined) await this.#restore(open, log, parts);
      else if (this.#version < 0) this.#start = version + 1;
      else this.#doubt = `lacks version ${version} of its log`;
    };
    for (const name of commits) {
      const version = versionOf(name);
      if (version > this.#version + 1) await restore(version - 1);
      // The newest commit is read even if a checkpoint covers it, to recognize the log next time.
      const skipUpTo = version === newest ? readBefore : this.#version;
      if (version <= skipUpTo) continue;
      const content = await log.read(name);
      this.#lastCommit.note(name, content);
      if (version <= this.#version) continue;
      this.#version = version;
      const actions = jsonLinesIn<Action>(String(content));
      this.#noteCompaction(actions);
      this.#apply(actions);
    }
    if (newest > this.#version) await restore(newest);
    if (this.#start !== undefined && paths.some((path) => !this.#files.has(path)))
      return refused(`lacks version ${this.#start - 1} of its log`);
    return this.#snapshot(open);
  }

  /** The schema as of the last `read`. It has no fields if the files use other names for them. */
  schema(): { readonly fields: readonly DeltaField[]; readonly partitions: readonly string[] } {
    const { schemaString, partitionColumns } = this.#metaData;
    const { fields = [] }: { fields?: DeltaField[] } = JSON.parse(schemaString ?? '{}');
    return {
      fields: mapsColumns(this.#metaData) ? [] : fields,
      partitions: partitionColumns ?? [],
    };
  }

  #snapshot(open: OpenFolder): Snapshot {
    const obstacle = this.#doubt ?? featureObstacle(this.#protocol, this.#metaData);
    if (obstacle !== undefined) return refused(obstacle);
    const files = [...this.#files.values()];
    if (files.some(({ isAbsolute }) => isAbsolute)) return refused(HAS_ABSOLUTE_PATHS);
    const lostStart =
      this.#start && `${DELTA_LOG}${String(this.#start - 1).padStart(20, '0')}.json`;
    const stateOf = (path: string): FileState => this.#files.get(path)?.state ?? 'absent';
    return {
      ...(lostStart && { lostStart }),
      stateOf,
      compactions: this.#compactions,
      skippedTo: this.#skippedTo,
      isPlainFolder: files.every(({ isPlain }) => isPlain),
      folderObstacle: 'has files whose folders do not show their partition values',
      files: () => this.#files.keys(),
      deletedRows: () => this.#deletedRows(open),
    };
  }

  async #deletedRows(open: OpenFolder): Promise<Map<string, number[]>> {
    const read = fileReader(open);
    const deleted = new Map<string, number[]>();
    for (const [path, { vector }] of this.#files)
      if (vector !== null) deleted.set(path, await deltaVectorRows(vector, read));
    return deleted;
  }

  #reset(): void {
    this.#files.clear();
    this.#compactions = [];
    this.#doubt = undefined;
    this.#start = undefined;
    this.#skippedTo = undefined;
    this.#version = -1;
  }

  /** A checkpoint may be half written. The commits are then read instead, which fails if they need it. */
  async #skipTo(open: OpenFolder, log: Folder, parts: readonly string[]): Promise<void> {
    try {
      await this.#restore(open, log, parts);
      this.#skippedTo = this.#version;
    } catch (error) {
      if (!(isFault(error, 'PARQUET_UNREADABLE') || error instanceof SyntaxError)) throw error;
      this.#reset();
    }
  }

  /** Starts again from a checkpoint. A V2 checkpoint may list the data files in sidecar files. */
  async #restore(open: OpenFolder, log: Folder, parts: readonly string[]): Promise<void> {
    this.#reset();
    this.#version = versionOf(parts[0]);
    const sidecars: string[] = [];
    const load = async (folder: Folder, name: string): Promise<void> => {
      for await (const actions of checkpointActions(name, await folder.read(name))) {
        // Tombstones say nothing about the current files.
        this.#apply(actions.filter(({ remove }) => !remove));
        sidecars.push(...actions.flatMap(({ sidecar }) => sidecar?.path ?? []));
      }
    };
    for (const name of parts) await load(log, name);
    if (sidecars.length === 0) return;
    const folder = await open(`${DELTA_LOG}_sidecars/`);
    for (const path of sidecars) await load(folder, basename(percentDecode(path)));
  }

  /**
   * Records a commit that only moves rows; call it before `#apply`. A commit that also changes rows
   * is ignored, since it does not say which files have the moved ones.
   */
  #noteCompaction(actions: readonly Action[]): void {
    const added = actions.flatMap(({ add }) => add ?? []);
    const removed = actions.flatMap(({ remove }) => remove ?? []);
    const onlyMovesRows = [...added, ...removed].every(({ dataChange }) => dataChange === false);
    if (!onlyMovesRows) return;
    const addedPaths = new Set(added.map(({ path }) => percentDecode(path)));
    const inputs: { path: string; state: FileState }[] = [];
    for (const action of removed) {
      const path = percentDecode(action.path);
      // A file that is added again has only got new statistics or tags.
      if (addedPaths.has(path)) continue;
      const file = this.#files.get(path);
      inputs.push({ path, state: file?.isPlain === true ? file.state : 'unsafe' });
    }
    if (inputs.length === 0) return;
    const outputs = [...addedPaths].filter((path) => !this.#files.has(path));
    for (const compaction of byPartition({ inputs, outputs })) this.#compactions.push(compaction);
  }

  /**
   * Removals come first: a file that gets a deletion vector is removed and added by the same
   * commit, in any order.
   */
  #apply(actions: readonly Action[]): void {
    for (const { remove } of actions) {
      if (!remove) continue;
      const wasKnown = this.#files.delete(percentDecode(remove.path));
      // It may have been added by its relative path.
      if (!wasKnown && ABSOLUTE.test(remove.path)) this.#doubt = HAS_ABSOLUTE_PATHS;
    }
    for (const { add, metaData, protocol } of actions) {
      this.#metaData = metaData ?? this.#metaData;
      this.#protocol = protocol ?? this.#protocol;
      if (!add) continue;
      const path = percentDecode(add.path);
      // A file that only gets new statistics keeps its place in the order of commits.
      const earlier = this.#files.get(path)?.state;
      const version = typeof earlier === 'number' ? earlier : this.#version;
      this.#files.set(path, {
        state: add.deletionVector ? 'unsafe' : version,
        isPlain: isInPlainFolder(path) && showsPartition(path, add),
        isAbsolute: ABSOLUTE.test(add.path),
        vector: add.deletionVector ?? null,
      });
    }
  }
}

/**
 * The file names of each checkpoint that has all its parts, oldest first. Several writers may have
 * written one version, in different numbers of parts.
 */
function completeCheckpoints(names: readonly string[]): string[][] {
  const countOf = (name: string): number => Number(CHECKPOINT.exec(name)?.[1] ?? 1);
  const groups = Map.groupBy(inVersionOrder(names, CHECKPOINT), (name) =>
    countOf(name) === 1 ? name : `${versionOf(name)}/${countOf(name)}`,
  );
  return [...groups.values()].filter((parts) => parts.length === countOf(parts[0]));
}

/**
 * Whether the folders in `path` have the partition values that the log has, where an empty one
 * means null. They may differ: Spark names folders by local time, but logs UTC.
 */
function showsPartition(path: string, { partitionValues: logged }: Added): boolean {
  if (!logged) return true;
  const shown = partitionValues('.', `./${path}`);
  const plain = (value: string | null | undefined): string | null | undefined =>
    value?.replace(TIMESTAMP, '$1 $2$3') ?? value;
  const values = Object.entries(logged);
  return (
    values.length === shown.size &&
    values.every(([name, value]) => plain(shown.get(name)) === plain(value || null))
  );
}

async function* checkpointActions(name: string, content: Buffer): AsyncGenerator<Action[]> {
  if (name.endsWith('.json')) return yield jsonLinesIn(String(content));
  const rows = await ParquetRows.open(
    { name, size: content.length, read: async (into, offset) => content.copy(into, 0, offset) },
    { columns: ['add', 'metaData', 'protocol', 'sidecar'] },
  );
  while (rows.row < rows.total) {
    // Parsed statistics may hold NaN and infinities, which JSON lacks.
    const text = Buffer.from(await rows.lines(CHECKPOINT_READ)).toString();
    yield jsonLinesIn(text.replace(NON_FINITE, 'null'));
  }
}
