/**
 * The stored list of the log files that one source follows, as for `logs/*.log`.
 *
 * It is an append-only file of JSON lines. The first line with a name adds that log, and later ones
 * update its *place*, which says how far it has been read. A place is written when its log is
 * closed. The places of open logs are in the source's position instead, which also counts the lines
 * of the list that it covers.
 *
 * Invariants
 *   L1  Only the newest attempt adds lines: a writer's epoch fences older ones.
 *   L2  A later line overrides an earlier one, and the position overrides both. Places in lines
 *   that
 *       the position does not cover are undone when the list is opened, because the task may have
 *       crashed before it stored their records.
 */
import { assert, isFault } from '../../core/index.ts';
import type { FileWriter } from '../../hydfs/index.ts';
import { type ConsumedLog, inputsFileName, type JobSpec } from '../../job/index.ts';
import type { FollowedPosition } from '../files/followed-source.ts';
import { type LogFile, logFileAt } from '../files/log-folder.ts';
import { openLocalInput } from '../local-input.ts';
import { fileLocation } from '../locations.ts';
import type { SourceOptions } from '../source.ts';
import type { TextPosition } from '../text/text-identity.ts';
import { jsonLines, readJsonLines } from './json-lines.ts';
import { rotatedFrom } from './log-names.ts';

/** How far a log was read. */
export interface LogPlace {
  /** records that were taken from it */
  readonly records: number;
  /** null: nothing was read */
  readonly place: FollowedPosition | null;
}

/** A file as it was at one moment. */
export type FileLook = Omit<LogFile, 'path'>;

export interface ListedLog extends LogPlace {
  /** Its index in the list, which is part of its record ids. */
  readonly number: number;
  readonly name: string;
  readonly path: string;
  /** It is only a rotated file of another log, and is read as part of that log. */
  readonly isRotated: boolean;
  /** Only its files that were modified after this time are read; 0 means all. */
  readonly after: number;
  /** The state of its file before the last read. If that is unchanged, there is nothing new. */
  readonly seen: FileLook | null;
  /**
   * In a job that rebuilds another: the file, possibly rotated, from which the format is detected.
   */
  readonly firstPath?: string;
}

/** A line of the list. */
export type LogLine = Pick<ListedLog, 'name'> & Partial<Omit<ListedLog, 'number' | 'path'>>;

/**
 * The logs among the files that a job begins with. Each begins with its present file, or with the
 * oldest one where rotated files are among `names` as well.
 * @param listAgain the files that match now: a log may be rotated after `names` was made and before
 * it is examined
 * @throws SOURCE_UNREADABLE
 */
export async function firstLogs(
  spec: JobSpec,
  names: readonly string[],
  listAgain: () => Promise<readonly string[]>,
): Promise<readonly LogLine[]> {
  const changedAt = new Map<string, number>();
  for (const name of logsAmong(names).logs) {
    const file = await logFileAt(pathOf(spec, name));
    if (file === null) continue;
    await checkReadable(file.path);
    changedAt.set(name, file.modifiedMs);
  }
  const { logs, withRotatedFiles } = logsAmong([...names, ...(await listAgain())]);
  return logs.map((name) => {
    const modifiedMs = withRotatedFiles.has(name) ? undefined : changedAt.get(name);
    return { name, after: modifiedMs === undefined ? 0 : modifiedMs - 1 };
  });
}

/** Stores the logs that a new job begins with. */
export async function storeLogs(
  fs: SourceOptions['fs'],
  { id, index }: { readonly id: string; readonly index: number },
  lines: readonly LogLine[],
): Promise<void> {
  const writer = await fs.openWriter(inputsFileName(id, index), 'list', 1, { create: true });
  await writer.append({ seq: 1, parts: [jsonLines(lines)] });
}

/**
 * The logs of a source in the order of their numbers, each as far as `position` says that it was
 * read.
 */
export async function storedLogs(
  { plan, index, fs }: Pick<SourceOptions, 'plan' | 'index' | 'fs'>,
  position: object | null,
): Promise<(ConsumedLog & Pick<LogPlace, 'records'>)[]> {
  const { file, pattern } = plan.spec.sources[index];
  if (pattern !== true) return [{ name: file, position, records: 0 }];
  const { listed = 0, open = [] }: Partial<LogSetPosition> = position ?? {};
  const lines = await readJsonLines<LogLine>(fs, inputsFileName(plan.id, index));
  const logs = new Map<string, LogLine>();
  for (const [i, line] of lines.entries()) {
    const isKnown = isCovered(line, i, listed);
    logs.set(line.name, { name: line.name, ...logs.get(line.name), ...(isKnown && line) });
  }
  const all = [...logs.values()];
  for (const { number, ...place } of open) all[number] = { ...all[number], ...place };
  return all.map(({ name, isRotated = false, after = 0, records = 0, place = null }) => {
    return { name, isRotated, after, records, position: place };
  });
}

