/**
 * The compactions that a followed source has skipped. Delta Lake cleans old commits out of its log, and a checkpoint
 * does not say where rows have moved. Without this record, the source would take its own files for deleted.
 */
import type { Compaction, Snapshot } from './commit-log.ts';
import { type FollowedFiles, followCompactions } from './compactions.ts';

/** Jobs store this. */
export interface SkippedCompaction extends Compaction {
  /** The path of the table below the root of the source; empty if the root is within the table. */
  readonly table: string;
}

export interface CompactionStore {
  /** In the order in which they were added. Two attempts may have added the same one. */
  read(): Promise<readonly SkippedCompaction[]>;
  add(compactions: readonly SkippedCompaction[]): Promise<void>;
}

export class SkippedCompactions {
  readonly #store: CompactionStore | undefined;
  /** Oldest first; null until the store has been read. */
  #known: Map<string, SkippedCompaction> | null = null;

  /** @param store without one, they are kept only in memory */
  constructor(store?: CompactionStore) {
    this.#store = store;
  }

  /** What a source reads that has `listed` these files; undefined if the log does not record compactions. */
  async preview(
    table: string,
    { compactions, stateOf }: Snapshot,
    listed: readonly string[],
  ): Promise<FollowedFiles | undefined> {
    if (compactions === undefined) return undefined;
    const known = await this.#load();
    const earlier = [...known.values()].filter((compaction) => compaction.table === table);
    return followCompactions([...earlier, ...compactions], stateOf, new Set(listed));
  }

  /** Like `preview`, and records the compactions that the source skips. */
  async follow(
    table: string,
    snapshot: Snapshot,
    listed: readonly string[],
  ): Promise<FollowedFiles | undefined> {
    const followed = await this.preview(table, snapshot, listed);
    if (followed === undefined) return undefined;
    const known = await this.#load();
    const skipped = followed.skipped.map((compaction) => ({ ...compaction, table }));
    const fresh = skipped.filter((compaction) => !known.has(keyOf(compaction)));
    if (fresh.length > 0) await this.#store?.add(fresh);
    for (const compaction of fresh) known.set(keyOf(compaction), compaction);
    return followed;
  }

  async #load(): Promise<Map<string, SkippedCompaction>> {
    this.#known ??= new Map((await this.#store?.read())?.map((stored) => [keyOf(stored), stored]));
    return this.#known;
  }
}

function keyOf({ table, inputs, outputs }: SkippedCompaction): string {
  return JSON.stringify([table, inputs[0].path, outputs[0]]);
}
