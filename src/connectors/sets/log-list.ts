/**
 * The logs that a source follows side by side, and how far each was read that is closed: lines of JSON in the
 * file that `input-list.ts` makes. Open logs are in the positions of the source task.
 *
 * Invariants
 *   L1  Only the newest attempt adds lines: a writer's epoch fences older ones.
 *   L2  Of two places of a log the one in a later line counts, and that in a position before both. Lines that no
 *       position knows of are taken back when the list is opened: what they count may be in no log.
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
  /** in tuple ids: its place in the list */
  readonly number: number;
  readonly name: string;
  readonly path: string;
  /** a rotated file that is read as one of another log */
  readonly isRotated: boolean;
  /** its files are read that were changed after this time; 0: all of them */
  readonly after: number;
  /** its file before it was read for the last time */
  readonly seen: FileLook | null;
  /** in a job that rebuilds another: the file, possibly a rotated one, that is sampled */
  readonly firstPath?: string;
}

/** A line of the list. */
export type LogLine = Pick<ListedLog, 'name'> & Partial<Omit<ListedLog, 'number' | 'path'>>;

/**
 * The logs among the files that a job begins with. Each begins with its present file, or with the oldest one where
 * rotated files are among `names` as well.
 * @param listAgain the files that match now: a log may be rotated after `names` was made and before it is examined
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
  const { logs, whole } = logsAmong([...names, ...(await listAgain())]);
  return logs.map((name) => {
    const modifiedMs = whole.has(name) ? undefined : changedAt.get(name);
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

/** The logs of a source in the order of their numbers, each as far as `position` says that it was read. */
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
    // Progress in a line that no position covers is ignored, since it may not be logged (L2).
    const isKnown = i < listed || line.records === undefined;
    logs.set(line.name, { name: line.name, ...logs.get(line.name), ...(isKnown && line) });
  }
  const all = [...logs.values()];
  for (const { number, ...place } of open) all[number] = { ...all[number], ...place };
  return all.map(({ name, isRotated = false, after = 0, records = 0, place = null }) => {
    return { name, isRotated, after, records, position: place };
  });
}

/** `whole`: the logs that also have rotated files among `names`. */
function logsAmong(names: readonly string[]): {
  logs: string[];
  whole: ReadonlySet<string | undefined>;
} {
  const all = new Set(names);
  const logOf = (name: string): string | undefined => rotatedFrom(name, (log) => all.has(log));
  return {
    logs: [...all].filter((name) => logOf(name) === undefined),
    whole: new Set(names.map(logOf)),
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
  /** lines of the list that it builds on */
  readonly listed: number;
  /** what is not in these lines */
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

  /** By their numbers. */
  get logs(): readonly ListedLog[] {
    return this.#logs;
  }

  /** Lines that it has. */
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

  /** Restores the newest place of each log, and undoes lines that the position does not cover (L2). */
  async #restore(lines: readonly LogLine[], from: LogSetPosition | null): Promise<void> {
    const { listed = 0, open = [] } = from ?? {};
    const unknown = new Set<string>();
    for (const [i, line] of lines.entries()) {
      const isKnown = i < listed || line.records === undefined;
      this.#apply(isKnown ? line : { name: line.name });
      if (!isKnown) unknown.add(line.name);
    }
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