/**
 * Whether a line counts for a position that covers `listed` lines (L2). One without a place always
 * does.
 */
function isCovered(line: LogLine, index: number, listed: number): boolean {
  return index < listed || line.records === undefined;
}

/** Tells logs such as `app.log` from their rotated files such as `app.log.1`. */
function logsAmong(names: readonly string[]): {
  logs: string[];
  withRotatedFiles: ReadonlySet<string | undefined>;
} {
  const all = new Set(names);
  const logOf = (name: string): string | undefined => rotatedFrom(name, (log) => all.has(log));
  return {
    logs: [...all].filter((name) => logOf(name) === undefined),
    withRotatedFiles: new Set(names.map(logOf)),
  };
}

/** A log that is missing for a moment is being rotated. */
async function checkReadable(path: string): Promise<void> {
  try {
    await (await openLocalInput(path)).close();
  } catch (error) {
    if (!isFault(error, 'SOURCE_MISSING')) throw error;
  }
}

function pathOf(spec: Pick<JobSpec, 'baseDir' | 'names'>, name: string): string {
  const location = fileLocation(spec, name);
  assert(location.kind === 'local', 'HyDFS files are not rotated');
  return location.path;
}

/** `SourcePosition` of a source that follows several logs. */
export interface LogSetPosition extends TextPosition {
  /** How many lines of the list it covers. */
  readonly listed: number;
  /** The places that are newer than those lines. */
  readonly open: readonly (LogPlace & Pick<ListedLog, 'number'>)[];
}

export class LogList {
  readonly #writer: FileWriter;
  readonly #pathOf: (name: string) => string;
  readonly #logs: ListedLog[] = [];
  readonly #byName = new Map<string, number>();
  readonly #byPath = new Map<string, number>();
  #seq: number;
  #length = 0;

  private constructor(writer: FileWriter, pathOf: (name: string) => string) {
    this.#writer = writer;
    this.#seq = writer.position.seq;
    this.#pathOf = pathOf;
  }

  /** @throws FENCED */
  static async open(options: SourceOptions, from: LogSetPosition | null): Promise<LogList> {
    const { plan, index, fs, epoch } = options;
    assert(epoch !== undefined, 'logs are followed by an attempt');
    const name = inputsFileName(plan.id, index);
    const writer = await fs.openWriter(name, 'task', epoch);
    const list = new LogList(writer, (log) => pathOf(plan.spec, log));
    await list.#restore(await readJsonLines(fs, name), from);
    return list;
  }

  /** The logs, indexed by their numbers. */
  get logs(): readonly ListedLog[] {
    return this.#logs;
  }

  /** The number of lines in the list. */
  get length(): number {
    return this.#length;
  }

  named(name: string): ListedLog | undefined {
    const number = this.#byName.get(name);
    return number === undefined ? undefined : this.#logs[number];
  }

  /** Whether `path` is a log of its own. */
  hasPath(path: string): boolean {
    const number = this.#byPath.get(path);
    return number !== undefined && !this.#logs[number].isRotated;
  }

  async append(lines: readonly LogLine[]): Promise<void> {
    if (lines.length === 0) return;
    this.#seq += 1;
    await this.#writer.append({ seq: this.#seq, parts: [jsonLines(lines)] });
    for (const line of lines) this.#apply(line);
  }

  /**
   * Restores the newest place of each log, and undoes lines that the position does not cover (L2).
   */
  async #restore(lines: readonly LogLine[], from: LogSetPosition | null): Promise<void> {
    const { listed = 0, open = [] } = from ?? {};
    const unknown = new Set<string>();
    for (const [i, line] of lines.entries()) {
      const isKnown = isCovered(line, i, listed);
      this.#apply(isKnown ? line : { name: line.name });
      if (!isKnown) unknown.add(line.name);
    }
    // Lines cannot be removed, so the valid places are appended again.
    await this.append(
      this.#logs
        .filter(({ name }) => unknown.has(name))
        .map(({ name, records, place, seen }) => ({ name, records, place, seen })),
    );
    for (const { number, ...place } of open) {
      this.#logs[number] = { ...this.#logs[number], ...place };
    }
  }

  #apply({ name, ...about }: LogLine): void {
    this.#length += 1;
    const known = this.named(name);
    if (known !== undefined) {
      this.#logs[known.number] = { ...known, ...about };
      return;
    }
    const number = this.#logs.length;
    const path = this.#pathOf(name);
    this.#byName.set(name, number);
    this.#byPath.set(path, number);
    const unread = { isRotated: false, after: 0, records: 0, place: null, seen: null };
    this.#logs.push({ number, name, path, ...unread, ...about });
  }
}
