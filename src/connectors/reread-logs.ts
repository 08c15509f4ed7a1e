/**
 * The followed logs of a job that rebuilds another one, and so must read all that the other one has read.
 *
 * 1. The rebuild begins only if checksums prove that this is still there.
 * 2. A reader passes over a file that has been deleted, and later lines would make up for its bytes. So whenever it moves
 *    to another file or finds no more, the files that it had not finished must still be there. Otherwise the job fails
 *    before that step is logged, and resumes once they are restored.
 */
import { fault, systemClock } from '../core/index.ts';
import type { ConsumedLog } from '../job/index.ts';
import {
  bytesUpTo,
  endsInLiveFile,
  firstConsumedFile,
  hasUnreadFiles,
} from './files/consumed-log.ts';
import { FolderIndex } from './files/folder-index.ts';
import { type FollowedPosition, recordsOf } from './files/followed-source.ts';
import { type LogFile, placesOf } from './files/log-folder.ts';
import { LogSearch } from './files/log-search.ts';
import { fileLocation } from './locations.ts';
import { withPartitionFields } from './paths/partitions.ts';
import type { Goal } from './reread-source.ts';
import type { Source, SourceOptions } from './source.ts';

type Options = Pick<SourceOptions, 'plan' | 'index' | 'kernels' | 'routes'>;

export interface Logs extends Source {
  /** Null if nothing has been read from the log. */
  positionIn(name: string): FollowedPosition | null;
  /** If it has several logs: those from which the last step has read. */
  readonly justRead?: ReadonlySet<string>;
}

/** How much has been read from a log. */
export function consumedBytes({ position }: Pick<ConsumedLog, 'position'>): number {
  return position === null ? 0 : bytesUpTo(position as FollowedPosition);
}

/** Finds where the consumed part of each log of a source begins (1). */
export class ConsumedLogs {
  readonly #options: Options;
  readonly #neighbours: FolderIndex | undefined;
  /** By log, its files when their checksums last matched. */
  readonly #proven = new Map<string, string>();

  constructor(options: Options, logs: readonly ConsumedLog[]) {
    this.#options = options;
    const paths = new Set(
      logs.flatMap(({ name, isRotated }) => (isRotated ? [] : this.path(name))),
    );
    const isSet = options.plan.spec.sources[options.index].pattern === true;
    this.#neighbours = isSet ? new FolderIndex(systemClock, (path) => paths.has(path)) : undefined;
  }

  path(name: string): string {
    const location = fileLocation(this.#options.plan.spec, name);
    return location.kind === 'local' ? location.path : name;
  }

  /** Null if part of what was read is gone or has changed. */
  firstFile({ name, position }: ConsumedLog): Promise<LogFile | null> {
    return firstConsumedFile(this.#search(name), position as FollowedPosition);
  }

  /** Whether the file that has the log's name now begins with the last lines that were read. */
  isInLiveFile({ name, position }: ConsumedLog): Promise<boolean> {
    return endsInLiveFile(this.#search(name), position as FollowedPosition);
  }

  /** Checks the files that a reader at `at` has not finished (2). @throws REBUILD_INPUT_GONE */
  async check({ name, position }: ConsumedLog, at: FollowedPosition | null): Promise<void> {
    const search = this.#search(name);
    const listing = await search.among(
      async (files) => `${placesOf(files)} ${files.rotated.map(({ size }) => size)}`,
    );
    if (this.#proven.get(name) === listing) return;
    if (!(await hasUnreadFiles(search, position as FollowedPosition, at)))
      throw fault('REBUILD_INPUT_GONE', { source: name });
    this.#proven.set(name, listing);
  }

  #search(name: string): LogSearch {
    const records = recordsOf(this.#options, null);
    const { source: all } = records;
    const source = all.pattern === true ? { ...withPartitionFields(all, name), file: name } : all;
    return new LogSearch(this.path(name), { ...records, source }, this.#neighbours);
  }
}

/** The goal of having read each log as far as `consumed`. @throws REBUILD_INPUT_GONE, as the goal does */
export async function consumedEnd(
  logs: Logs,
  options: Options,
  consumed: readonly ConsumedLog[],
): Promise<Goal> {
  const files = new ConsumedLogs(options, consumed);
  /** The logs that have not been read far enough, each with the reader's position before the step. */
  const pending = new Map<string, { log: ConsumedLog; at: FollowedPosition | null }>();
  const note = (log: ConsumedLog): void => {
    const at = logs.positionIn(log.name);
    if (consumedBytes({ position: at }) < consumedBytes(log)) pending.set(log.name, { log, at });
    else pending.delete(log.name);
  };
  const checkAll = async (): Promise<void> => {
    for (const { log, at } of pending.values()) await files.check(log, at);
  };
  for (const log of consumed) note(log);
  await checkAll();
  return async ({ kind }) => {
    if (kind === 'waiting' && logs.splits?.isBlocked !== true) await checkAll();
    for (const name of logs.justRead ?? [...pending.keys()]) {
      const before = pending.get(name);
      if (before === undefined) continue;
      if (startOfFile(before.at) !== startOfFile(logs.positionIn(name)))
        await files.check(before.log, before.at);
      note(before.log);
    }
    return pending.size === 0;
  };
}

/** The bytes of the log before the file that is being read; null if nothing has been read. */
function startOfFile(position: FollowedPosition | null): number | null {
  return position === null || position.offset === 0 ? null : bytesUpTo(position) - position.offset;
}
