/**
 * Reads the log of Spark Structured Streaming's file sink to find out which data files are
 * committed. The log has a file for each batch, with a version line and a line of JSON for each
 * data file. `N.compact` holds all batches up to N, after which Spark deletes the older ones.
 *
 * Its paths are absolute and the folder may have moved, so files are matched by their names, which
 * contain a UUID.
 */
import { basename } from 'node:path';
import { unescape as percentDecode } from 'node:querystring';
import { isPartitionFolder } from '../paths/partitions.ts';
import {
  type CommitLog,
  inVersionOrder,
  jsonLinesIn,
  type OpenFolder,
  type Snapshot,
  versionOf,
} from './commit-log.ts';
import { LastCommit } from './last-commit.ts';

export const SPARK_LOG = '_spark_metadata/';

interface Entry {
  readonly path: string;
  readonly action?: 'add' | 'delete';
}

export class SparkLog implements CommitLog {
  #added = 0;
  /** The data files by name, numbered in the order of their commits. */
  readonly #files = new Map<string, { readonly number: number; readonly path: string }>();
  /**
   * The size at which each batch was read. One that has grown is read again: Spark writes it
   * atomically, but a tool that copies the folder may not.
   */
  #sizesRead = new Map<string, number>();
  readonly #lastCommit = new LastCommit();

  async read(open: OpenFolder, paths: readonly string[]): Promise<Snapshot> {
    const log = await open(SPARK_LOG);
    const batches = inVersionOrder(log.names, /^\d+(?:\.compact)?$/);
    const compacted = batches.findLastIndex((name) => name.endsWith('.compact'));
    const current = batches.slice(Math.max(0, compacted));
    if (await this.#lastCommit.hasChanged(log, paths)) this.#sizesRead.clear();
    const sizes = new Map<string, number>();
    for (const name of current) {
      const size = await log.sizeOf(name);
      sizes.set(name, size);
      if (size === this.#sizesRead.get(name)) continue;
      const content = await log.read(name);
      this.#lastCommit.note(name, content);
      this.#add(String(content));
    }
    this.#sizesRead = sizes;
    const first = compacted < 0 ? 0 : versionOf(current[0]);
    // The batches must have consecutive numbers.
    const versions = [...new Set(current.map(versionOf))];
    const skipped = versions.findIndex((version, i) => version !== first + i);
    return {
      stateOf: (path) => this.#files.get(basename(path))?.number ?? 'absent',
      isPlainFolder: true,
      files: () => this.#relativePaths(paths),
      gap: skipped < 0 ? undefined : SPARK_LOG + (first + skipped),
    };
  }

  /**
   * The committed paths, relative to the table. All files are equally deep in its partitions, so
   * any listed one shows how many parts to keep. Without one, the `name=value` folders are kept.
   */
  #relativePaths(listed: readonly string[]): string[] {
    const depth = listed.find((path) => this.#files.has(basename(path)))?.split('/').length;
    return Array.from(this.#files.values(), ({ path }) => {
      const parts = path.split('/');
      const table = parts.slice(0, -1).findLastIndex((name) => !isPartitionFolder(name));
      return parts.slice(depth === undefined ? table + 1 : -depth).join('/');
    });
  }

  #add(batch: string): void {
    const [version = ''] = /^v\d+/.exec(batch) ?? [];
    if (version !== '' && version !== 'v1')
      throw new Error(`log version ${version} is not supported`);
    for (const entry of jsonLinesIn<Entry>(batch.slice(version.length))) {
      const path = percentDecode(entry.path);
      const name = basename(path);
      if (entry.action === 'delete') this.#files.delete(name);
      else if (!this.#files.has(name)) this.#files.set(name, { number: this.#added++, path });
    }
  }
}
